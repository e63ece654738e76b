# Tests which processes hold a lock after its command has ended.  With --max-hold, dlock waits for
# those processes even with a directory store, as it always does with a server.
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

# A daemon that has kept the lock's descriptor, unlike linger.
DAEMON='setsid sh -c "echo \$\$ >daemon.pid; read -r _ <>gate" 2>/dev/null &'

# bats test_tags=quick
@test "a background process holds the lock without its descriptor, and a daemon does not" {
	start_dlock "$DAEMON ./linger job & env -i setsid ./linger worker &"
	wait_for 60 test -s daemon.pid -a -s job.pid -a -s worker.pid
	[ "$store" != file ] || holder_ends_with 0
	wait_for 60 kept_by
	kill "$(<job.pid)"
	wait_for 60 eval '[ "$(kept_by)" = "$(<worker.pid)" ]'
	run -75 is_free
	kill "$(<worker.pid)"
	dlock -w 60 job true
	run ! ended daemon.pid
}

@test "a lock is free when dlock returns, if the command has left only daemons" {
	local errors
	for errors in err /dev/null; do
		start_dlock "$DAEMON until [ -s daemon.pid ]; do sleep 0.01; done"
		holder_ends_with 0
		is_free
		kill "$(<daemon.pid)"
		rm daemon.pid
	done
	[ ! -s err ]
}

@test "the agents of ssh and gpg and a Redis server hold no lock" {
	needs gpg gpg-agent ssh-agent redis-server
	GNUPGHOME=$(mktemp -d /tmp/gpg.XXXXXX) # The path of the agent's socket has to be short.
	export GNUPGHOME
	errors=/dev/null start_dlock 'echo data | gpg -q --batch --passphrase x -c >backup.gpg
	    eval "$(ssh-agent -s)"; echo "$SSH_AGENT_PID" >agent.pid
	    redis-server --port 0 --unixsocket own.sock --daemonize yes --pidfile own.pid'
	holder_ends_with 0
	wait_for 60 is_free
	wait_for 60 redis_serves own.sock
	run ! ended agent.pid
	[ "$(gpg-connect-agent --no-autostart killagent /bye)" = 'OK closing connection' ]
}

@test "a worker in another session holds the lock even if its inherited stderr is /dev/null" {
	errors=/dev/null start_dlock 'setsid ./linger worker &'
	wait_for 60 test -s worker.pid
	wait_for 60 kept_by
	run -75 is_free
}

@test "the reader of dlock's output does not wait for a background process that keeps the lock" {
	needs_directory
	run -0 timeout 60 sh -c 'x=$(dlock job sh -c "./linger job >/dev/null 2>&1 & echo out" 2>&1)
	    echo "$x"' 3>&-
	[ "$output" = out ]
	run -75 is_free
}

@test "a caller that only leftovers block fails with their names, even with -E 0" {
	start_dlock './linger job & read -r _ <>gate'
	wait_for 60 test -s job.pid
	dlock -n -E 0 job false
	kill "$(pgrep -P "$holder" -x sh)"
	wait_for 60 kept_by
	for wait in -n -w100ms; do
		run -75 dlock "$wait" -E 0 job true
		[[ $output == *"held only by"*"process $(<job.pid) (linger)"* ]]
	done
	run -1 dlock -n -E 1 job true
	run -0 dlock who job
	[[ $output == *"process $(<job.pid) (linger) keeps the lock"* ]]
}

@test "until the command has exited, TERM reaches every descendant" {
	start_dlock "$DAEMON"' env -i setsid ./linger worker 2>/dev/null &
	    trap "" TERM; : >ready; until [ -e end ]; do sleep 0.01; done'
	wait_for 60 test -s daemon.pid -a -s worker.pid -a -e ready
	kill "$holder"
	wait_for 60 ended daemon.pid
	wait_for 60 ended worker.pid
	touch end
	holder_ends_with 0
}

