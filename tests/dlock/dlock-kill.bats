# Tests of dlock's watchdog and terminal handling, which do not depend on the store.

load lib/dlock

setup() { dlock_setup; }

teardown() { dlock_teardown; }

@test "the -S signal is sent first, and KILL follows after the -k timeout" {
	dlock -S USR1 -k 100 --ttl 1000 job sh -c 'trap "echo usr1 >got; exit" USR1
	    echo $$ >pid; while :; do sleep 0.01; done' 3>&- &
	wait_for 60 test -s pid
	kill -9 $!
	dlock job grep -x usr1 got
	rm pid
	dlock -k 0.05 job sh -c 'trap "" TERM; echo $$ >pid; while :; do sleep 0.01; done' 3>&- &
	wait_for 60 test -s pid
	kill -9 $!
	dlock job true
	ended pid
}

# leave_worker SCRIPT [OPTION...]: runs a job that starts a child without the lock's descriptor, and
# then runs SCRIPT.  The child's pid is in the file "worker".
leave_worker() {
	rm -f worker
	cat >job <<-'END'
	perl -MPOSIX -e 'POSIX::close($_) for 0 .. 255; setsid;
	    open my $f, ">", "worker"; print $f $$; close $f; sleep 100' &
	until [ -s worker ]; do sleep 0.01; done
	eval "$1"
	END
	dlock "${@:2}" job sh job "$1"
}

@test "if the command dies of a signal, the lock is held until its descendants have ended" {
	run -137 leave_worker 'echo $DLOCK_OWNER >owner; kill -9 $$'
	run -75 dlock -n job true
	kill "$(<worker)"
	dlock -w 60 job true
	[ -z "$(find /sys/fs/cgroup -name "shoal-$(<owner)")" ]
}

@test "a forced release stops the descendants of a killed command" {
	run -143 leave_worker 'kill $$'
	dlock release --force job --why test
	ended worker
	dlock -n job true
}

@test "with -o, a child does not hold the lock" {
	run -137 leave_worker 'kill -9 $$' -o
	dlock -n job kill "$(<worker)"
}

@test "kill -9 also stops a process that has left its session and cleared its environment" {
	needs_cgroup
	cat >daemon <<-'END'
	trap "" TERM
	echo $$ >pid
	while :; do sleep 0.01; done
	END
	dlock -k 0.1 job sh -c 'echo $DLOCK_OWNER >owner
	    (env -i PATH="$PATH" setsid sh daemon &) ; exec sleep 1000' 3>&- &
	pid_in pid >/dev/null
	kill -9 $!
	dlock job true
	ended pid
	[ -z "$(find /sys/fs/cgroup -name "shoal-$(cat owner)")" ]
}

@test "with -o a background process keeps running, but the control group is removed" {
	needs_cgroup
	dlock -o job sh -c 'echo $DLOCK_OWNER >owner
	    sleep 1000 >/dev/null 2>&1 3>&- & echo $! >left'
	[ -z "$(find /sys/fs/cgroup -name "shoal-$(cat owner)")" ]
	kill "$(cat left)"
}

# The memory controller may not be available, so the test fakes it.  In a private mount namespace,
# it mounts a directory with a memory.max file and the real cgroup.procs over the control group.
@test "in a memory-limited service, the command stays in the service's cgroup and can be stopped" {
	local group
	needs_cgroup
	unshare -m true || skip "by design: mounting is not permitted here"
	group=$(awk '$3 == "cgroup2" { print $2; exit }' /proc/mounts)
	group+=$(sed -n 's/^0:://p' /proc/self/cgroup)/test-$$.service
	mkdir real mock "$group" "$group/shoal-nested"
	echo 536870912 >mock/memory.max
	ln -s "$PWD"/real/{cgroup.procs,shoal-nested} mock
	cat >service <<-'END'
	cat /proc/self/cgroup >seen
	trap '' TERM
	env -i PATH="$PATH" setsid sh -c 'echo $$ >direct; exec sleep 100' &
	env -i PATH="$PATH" setsid sh -c 'echo $$ >real/shoal-nested/cgroup.procs
	    echo $$ >nested; exec sleep 100' &
	wait
	END
	unshare -m sh -ec 'mount --bind "$0" real; mount --bind mock "$0"
	    echo $$ >real/cgroup.procs; exec dlock -o -k 50ms job sh service' "$group" 3>&- &
	wait_for 60 test -s direct -a -s nested
	kill -9 $!
	dlock -w 60 job true
	ended direct
	ended nested
	wait_for 60 rmdir "$group/shoal-nested"
	wait_for 60 rmdir "$group"
	grep -x "0::.*/test-$$.service" seen
}

# systemd-run --scope and a login with su(1) move processes to another control group.
@test "a process that the command leaves in another control group keeps the lock" {
	local group
	needs_cgroup
	group=$(awk '$3 == "cgroup2" { print $2; exit }' /proc/mounts)
	group+=$(sed -n 's/^0:://p' /proc/self/cgroup)
	dlock job sh -c 'sleep 1000 >/dev/null 2>&1 3>&- & echo $! >left; echo $! >"$0"' \
	    "$group/cgroup.procs"
	run -75 dlock -n job true
	kill "$(cat left)"
	dlock job true
}

@test "if dlock and its watchdog are both killed, the running command keeps the lock" {
	hold job
	local guard
	guard=$(pgrep -P "$holder" -x shoal-guard)
	kill -STOP "$holder" # Otherwise dlock would start a new watchdog.
	kill -9 "$guard" "$holder"
	wait_for 60 gone "$holder"
	run -75 dlock -n job true
	kill "$(cat job.pid)"
	dlock job true
	dlock doctor >/dev/null
	[ -z "$(find /sys/fs/cgroup -name "shoal-$(jq -r '.owner // empty' job.status)")" ]
}

@test "a killed watchdog is replaced, and the replacement stops the command" {
	local first
	hold job
	first=$(pgrep -P "$holder" -x shoal-guard)
	kill -9 "$first"
	wait_for 60 eval '[ "$(pgrep -P "$holder" -x shoal-guard)" -gt 0 ] && gone "$first"'
	kill -9 "$holder"
	dlock -w 60 job true
	ended job.pid
}

@test "a suspended watchdog does not delay the release of the lock" {
	hold job
	kill -STOP "$(pgrep -P "$holder" -x shoal-guard)"
	kill "$holder"
	wait_for 60 gone "$holder"
	dlock -n job true
}

@test "on a terminal, the command can read input and gets Ctrl-C once" {
	needs_terminal
	cat >ask <<-'END'
	stty -echo
	dlock job sh -c 'trap "echo int >>got; exit 3" INT; echo ready >>got; read -r x
	    echo "$x" >>got; while :; do sleep 0.01; done'
	echo "status $?" >>got
	END
	mkfifo in
	env --default-signal script -qc 'sh ask' /dev/null <in >/dev/null 3>&- &
	started $!
	exec 5>in
	wait_for 60 has_line got ready
	echo hello >&5
	wait_for 60 has_line got hello
	printf '\003' >&5
	wait_for 60 has_line got int
	exec 5>&-
	[ "$(grep -c int got)" = 1 ]
}
