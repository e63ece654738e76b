# Wrappers do not change how a command starts, gets signals and ends.
# The allowed differences are in the file "differences".

load lib/compare

setup_file() { start_lock_server; }
teardown_file() { stop_lock_server; }
setup() { cd "$BATS_TEST_TMPDIR" || return; }

@test "daemon: a daemon's output still arrives after the wrapped command has exited" {
	compare 'early late output late error 0 daemon' <<-'END'
		$W start-daemon
	END
}

@test "daemon-fails: a daemon's output still arrives after the wrapped command has failed" {
	compare 'early late output late error 7 daemon' <<-'END'
		$W sh -c 'start-daemon; exit 7'
	END
}

@test "daemon-session: output of a setsid daemon still arrives after the wrapped command exits" {
	compare 'early late output late error 0 daemon' <<-'END'
		$W start-daemon setsid
	END
}

@test "daemon-stderr: capturing a wrapper's stdout does not wait for a daemon that keeps stderr" {
	compare 'late error 0 got early daemon' <<-'END'
		note "got $($W sh -c 'start-daemon >/dev/null; echo early')"
	END
}

@test "daemon-quiet: a daemon with redirected output keeps running after the wrapper exits" {
	compare '0 daemon' <<-'END'
		$W sh -c 'start-daemon >/dev/null 2>&1'
	END
}

@test "catch-term: TERM sent to a wrapper reaches the command's signal handler" {
	compare 'caught TERM 0 status 3' <<-'END'
		start $W catch TERM
		kill -TERM $pid
		finish
	END
}

@test "catch-int: INT sent to a wrapper reaches the command's signal handler" {
	compare 'caught INT 0 status 3' <<-'END'
		start $W catch INT
		kill -INT $pid
		finish
	END
}

@test "catch-hup: HUP sent to a wrapper reaches the command's signal handler" {
	compare 'caught HUP 0 status 3' <<-'END'
		start $W catch HUP
		kill -HUP $pid
		finish
	END
}

@test "catch-quit: QUIT sent to a wrapper reaches the command's signal handler" {
	compare 'caught QUIT 0 status 3' <<-'END'
		start $W catch QUIT
		kill -QUIT $pid
		finish
	END
}

@test "catch-usr1: USR1 sent to a wrapper reaches the command's signal handler" {
	compare 'caught USR1 0 status 3' <<-'END'
		start $W catch USR1
		kill -USR1 $pid
		finish
	END
}

@test "term: TERM sent to a wrapper ends the command, and the exit status is 143" {
	compare 'status 143' <<-'END'
		start $W catch
		kill $pid
		finish
	END
}

@test "term-cont: TERM sent to a suspended wrapper reaches the command after CONT" {
	compare 'caught TERM 0 status 3 started ' <<-'END'
		start $W catch TERM
		kill -STOP $pid
		await is_stopped $pid
		kill -TERM $pid
		kill -CONT $pid
		finish
		note "$(cat starts)"
	END
}

@test "kill: KILL sent to a wrapper leaves no process running" {
	compare 'status 137' <<-'END'
		start $W catch
		{ kill -KILL $pid; finish; } 2>/dev/null
	END
}

@test "own-signal: a command that dies of a signal gives status 128+N, as without a wrapper" {
	compare 'User defined signal 1*138' <<-'END'
		bash -c "$W sh -c 'kill -USR1 \$\$'; exit \$?" \
		    2> >(grep -o 'User defined signal 1' >&2)
	END
}

@test "children: a signal to a wrapper reaches the command, and its children only as documented" {
	compare 'caught USR1 0 status 3 child lives' <<-'END'
		start $W bash -c 'sleep 60 >/dev/null 2>&1 & echo $! >child; exec catch USR1'
		kill -USR1 $pid
		finish
		if has_ended "$(<child)"; then note child died; else note child lives; fi
		kill "$(<child)" 2>/dev/null || :
	END
}

@test "ignored: HUP and INT stay ignored in the wrapped command if the caller ignores them" {
	compare 'SigIgn:?0*3 0' <<-'END'
		env --ignore-signal=HUP,INT $W grep SigIgn /proc/self/status
	END
}

