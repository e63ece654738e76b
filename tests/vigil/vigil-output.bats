# vigil run passes on all output, also that of processes which the command leaves behind.
# shellcheck disable=SC2016 # the inner shells expand the variables

load lib/vigil

setup() { vigil_setup; }
teardown() { : >go; }

@test "output that comes after vigil has ended reaches its reader, on stdout and on stderr" {
	echo '(until [ -e go ]; do sleep 0.01; done; seq 100000; echo late >&2) & echo first' >job
	{ { vigil run a -- sh job; : >go; } | cat >out; } 2>&1 | cat >err
	{ echo first; seq 100000; } | cmp - out
	[ "$(<err)" = late ]
	[ "$(last a .output)" = first ]
}

@test "output just after the end of the command is in the record" {
	# The second line comes when vigil has reaped the command.  Only a short wait follows that,
	# which a busy machine may miss.
	echo '(while kill -0 $$ 2>/dev/null; do :; done; echo reason >&2) & echo first; exit 3' >job
	recorded() {
		[ "$(vigil run a -- sh job 2>&1 | paste -sd ' ')" = 'first reason' ] || exit
		[ "$(last a .output)" = $'first\nreason' ]
	}
	wait_for 60 recorded
	# cron gives a job a file as its output, and no terminal.
	echo '(while kill -0 $$; do :; done; sleep 0.05; echo reason) 2>/dev/null & exit 3' >job
	recorded_from_file() {
		setsid -w vigil run b -- sh job >"$(mktemp)" 2>&1
		[ "$(last b .output)" = reason ]
	}
	wait_for 60 recorded_from_file
}

@test "a script that logs through tee loses no line" {
	echo 'exec > >(tee -a log) 2>&1; echo begin; echo error >&2; exit 1' >job
	for _ in $(seq 20); do vigil run a -- bash job 2>&1 | cat; done >out
	[ "$(wc -l <out)" = 40 ]
}

@test "a process that is left and writes all the time does not hold vigil, and gets SIGPIPE" {
	{ timeout 60 vigil run a -- sh -c '(yes; : >ended) &'; : >go; } |
	    perl -e 'while (!-e "go") { sysread(STDIN, $_, 4096) }
	             sysread(STDIN, $_, 4096) for 1 .. 99'
	[ "$(last a .status)" = 0 ]
	wait_for 60 test -e ended
}

@test "a stream that is left open does not hold the other one open" {
	echo '(exec >/dev/null; until [ -e go ]; do sleep 0.01; done) & echo first' >job
	{ timeout 60 sh -c 'vigil run a -- sh job | cat >out'; echo $? >status; : >go; } 2>&1 | cat
	[ "$(<status) $(<out)" = '0 first' ]
}

@test "without such a process vigil neither waits nor starts another one" {
	needs strace
	[ -z "${SHOAL_SAN-}" ] || skip 'by design: sanitizers do not run under strace'
	strace -f -o calls -e trace=setsid,prctl vigil run a -- echo x 2>&1 | cat
	run -1 grep shoal-step calls
}
