# Wrappers do not change the input, output and descriptors of a command.
# The allowed differences are in the file "differences".

load lib/compare

setup_file() { start_lock_server; }
teardown_file() { stop_lock_server; }
setup() { cd "$BATS_TEST_TMPDIR" || return; }

@test "both: wrappers keep the command's stdout and stderr separate" {
	compare 'out err 0' <<-'END'
		$W sh -c 'echo out; echo err >&2'
	END
}

@test "status: wrappers pass on the exit status and the output of a failed command" {
	compare 'out err 42' <<-'END'
		$W sh -c 'echo out; echo err >&2; exit 42'
	END
}

@test "arguments: wrappers pass on empty, option-like and wildcard arguments unchanged" {
	compare '[[]a b] [[]] [[]--help] [[]--] [[]?] [[]${x}]' <<-'END'
		$W printf '[%s]\n' 'a b' '' --help -- '*' '${x}'
	END
}

@test "no-newline: wrappers do not add a final newline to the command's output" {
	compare 'abc0' <<-'END'
		$W printf abc
	END
}

@test "blank-lines: wrappers keep empty lines at the end of the command's output" {
	compare 'a   0' <<-'END'
		$W printf 'a\n\n\n'
	END
}

@test "binary: wrappers pass on NUL bytes and invalid UTF-8 unchanged" {
	compare 'a b' <<-'END'
		$W printf 'a\0b\377\r\n'
	END
}

@test "large: wrappers pass on output that is larger than a pipe buffer" {
	compare '30000 0' <<-'END'
		$W seq 30000
	END
}

@test "large-errors: wrappers pass on large output on both stdout and stderr" {
	compare '20000 0' <<-'END'
		$W sh -c 'seq 20000 >&2; seq 20000'
	END
}

@test "long-line: wrappers pass on a line of 100 kB unchanged" {
	compare '00001 0' <<-'END'
		$W printf '%0100000d\n' 1
	END
}

@test "order: wrappers keep the order of stdout and stderr lines that go to the same pipe" {
	compare '1 2 3 4' <<-'END'
		$W sh -c 'echo 1; echo 2 >&2; echo 3; echo 4 >&2' 2>&1 | cat
	END
}

@test "dev-stderr: no output is lost if a wrapped command redirects to /dev/stderr" {
	compare '1 2 3' <<-'END'
		$W sh -c 'echo 1; echo 2 >/dev/stderr; echo 3' 2>&1 | sort
	END
}

@test "dev-stdout: no output is lost if a wrapped command opens /dev/stdout several times" {
	compare '1 2 3' <<-'END'
		$W sh -c 'for i in 1 2 3; do echo $i >/dev/stdout; done'
	END
}

@test "tee: no output is lost if a wrapped script redirects its own stdout through tee" {
	compare 'one two' <<-'END'
		$W bash -c 'exec > >(tee log); echo one; echo two'
		await grep -qs two log
	END
}

@test "append: a wrapper whose output is appended to a file keeps the file's earlier content" {
	compare 'before new after' <<-'END'
		echo before >file
		$W echo new >>file
		echo after >>file
		note "$(cat file)"
	END
}

@test "shared-offset: a wrapper that shares an output file with other commands overwrites nothing" {
	compare 'before new after' <<-'END'
		{ echo before; $W echo new; echo after; } >file
		note "$(cat file)"
	END
}

@test "null: a wrapped command succeeds if its output goes to /dev/null" {
	compare '0' <<-'END'
		$W seq 30000 >/dev/null
	END
}

@test "full: a wrapped command fails if its output goes to /dev/full, as without a wrapper" {
	compare 'failed' <<-'END'
		$W sh -c 'echo x' >/dev/full 2>/dev/null || note failed
	END
}

@test "closed-stdout: a wrapped command fails if it writes to a closed stdout" {
	compare 'failed' <<-'END'
		$W sh -c 'echo x' >&- 2>/dev/null || note failed
	END
}

@test "closed-stderr: a wrapped command still writes to stdout if stderr is closed" {
	compare 'out 0' <<-'END'
		$W sh -c 'echo err >&2; echo out' 2>&-
	END
}

@test "early-close: wrappers pass on the exit status of a command that closes its output early" {
	compare 'out 5' <<-'END'
		$W sh -c 'echo out; exec >&- 2>&-; exit 5'
	END
}

@test "reader-quits: a wrapped command gives status 141 (SIGPIPE) if its reader exits early" {
	compare '1 0 141' <<-'END'
		$W seq 300000 | head -n 1
		note "${PIPESTATUS[0]}"
	END
}

@test "endless: a wrapped command with endless output ends when its reader exits" {
	compare 'y 0 141' <<-'END'
		$W yes | head -n 1
		note "${PIPESTATUS[0]}"
	END
}

@test "reader-stalls: no output of a wrapped command is lost if the reader starts late" {
	compare '30000 0' <<-'END'
		$W sh -c ': >ready; seq 30000' | { await test -e ready; cat; }
	END
}

# Reading "release" keeps the command running, even if a wrapper stores all of its output.
@test "stalled-term: TERM ends a wrapped command that is blocked on a full output pipe" {
	compare 'status 143' <<-'END'
		mkfifo stalled
		exec 6<>stalled
		seq 300000 >lines
		$W sh -c 'seq 5000; : >ready; exec cat lines release' >stalled 2>&1 6<&- &
		pid=$!
		await test -e ready
		kill $pid
		finish
		exec 6<&-
	END
}

@test "progress: wrappers pass on output while the command is still running" {
	compare 'first second' <<-'END'
		$W sh -c 'echo first; read x <release; echo second' |
		    { read -r line; echo "$line"; echo >release; cat; }
	END
}

@test "stdin-pipe: a wrapped command can read its input from a pipe" {
	compare 'a b 0' <<-'END'
		printf 'a\nb\n' | $W cat
	END
}

@test "stdin-rest: wrappers leave unread piped input for the next command" {
	compare '1 2 0' <<-'END'
		seq 2 | { $W true; cat; }
	END
}

@test "stdin-file: the next command reads an input file from where the wrapped command stopped" {
	compare 'got 1 2 3' <<-'END'
		seq 3 >file
		{ $W sh -c 'read x; echo "got $x"'; cat; } <file
	END
}

@test "stdin-closed: a closed stdin stays closed in the wrapped command" {
	compare 'closed' <<-'END'
		$W sh -c '[ -e /proc/self/fd/0 ] && echo open || echo closed' <&-
	END
}

@test "substitution: a wrapped command can read from a process substitution" {
	compare 'one two' <<-'END'
		$W cat <(echo one) <(echo two)
	END
}

@test "substitution-out: a wrapped command can write to a process substitution" {
	compare 'copy' <<-'END'
		$W sh -c 'echo copy >"$0"' >(cat >file)
		await test -s file
		note "$(cat file)"
	END
}

@test "extra-fds: a wrapped command inherits file descriptors above 2" {
	compare '3 4 20' <<-'END'
		$W bash -c 'echo 3 >&3; echo 4 >&4; echo 20 >&20' 3>>notes 4>>notes 20>>notes
	END
}

@test "open-fds: wrappers leak no undocumented file descriptors to the command" {
	compare '0 1 2 3 0' <<-'END'
		$W ls /proc/self/fd
	END
}