@test "ignored-term: TERM stays ignored in the wrapped command if the caller ignores it" {
	compare 'SigIgn:?0*4000 0' <<-'END'
		env --ignore-signal=TERM $W grep SigIgn /proc/self/status
	END
}

@test "ignored-pipe: wrappers run the command even if the caller ignores PIPE and CHLD" {
	compare 'SigIgn:?0*11000 0' <<-'END'
		env --ignore-signal=PIPE,CHLD $W grep SigIgn /proc/self/status
	END
}

@test "blocked: signals that the caller has blocked stay blocked in the wrapped command" {
	compare 'SigBlk:?0*a00 0' <<-'END'
		env --block-signal=USR1,USR2 $W grep SigBlk /proc/self/status
	END
}

@test "settings: a wrapped command inherits the working directory, umask, limits and variables" {
	compare 'sub 0027 123 a b' <<-'END'
		mkdir sub
		cd sub
		umask 027
		ulimit -Sn 123
		X='a b' $W bash -c 'echo "${PWD##*/}"; umask; ulimit -Sn; echo "$X"'
	END
}

@test "not-found: a missing command gives status 127, as without a wrapper" {
	compare '127' <<-'END'
		$W ./missing 2>/dev/null
	END
}

@test "not-executable: a command that is not executable gives status 126, as without a wrapper" {
	compare '126' <<-'END'
		: >plain
		$W ./plain 2>/dev/null
	END
}

@test "no-tmpdir: wrappers pass on the command's whole output even if TMPDIR does not exist" {
	compare '30000 0' <<-'END'
		TMPDIR=/nonexistent $W seq 30000
	END
}

@test "file-limit: with ulimit -f 0, wrappers that can work without a store run the command" {
	compare 'ran 0' <<-'END'
		ulimit -Sf 0
		$W echo ran
	END
}

@test "no-store: wrappers whose store is optional run the command if the store cannot be created" {
	compare 'ran 0' <<-'END'
		for name in ${!DLOCK_*} ${!BREAKER_*} ${!RATELIMIT_*} ${!DCACHE_*} ${!VIGIL_*} \
		    ${!SPAN_*} ${!TALLY_*} ${!BACKOFF_*}; do
			export "$name=/proc/shoal"
		done
		$W echo ran
	END
}

@test "no-home: wrappers run the command even if HOME is not set" {
	compare 'ran 0' <<-'END'
		env -u HOME $W echo ran
	END
}

@test "prompt: a wrapped command can show a prompt on a terminal and read the reply" {
	needs_terminal
	compare 'Continue*got yes' <<-'END'
		cat >ask <<<'printf "Continue? "; read -r x; echo "got $x"'
		{ await grep -qs Continue screen; echo yes; await grep -qs got screen; } |
		    script -qefc "$W sh ask" /dev/null >screen
		note "$(tr -d '\r' <screen)"
	END
}

@test "terminal: on a terminal, a wrapped command's stdin, stdout and stderr are still terminals" {
	needs_terminal
	compare '0 1 2' <<-'END'
		cat >ask <<<'for fd in 0 1 2; do [ ! -t $fd ] || echo $fd >>notes; done'
		script -qec "$W sh ask" /dev/null >/dev/null
	END
}

@test "ctrl-c: Ctrl-C on a terminal reaches the wrapped command exactly once" {
	needs_terminal
	compare 'caught INT' <<-'END'
		{ await test -e ready; printf '\003'; await test -e ended; } |
		    { script -qefc "exec $W catch INT" /dev/null >screen; note $?; : >ended; }
		note "$(grep -o 'caught INT' screen)"
	END
}

@test "init-orphans: a wrapper that runs as process 1 reaps orphaned processes" {
	needs_pid_namespace
	compare 'reaped' <<-'END'
		unshare -pf --mount-proc $W bash -c 'pid=$(sh -c "true & echo \$!")
		    until [ ! -e /proc/$pid ] || [ $SECONDS -gt 20 ]; do sleep 0.02; done
		    [ -e /proc/$pid ] || echo reaped'
	END
}

@test "init-term: a wrapper that runs as process 1 passes TERM on to the command" {
	needs_pid_namespace
	compare 'caught TERM 0 status 3' <<-'END'
		start unshare -pf --mount-proc $W catch TERM
		kill "$(pgrep -P $pid)"
		finish
	END
}