@test "after TERM or KILL has ended the command, a detached process still holds the lock" {
	for target in holder command; do
		rm -f ./*.pid
		start_dlock 'echo $$ >command.pid
		    setsid ./linger worker "trap \"\" TERM" 2>/dev/null & wait'
		wait_for 60 test -s worker.pid
		if [ $target = holder ]; then kill "$holder"; else kill -KILL "$(<command.pid)"; fi
		wait_for 60 kept_by
		run -75 is_free
		kill -KILL "$(<worker.pid)"
		dlock -w 60 job true
	done
}

@test "a daemon that survives the HUP which has ended the command gets TERM" {
	start_dlock 'setsid ./linger agent "trap \"\" HUP" 2>/dev/null & wait'
	wait_for 60 test -s agent.pid
	kill -HUP "$holder"
	holder_ends_with 129
	dlock -w 60 job true
	ended agent.pid
}

@test "a daemon gets no signal when its lock's other leftovers are stopped" {
	for how in TERM KILL force; do
		rm -f ./*.pid
		start_waiting_dlock "$DAEMON ./linger job &" --ttl 5s
		wait_for 60 test -s daemon.pid -a -s job.pid
		case $how in
		force) dlock release --force job --why test ;;
		*) kill -$how "$holder" ;;
		esac
		wait_for 60 ended job.pid
		wait_for 60 gone "$holder"
		run ! ended daemon.pid
		kill "$(<daemon.pid)"
		dlock -w 60 job true
	done
}

@test "a forced release stops the leftovers after dlock has returned, and spares a daemon" {
	needs_directory
	start_dlock "$DAEMON env -i ./linger job &"
	holder_ends_with 0
	wait_for 60 test -s daemon.pid -a -s job.pid
	timeout 25 dlock release --force job --why test
	ended job.pid
	run ! ended daemon.pid
	is_free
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
		holder_ends_with $((128 + $(kill -l "$signal")))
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

@test "Ctrl-C stops the background processes that dlock waits for, but not a daemon" {
	terminal_start 'dlock --max-hold 1h job sh -c "./linger job & setsid ./linger worker &
	    setsid ./linger service 2>/dev/null &"; :'
	wait_for 60 has_line screen 'waiting for process'
	wait_for 60 test -s job.pid -a -s worker.pid -a -s service.pid
	press_ctrl_c
	script_ends_with 130
	is_free
	ended job.pid
	ended worker.pid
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
	start_dlock './linger left &' --once=1d
	wait_for 60 kept_by
	run -75 dlock --once=1d -n job sh -c './linger left &'
	dlock release --force job --why test
	dlock --once=1d job touch again
	[ -e again ]
}

@test "a --once job is done when its background work ends, also after dlock has returned" {
	start_dlock './linger left &' --once=1d
	wait_for 60 kept_by
	run -1 dlock jobs --name job
	echo >gate
	run -0 dlock -v --once=1d -w 60 job sh -c './linger left &'
	[[ $output == *'was run already'* ]]
}

@test "a --once job is run again if dlock is killed during its background work" {
	start_waiting_dlock 'bash -c "echo data > >(./linger left)"' --once=1d --ttl 2s
	kill -KILL "$holder"
	dlock --once=1d -w 60 job touch again
	[ -e again ]
}

@test "a --once job that has left only a nohup process is not repeated after a forced release" {
	start_waiting_dlock 'nohup ./linger left &' --once=1d
	wait_for 60 dlock jobs --name job
	dlock release --force job --why test
	holder_ends_with 70
	run -0 dlock -v --once=1d --rerun-failed job sh -c 'nohup ./linger left &'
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

@test "a --once job is listed as one failed run if TERM stops its nohup process" {
	start_waiting_dlock 'nohup ./linger left &' --once=1d
	wait_for 60 dlock jobs --name job
	kill "$holder"
	holder_ends_with 143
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

@test "--restart=always stops a service that has forked, before it starts the next" {
	start_dlock '[ ! -s daemon.pid ] ||
	    { kill -0 "$(cat daemon.pid)" && touch twice; touch again; }
	    rm -f daemon.pid; '"$DAEMON"' until [ -s daemon.pid ]; do sleep 0.01; done' \
	    --restart=always
	wait_for 60 test -e again
	[ ! -e twice ]
}
