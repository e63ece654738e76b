# Tests vigil run, and the verbs for jobs that cannot be wrapped, as documented in vigil(1).

load lib/vigil

setup() { vigil_setup; }
teardown() {
	: >stop # makes leftover processes of the commands exit
	[ -z "${pid-}" ] || stop "$pid"
}

# bats test_tags=quick
@test "run passes on the command's status, output and signal, and prints nothing itself" {
	run --separate-stderr -7 vigil run a 24h -- sh -c 'echo out; echo err >&2; exit 7'
	[ "$output $stderr" = "out err" ]
	run -75 vigil run a -- sh -c 'exit 75'
	run -137 vigil run a -- sh -c 'kill -9 $$'
	run -127 vigil run a -- nosuch
	[ "$output" = "vigil: run 'nosuch': No such file or directory" ]
	: >file
	run -126 vigil run a -- ./file
	[ "$(vigil log --json a | jq -c '[.status, .signal]' | paste -sd ' ')" = \
	    '[7,null] [75,null] [137,9] [127,null] [126,null]' ]
	[ "$(echo in | vigil run a -- cat)" = in ]
}

# bats test_tags=quick
@test "all output is passed on in order, and the last 64 KiB are recorded" {
	vigil run a -- sh -c 'for i in 1 2 3; do echo $i; echo $i >&2; done' 2>&1 | cat >both
	[ "$(paste -sd '' both)" = 112233 ]
	[ "$(last a .output | paste -sd '')" = 112233 ]
	[ "$(vigil run a -- seq 300000 2>&1 | sha256sum)" = "$(seq 300000 | sha256sum)" ]
	[ "$(last a .output)" = "$(seq 300000 | tail -c 65536)" ]
	vigil run a --no-output -- echo secret 2>&1 | grep -q secret
	[ "$(last a .output)" = null ]
}

# bats test_tags=quick
@test "if output is redirected to a file, the command writes to that file directly" {
	echo before >log
	vigil run a -- sh -c 'echo one; echo two >&2; stat -L -c %F /dev/stdout' >>log 2>&1
	[ "$(paste -sd ' ' log)" = 'before one two regular file' ]
	[ "$(last a .output | head -n 1)" = one ]
}

@test "run exits when the command exits, and a background process keeps running" {
	cat >leaves <<-'END'
	(while [ ! -e stop ]; do echo still || exit; : >begun; done; echo well >end) &
	echo $! >pid
	until [ -e begun ]; do :; done
	END
	timeout 60 vigil run a -- sh leaves >out
	grep -q still out
	touch stop
	wait_for 60 test -s end
	[ "$(last a .status)" = 0 ]
}

@test "the command gets SIGPIPE when the reader of its output exits" {
	echo 'trap "echo pipe >got; exit 3" PIPE; while :; do echo y; done' >writes
	vigil run a -- sh writes | head -n 1
	wait_for 60 test -e got
	[ "$(last a .status)" = 3 ]
}

@test "the command's output is still a terminal when run is started in a terminal" {
	needs_terminal
	echo 'test -t 0 && test -t 1 && test -t 2 && echo yes' >looks
	script -qec 'vigil run a -- sh looks' /dev/null </dev/null | grep -q yes
}

@test "a program that suspends itself, as less does at Ctrl-Z, returns control to the shell" {
	needs_terminal
	printf '%s\n' 'kill -TSTP $$' 'echo on >>got' 'exit 7' >suspend
	mkfifo in
	env --default-signal TERM=xterm script -qc 'bash --norc --noprofile -i' /dev/null \
	    <in >/dev/null 3>&- &
	pid=$!
	exec 5>in
	echo 'vigil run a -- sh suspend' >&5
	echo 'echo "$?" >>got' >&5
	wait_for 60 grep -qx 148 got
	echo 'fg; echo "$?" >>got; exit' >&5
	wait_for 60 grep -qx 7 got
	exec 5>&-
	[ "$(paste -sd ' ' got)" = '148 on 7' ]
	[ "$(last a .status)" = 7 ]
}

@test "signals are forwarded to the command, which decides how to handle them" {
	cat >waits <<-'END'
	trap 'echo term >got; exit 5' TERM
	: >ready
	while :; do sleep 0.02; done
	END
	vigil run a -- sh waits 3>&- &
	pid=$!
	wait_for 60 test -e ready
	kill "$pid"
	status=0
	wait "$pid" || status=$?
	[ "$status $(<got)" = '5 term' ]
}

