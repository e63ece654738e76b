# Wrappers do not change the input, output and descriptors of a command.
# The allowed differences are in the file "differences".

load lib/compare

setup_file() { start_lock_server; }
teardown_file() { stop_lock_server; }
setup() { cd "$BATS_TEST_TMPDIR" || return; }

@test "both: output and errors stay apart" {
	compare 'out err 0' <<-'END'
		$W sh -c 'echo out; echo err >&2'
	END
}

@test "status: a failure keeps its status and output" {
	compare 'out err 42' <<-'END'
		$W sh -c 'echo out; echo err >&2; exit 42'
	END
}

@test "arguments: odd arguments arrive unchanged" {
	compare '[[]a b] [[]] [[]--help] [[]--] [[]?] [[]${x}]' <<-'END'
		$W printf '[%s]\n' 'a b' '' --help -- '*' '${x}'
	END
}

@test "no-newline: output without a last newline" {
	compare 'abc0' <<-'END'
		$W printf abc
	END
}

@test "blank-lines: empty lines at the end" {
	compare 'a   0' <<-'END'
		$W printf 'a\n\n\n'
	END
}

@test "binary: NUL and bytes that are not UTF-8" {
	compare 'a b' <<-'END'
		$W printf 'a\0b\377\r\n'
	END
}

@test "large: more output than a pipe holds" {
	compare '30000 0' <<-'END'
		$W seq 30000
	END
}

@test "large-errors: much on both streams" {
	compare '20000 0' <<-'END'
		$W sh -c 'seq 20000 >&2; seq 20000'
	END
}

@test "long-line: a line of 100 kB" {
	compare '00001 0' <<-'END'
		$W printf '%0100000d\n' 1
	END
}

@test "order: both streams in one pipe keep their order" {
	compare '1 2 3 4' <<-'END'
		$W sh -c 'echo 1; echo 2 >&2; echo 3; echo 4 >&2' 2>&1 | cat
	END
}

@test "dev-stderr: >/dev/stderr truncates nothing" {
	compare '1 2 3' <<-'END'
		$W sh -c 'echo 1; echo 2 >/dev/stderr; echo 3' 2>&1 | sort
	END
}

@test "dev-stdout: /dev/stdout is opened several times" {
	compare '1 2 3' <<-'END'
		$W sh -c 'for i in 1 2 3; do echo $i >/dev/stdout; done'
	END
}

@test "tee: exec > >(tee log)" {
	compare 'one two' <<-'END'
		$W bash -c 'exec > >(tee log); echo one; echo two'
		await grep -qs two log
	END
}

@test "append: output is appended to a file" {
	compare 'before new after' <<-'END'
		echo before >file
		$W echo new >>file
		echo after >>file
		note "$(cat file)"
	END
}

@test "shared-offset: a file is shared with the commands around" {
	compare 'before new after' <<-'END'
		{ echo before; $W echo new; echo after; } >file
		note "$(cat file)"
	END
}

@test "null: output goes to /dev/null" {
	compare '0' <<-'END'
		$W seq 30000 >/dev/null
	END
}

@test "full: output cannot be written" {
	compare 'failed' <<-'END'
		$W sh -c 'echo x' >/dev/full 2>/dev/null || note failed
	END
}

@test "closed-stdout: standard output is closed" {
	compare 'failed' <<-'END'
		$W sh -c 'echo x' >&- 2>/dev/null || note failed
	END
}

@test "closed-stderr: standard error is closed" {
	compare 'out 0' <<-'END'
		$W sh -c 'echo err >&2; echo out' 2>&-
	END
}

@test "early-close: the command closes its streams and goes on" {
	compare 'out 5' <<-'END'
		$W sh -c 'echo out; exec >&- 2>&-; exit 5'
	END
}

@test "reader-quits: the reader exits early" {
	compare '1 0 141' <<-'END'
		$W seq 300000 | head -n 1
		note "${PIPESTATUS[0]}"
	END
}

@test "endless: endless output ends with its reader" {
	compare 'y 0 141' <<-'END'
		$W yes | head -n 1
		note "${PIPESTATUS[0]}"
	END
}

@test "reader-stalls: the reader starts after the command" {
	compare '30000 0' <<-'END'
		$W sh -c ': >ready; seq 30000' | { await test -e ready; cat; }
	END
}

# Reading "release" keeps the command running, even if a wrapper stores all of its output.
@test "stalled-term: TERM ends a command whose reader has stalled" {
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

@test "progress: output arrives while the command runs" {
	compare 'first second' <<-'END'
		$W sh -c 'echo first; read x <release; echo second' |
		    { read -r line; echo "$line"; echo >release; cat; }
	END
}

@test "stdin-pipe: input comes from a pipe" {
	compare 'a b 0' <<-'END'
		printf 'a\nb\n' | $W cat
	END
}

@test "stdin-rest: input that is not read stays for the next command" {
	compare '1 2 0' <<-'END'
		seq 2 | { $W true; cat; }
	END
}

@test "stdin-file: the offset of an input file is shared" {
	compare 'got 1 2 3' <<-'END'
		seq 3 >file
		{ $W sh -c 'read x; echo "got $x"'; cat; } <file
	END
}

@test "stdin-closed: standard input is closed" {
	compare 'closed' <<-'END'
		$W sh -c '[ -e /proc/self/fd/0 ] && echo open || echo closed' <&-
	END
}

@test "substitution: input from <(...)" {
	compare 'one two' <<-'END'
		$W cat <(echo one) <(echo two)
	END
}

@test "substitution-out: output to >(...)" {
	compare 'copy' <<-'END'
		$W sh -c 'echo copy >"$0"' >(cat >file)
		await test -s file
		note "$(cat file)"
	END
}

@test "extra-fds: descriptors 3, 4 and 20" {
	compare '3 4 20' <<-'END'
		$W bash -c 'echo 3 >&3; echo 4 >&4; echo 20 >&20' 3>>notes 4>>notes 20>>notes
	END
}

@test "open-fds: the command has no other descriptors" {
	compare '0 1 2 3 0' <<-'END'
		$W ls /proc/self/fd
	END
}
