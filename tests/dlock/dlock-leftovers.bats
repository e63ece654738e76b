# Tests whether the processes that a command leaves running keep its lock.  With --max-hold, dlock
# waits for those processes even with a directory store, as it always does with a server.
# shellcheck disable=SC2016 # The inner shells expand the variables.

load lib/dlock
load ../lib/terminal

setup() {
	dlock_setup
	mkfifo gate
	# `./linger NAME [SCRIPT]` closes the lock's descriptor, runs SCRIPT, writes its pid to
	# NAME.pid, and then waits for a line on the FIFO "gate".
	cat >linger <<-'END'
		#!/bin/bash
		for fd in {3..30}; do exec {fd}>&-; done
		eval "${2-}"
		echo $$ >"$1.pid"
		read -r _ <>gate
	END
	chmod +x linger
}
teardown() {
	cat ./*.pid 2>/dev/null | xargs -r kill -KILL 2>/dev/null || :
	[ -z "${GNUPGHOME-}" ] || { gpgconf --kill all; rm -r "$GNUPGHOME"; }
	dlock_teardown
}

is_free() { dlock -n job true; }
kept_by() { dlock who job --json | jq -e .kept_by; }
needs_directory() { [ "$store" = file ] || skip 'by design: only a lock file outlives dlock'; }

# start_dlock SCRIPT [OPTION...]: runs the script under dlock in the background, and sets $holder to
# dlock's pid.  Standard error goes to the file $errors, or to "err" by default.
start_dlock() {
	env --default-signal dlock "${@:2}" job sh -c "$1" >/dev/null 2>"${errors-err}" 3>&- &
	holder=$!
	started $holder
}
start_waiting_dlock() {
	rm -f err
	start_dlock "$1" --max-hold 1h "${@:2}"
	wait_for 60 has_line err 'waiting for process'
}
holder_ends_with() {
	wait_for 60 gone "$holder"
	exits_with "$1" wait "$holder"
}

@test "after TERM, a background process keeps the lock unless it has detached as a daemon" {
	needs_directory
	start_dlock 'setsid ./linger daemon 2>/dev/null & setsid ./linger worker & wait'
	wait_for 60 test -s daemon.pid -a -s worker.pid
	kill "$holder"
	holder_ends_with 143
	run -75 is_free
	kill "$(<worker.pid)"
	wait_for 60 is_free
	run ! ended daemon.pid
}

@test "a dlock with --max-hold keeps the lock after TERM while a detached child process runs" {
	start_dlock 'setsid ./linger worker 2>/dev/null & wait' --max-hold 1h
	wait_for 60 test -s worker.pid
	kill "$holder"
	wait_for 60 has_line err 'dlock: waiting for process'
	run -75 is_free
	kill "$holder"
	holder_ends_with 143
	ended worker.pid
}

@test "a worker process keeps the lock after TERM even if dlock's own stderr is /dev/null" {
	needs_directory
	errors=/dev/null start_dlock 'setsid ./linger worker & wait'
	wait_for 60 test -s worker.pid
	kill "$holder"
	holder_ends_with 143
	[ "$(kept_by)" = "$(<worker.pid)" ]
}

@test "who names the background process that keeps a lock after dlock has exited" {
	needs_directory
	start_dlock 'setsid ./linger daemon 2>/dev/null & setsid ./linger worker & wait'
	wait_for 60 test -s daemon.pid -a -s worker.pid
	run -1 kept_by
	kill "$holder"
	holder_ends_with 143
	[ "$(kept_by)" = "$(<worker.pid)" ]
	[ "$(dlock who job --json | jq .pid)" = "$holder" ]
	[ "$(dlock who job 2>&1 | awk 'NR > 1 { print $4 }')" = "$(<worker.pid)" ]
	dlock release --force job --why test
	ended worker.pid
	run ! ended daemon.pid
}

@test "who names a background process that keeps the lock but has cleared its environment" {
	needs_directory
	dlock job env -i sh -c 'cat gate & echo $! >cat.pid' >/dev/null 2>&1 3>&-
	run -0 env CI=true dlock who job
	[[ $output == *"process $(<cat.pid) ("*") keeps the lock"* ]]
}

@test "dlock waits for a gpg-agent that it runs directly, but not for an agent that gpg starts" {
	needs gpg gpg-agent
	GNUPGHOME=$(mktemp -d /tmp/gpg.XXXXXX) # The path of the agent's socket has to be short.
	export GNUPGHOME
	start_dlock 'echo data | gpg -q --batch --passphrase x -c >backup.gpg' --max-hold 1h
	holder_ends_with 0
	[ -s backup.gpg ]
	is_free
	[ "$(gpg-connect-agent --no-autostart killagent /bye)" = 'OK closing connection' ]
	wait_for 60 test ! -e "$(gpgconf --list-dirs agent-socket)"
	start_waiting_dlock 'exec gpg-agent --daemon'
	run -75 is_free
}

@test "dlock does not wait for a child that it has inherited from the shell" {
	run -0 timeout -s KILL 60 bash -c 'exec > >(cat); exec dlock --max-hold 1h job echo ran'
	[ "$output" = ran ]
}

@test "INT and TERM to a waiting dlock stop a background process with a cleared environment" {
	for signal in INT TERM; do
		rm -f left.pid
		start_waiting_dlock 'env -i setsid ./linger left &'
		wait_for 60 test -s left.pid
		kill -"$signal" "$holder"
		holder_ends_with 0
		has_line err 'Ctrl-C or TERM may terminate that process'
		has_line err "terminating process $(<left.pid) "
		ended left.pid
		is_free
	done
}

@test "after TERM, a background process of the command keeps the lock while it cleans up" {
	echo 'trap "" TERM; dlock assert job; : >cleaning; read -r _ <>gate; exit' >cleanup
	start_waiting_dlock './linger left "trap \". ./cleanup\" TERM" &'
	wait_for 60 test -s left.pid
	kill "$holder"
	wait_for 60 test -e cleaning
	run -75 dlock -w 300ms job true
	echo >gate
	holder_ends_with 143
}

@test "a second TERM does not free the lock during a rollback that ignores TERM" {
	echo 'trap "" TERM; : >cleaning; read -r _ <>gate; : >cleaned; exit 1' >cleanup
	start_dlock './linger deploy "trap \". ./cleanup\" TERM"; echo deployed' --max-hold 1h
	wait_for 60 test -s deploy.pid
	kill "$holder"
	wait_for 60 test -e cleaning
	wait_for 60 has_line err 'waiting for process'
	kill "$holder"
	run -75 dlock -w 500ms job true
	echo >gate
	holder_ends_with 143
	[ -e cleaned ]
}

@test "TERM ends dlock's wait for a detached process, even if that process ignores TERM" {
	start_waiting_dlock 'trap "" TERM; setsid ./linger left &'
	wait_for 60 test -s left.pid
	kill "$holder"
	holder_ends_with 0
	has_line err "no longer waiting for process $(<left.pid) "
}

@test "TERM ends the wait for a daemon that dlock may not signal, as after sudo" {
	((EUID == 0)) || skip 'by design: only root can start a process of another user'
	setpriv --bounding-set -kill --inh-caps -kill dlock --max-hold 1h job sh -c \
	    'setsid setpriv --reuid 61001 tail -f /dev/null & echo $! >left.pid' \
	    >/dev/null 2>err 3>&- &
	local pid=$!
	started $pid
	wait_for 60 has_line err 'waiting for process'
	wait_for 60 has_line "/proc/$(<left.pid)/comm" tail
	kill "$pid"
	wait_for 60 gone "$pid"
	has_line err "no longer waiting for process $(<left.pid) "
}

@test "Ctrl-C ends dlock's wait for background processes, and stops those in the same session" {
	terminal_start 'dlock --max-hold 1h job sh -c "./linger job & setsid ./linger service &"; :'
	wait_for 60 has_line screen 'waiting for process'
	wait_for 60 test -s job.pid -a -s service.pid
	press_ctrl_c
	script_ends_with 130
	is_free
	ended job.pid
	has_line screen "terminating process $(<job.pid) "
	run ! has_line screen "terminating .*process $(<service.pid) "
	run ! ended service.pid
	terminal_close
}

@test "Ctrl-C during --min-hold releases the lock and stops the calling script" {
	terminal_start 'dlock --min-hold 1h --once=1d job true; touch next'
	wait_for 60 dlock jobs --name job
	press_ctrl_c
	script_ends_with 130
	[ ! -e next ]
	is_free
	terminal_close
}

@test "a --once job is not done until its background work has finished" {
	CI=true start_waiting_dlock './linger left &' --once=1d
	wait_for 60 has_line err 'other hosts wait and may repeat it'
	run -75 dlock --once=1d -n job touch again
	dlock release --force job --why test
	holder_ends_with 70
	dlock --once=1d job touch again
	[ -e again ]
}

@test "a --once job is run again if dlock is killed during its background work" {
	start_waiting_dlock 'bash -c "echo data > >(./linger left)"' --once=1d --ttl 2s
	kill -KILL "$holder"
	dlock --once=1d -w 60 job touch again
	[ -e again ]
}

@test "a --once job that has left only a daemon is not repeated after a forced release" {
	start_waiting_dlock 'setsid ./linger left &' --once=1d
	wait_for 60 dlock jobs --name job
	dlock release --force job --why test
	holder_ends_with 70
	run -0 dlock -v --once=1d --rerun-failed job sh -c 'setsid ./linger left &'
	[[ $output == *'was run already'* ]]
	[ "$(dlock jobs --name job --json | jq .status)" = 0 ]
}

@test "a --once job is recorded as one success if its background processes exit by themselves" {
	start_waiting_dlock './linger left &' --once=1d
	echo >gate
	holder_ends_with 0
	[ "$(dlock jobs --name job --json | jq .status)" = 0 ]
}

@test "a --once job has failed if --max-hold stops its background work" {
	start_dlock './linger left &' --once=1d --max-hold 500ms
	holder_ends_with 124
	dlock --once=1d --rerun-failed job touch again
	[ -e again ]
}

@test "a --once job is left to the next host if TERM stops its background work" {
	start_waiting_dlock './linger left &' --once=1d
	kill "$holder"
	holder_ends_with 143
	dlock --once=1d job touch again
	[ -e again ]
}

@test "a --once job is listed as one failed run if TERM stops its detached process" {
	start_waiting_dlock 'setsid ./linger left &' --once=1d
	wait_for 60 dlock jobs --name job
	kill "$holder"
	holder_ends_with 0
	[ "$(dlock jobs --name job --json | jq .status)" = 143 ]
	dlock --once=1d --rerun-failed job touch again
	[ -e again ]
}

@test "a --once job that survives a signal is not recorded" {
	start_dlock 'exec ./linger job "trap \"exit 0\" HUP"' --once=1d
	wait_for 60 test -s job.pid
	kill -HUP "$holder"
	holder_ends_with 0
	dlock --once=1d job touch again
	[ -e again ]
}

# has_lines FILE COUNT: succeeds if the file has exactly COUNT lines.
has_lines() { [ "$(wc -l <"$1")" -eq "$2" ]; }

@test "--restart restarts a killed service even if the service has handled a HUP before" {
	cat >service <<-'END'
		trap 'echo >>reloads' HUP
		rm -f worker.pid
		nohup ./linger worker &
		echo $$ >service.pid
		echo >>starts
		while :; do wait; done
	END
	touch starts reloads
	start_dlock 'exec sh service' --restart
	for round in 1 2 3; do
		wait_for 60 has_lines starts $round
		[ ! -e old.pid ] || ended old.pid
		pid_in worker.pid >old.pid
		kill -HUP "$holder"
		wait_for 60 has_lines reloads $round
		case $round in
		1) kill -KILL "$(<service.pid)" ;;
		2) dlock release --force job --why test ;;
		3) kill "$holder" ;;
		esac
	done
	holder_ends_with 143
}

@test "--restart does not restart a service that HUP has ended" {
	start_dlock 'exec ./linger service' --restart
	wait_for 60 test -s service.pid
	kill -HUP "$holder"
	holder_ends_with 129
}
