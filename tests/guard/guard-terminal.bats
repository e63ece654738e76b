# On a terminal, a command behaves the same with and without guards.

load lib/guard

setup() {
	guard_setup
	needs_terminal
	export BREAKER_STORE=$PWD/breakers DLOCK_STORE=$PWD/places RATELIMIT_STORE=$PWD/limits
	chain='deadline 60 -- backoff -n 1 -- breaker -N a -- ratelimit -N a 1000000/s --'
	chain+=' bulkhead -N a -j 4 --'
}
teardown() { guard_teardown; }

# at_terminal COMMAND: runs the command on a terminal whose input the test writes to descriptor 5.
at_terminal() {
	mkfifo in
	env --default-signal TERM=xterm script -qc "$1" /dev/null <in >/dev/null 3>&- &
	started $!
	exec 5>in
}

@test "a program that suspends itself, as less does on Ctrl-Z, returns control to the shell" {
	local guard
	cat >suspend <<-'END'
	echo "$1" >>got
	kill -TSTP $$
	echo "on $1" >>got
	END
	at_terminal 'bash --norc --noprofile -i'
	for guard in '' 'deadline 60 --' "$chain"; do
		echo "$guard sh suspend '$guard'" >&5
		wait_for 60 has_line got "$guard"
		echo "echo \"\$? '$guard'\" >>got" >&5
		wait_for 60 has_line got "148 '$guard'"
		echo fg >&5
		wait_for 60 has_line got "on $guard"
	done
	echo exit >&5
	exec 5>&-
}

@test "Ctrl-Z stops the job when the program has cleaned up, not before" {
	# The script waits without a child.  Ctrl-Z would suspend a child, which would delay the
	# trap.
	cat >tidy <<-'END'
	trap 'stty echo; trap - TSTP; echo tidy >>got; kill -TSTP $$; echo on >>got; exit' TSTP
	mkfifo hold
	exec 6<>hold
	echo ready >>got
	while :; do read -rt 0.05 _ <&6; done
	END
	at_terminal 'bash --norc --noprofile -i'
	echo "$chain bash tidy" >&5
	wait_for 60 has_line got ready
	printf '\032' >&5
	wait_for 60 has_line got tidy
	echo 'echo "$?" >>got' >&5
	wait_for 60 has_line got 148
	echo fg >&5
	wait_for 60 has_line got on
	echo exit >&5
	exec 5>&-
}

@test "terminal settings are restored after a program is killed" {
	cat >ask <<-'END'
	stty -a >before
	deadline 0.1 -- sh -c 'stty -echo -icanon; exec sleep 1000'
	stty -a >after
	echo over >got
	END
	at_terminal 'sh ask'
	wait_for 60 has_line got over
	cmp before after
	exec 5>&-
}

@test "a killed command that pipes into a pager does not override the pager's terminal settings" {
	cat >page <<-'END'
	stty -a >before
	stty -echo -icanon
	deadline 60 -- sh -c ': >begun; until [ -e left ]; do sleep 0.01; done; kill -PIPE $$' | {
		until [ -e begun ]; do sleep 0.01; done
		stty echo icanon </dev/tty
		: >left
	}
	stty -a >after
	echo over >got
	END
	at_terminal 'sh page'
	wait_for 60 has_line got over
	cmp before after
	exec 5>&-
}