@test "--timeout stops the command, and run exits with status 124" {
	run -124 vigil run a --timeout 0.2 -- sleep 1000
	[ "$(last a '[.status, .timeout] | @csv')" = 124,true ]
	[[ $(check) == 'a on HOST failed: ended by its time limit at TIME, after TOOK' ]]
}

@test "a failure to record the run is reported, and does not affect the command" {
	local store
	: >file
	for store in file/x /dev/null /proc/none http://127.0.0.1:1 ''; do
		run -3 env HOME=/nowhere "VIGIL_STORE=$store" STATE_DIRECTORY=/proc/none \
		    vigil run a 24h -- sh -c 'echo out; exit 3'
		[[ $output == *'vigil: the run is not recorded: '* ]]
		grep -x out <<<"$output"
	done
	run -3 env -u HOME -u STATE_DIRECTORY VIGIL_STORE=file vigil run a -- sh -c 'exit 3'
	mkdir -p other/runs
	ln -s "$PWD" "other/runs/$(id -u)"
	run -3 vigil run -s other a -- sh -c 'echo out; exit 3'
	grep -x out <<<"$output"
	[ -z "$(find . -maxdepth 1 -name '????????-*')" ]
}

@test "a full disk does not affect the command" {
	[ "$(id -u)" = 0 ] && unshare -m true 2>/dev/null ||
	    skip 'by design: no disk can be mounted here'
	mkdir full
	# shellcheck disable=SC2016 # the inner shell expands it
	run -3 unshare -m sh -c 'mount -t tmpfs -o size=16k none full || exit 99
	    head -c 100000 /dev/zero >full/zero 2>/dev/null
	    VIGIL_STORE=full vigil run a -- sh -c "echo out; exit 3"'
	[[ $output == *'the run is not recorded: '*'No space'* ]]
	grep -x out <<<"$output"
}

@test "a file size limit affects only the command" {
	run -3 sh -c 'ulimit -f 0; vigil run a -- sh -c "exit 3"'
	run -153 sh -c 'ulimit -f 0; vigil run a -- sh -c "echo x >file; exit 3"'
	run -3 sh -c 'trap "" XFSZ; ulimit -f 0; vigil run a -- sh -c "echo x >file; exit 3"'
}

@test "a closed output stays closed, and writing to it does not kill the command" {
	echo 'for i in 1 2 3; do /bin/echo x; echo $? >>got; sleep 0.1; done' >writes
	vigil run a -- sh writes >&- 2>&-
	[ "$(paste -sd '' got)" = 111 ]
}

# bats test_tags=quick
@test "start, end and ping record jobs that cannot be wrapped" {
	vigil start a 1h --grace 5m
	[ "$(state a)" = running ]
	[ "$(check)" = '' ]
	vigil end a 4
	[ "$(check)" = 'a on HOST failed: exit 4 at TIME, after TOOK' ]
	run -1 vigil end a
	[ "$output" = "vigil: job 'a' has not been started: run 'vigil start' first" ]
	vigil ping a 24h
	[ "$(check)" = 'a on HOST recovered at TIME' ]
	vigil start a
	vigil start a # the first run never gets an end
	vigil end a
	[ "$(vigil log --json a | jq -c .lost | paste -sd ' ')" = 'null null true null' ]
}

@test "a traced run links to its span tree, before and after a check" {
	export SPAN_STORE=$PWD/traces DLOCK_STORE=$PWD/locks
	SHOAL_TRACE=1 vigil run a 24h -- sh -c 'dlock till true; span run part -- false; echo done'
	for _ in 1 2; do
		vigil show a >shown
		command=$(sed -n 's/^trace  *//p' shown)
		[ "$($command | awk '{ print $1, $NF }')" = $'vigil ok\ndlock ok\npart 1' ]
		[ "$(tail -n 1 shown)" = 'done' ]
		[ "$(last a .tree | awk '{ print $1, $NF }')" = $'dlock ok\npart 1' ]
		check >/dev/null
	done
	vigil run b -- true
	[ "$(last b '.trace, .tree' | paste -sd ' ')" = 'null null' ]
	span run around -- vigil run b -- true
	[[ $(span tree "$(last b .trace)") == around\ * ]]
}

@test "a usage error exits with status 64, and runs nothing" {
	assert_usage_errors vigil <<-'END'
	run
	run a
	run a touch ran
	run -- touch ran
	run a 24x -- touch ran
	run a '0 2 * *' -- touch ran
	run 'a b' -- touch ran
	run ../a -- touch ran
	run a 24h more -- touch ran
	run a --fails 0 -- touch ran
	run a --timeout x -- touch ran
	start
	end a x
	mute a
	mute a x
	check x
	show
	END
	[ ! -e ran ]
}
