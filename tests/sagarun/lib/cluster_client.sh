#!/bin/bash
# cluster_client: the programs that run on the hosts of cluster.bash.
#
# usage: cluster_client.sh write|submit|work|retry_stuck|step [ARGUMENT]
#
# They append lines to these files in the current directory:
#
#	acknowledged	ID SEQUENCE of each event with a receipt
#	duplicates	the id of each event that a repeated append found in the log
#	submitted	the id of each job that was accepted
#	kills		the name of each program that KILL has terminated
#	attempts	JOB:STEP TOKEN HOST when an attempt starts
#	finished	the same when it has done its work
#	overlaps	the same if another attempt of the step is still running
#	retried		the id of each stuck job that was continued
#	errors		exit statuses that no injected fault explains
set -u

host=${TEST_HOST##*/}
kill_within_us=50000

# pause MS: sleeps for a random time of less than MS milliseconds.
pause() {
	local ms=$((SRANDOM % $1)) seconds
	printf -v seconds %d.%03d $((ms / 1000)) $((ms % 1000))
	sleep "$seconds"
}

# repeat_until_acknowledged INPUT COMMAND...: runs the command until it succeeds, and leaves its
# output in $reply.  Three of four runs get KILL after a random time.  The range of that time adapts
# to the speed of the machine, so that the kills hit all phases of a request.
repeat_until_acknowledged() {
	local input=$1 us seconds status
	shift
	until [ -e stop ]; do
		us=$((SRANDOM % 4 > 0 ? SRANDOM % kill_within_us + 1 : 0)) # 0 disables the timeout.
		printf -v seconds %d.%06d $((us / 1000000)) $((us % 1000000))
		reply=$(timeout --foreground --preserve-status -s KILL "$seconds" "$@" \
		    < <(printf %s "${input:+$input$'\n'}"))
		status=$?
		case $status in
		0)
			((us == 0)) || kill_within_us=$((kill_within_us * 3 / 4 + 1))
			return
			;;
		137)
			echo "$1" >>kills
			kill_within_us=$((kill_within_us * 9 / 8 + 1))
			;;
		69 | 75 | 76) pause 500 ;;
		*)
			echo "$host: $* exited with status $status" >>errors
			exit 1
			;;
		esac
	done
	exit 1
}

# Appends commits of one to three events to streams that all writers share.
write() {
	local next=0 count lines i sequence
	until [ -e stop-input ]; do
		count=$((SRANDOM % 3 + 1)) lines=
		for ((i = 0; i < count; i++)); do
			lines+="{\"id\":\"$host-$((next + i))\"}"$'\n'
		done
		repeat_until_acknowledged "${lines%?}" \
		    evlog append "s$((SRANDOM % 4))" -t T --atomic --id-from .id
		[[ $reply != *'"duplicate":true'* ]] || echo "$host-$next" >>duplicates
		[[ $reply =~ \"sequence\":\"0*([0-9]+)\" ]] || exit
		sequence=$((BASH_REMATCH[1] - count))
		for ((i = 0; i < count; i++)); do
			echo "$host-$((next++)) $((++sequence))" >>acknowledged
		done
		# The pause grows with the time of a request, to avoid saturating a slow machine.
		pause $((500 + kill_within_us / 30))
	done
}

# Submits jobs.  The queue is kept short, so that a slow machine can drain it at the end.
submit() {
	local count=0
	until [ -e stop-input ]; do
		if ((count - $(grep -c :second finished) < 16)); then
			repeat_until_acknowledged '' sagarun submit -q job -i "j$((++count))"
			echo "$reply" >>submitted
		fi
		pause 400
	done
}

# work TTL: runs a worker, and restarts it after a kill, as a service manager would.
work() {
	local status=137
	while ((status == 137)) && [ ! -e stop ]; do
		sagarun work -j 2 --ttl "$1" job.json
		status=$?
	done
	[ -e stop ] || echo "$host: the worker exited with status $status" >>errors
}

# A job becomes stuck after three lost attempts of a step, and an operator has to continue it.
retry_stuck() {
	local id step
	until [ -e stop ]; do
		for id in $(sagarun list --state stuck | cut -d ' ' -f 1); do
			step=$(sagarun status "$id" --json |
			    jq -r 'select(.state == "stuck").step // empty')
			! sagarun retry "$id" "$step" --why lost || echo "$id" >>retried
		done
		sleep 2
	done
}

# The command of each step.  All hosts share the file system, so a file lock detects an overlap
# without a clock.  If the directory `hold` exists, one attempt runs until the test removes it.
step() {
	local attempt="$SAGA_KEY $SAGA_TOKEN $host"
	# KILL comes just before the lease ends, which is too little margin for a busy CI machine.
	[ -z "${SOAK-}" ] || trap '' TERM
	exec 9>>"locks/$SAGA_KEY"
	flock -n 9
	(($? != 1)) || echo "$attempt" >>overlaps
	echo "$attempt" >>attempts
	if [ -d hold ] && ln -s "$attempt" hold/attempt 2>/dev/null; then
		while [ -L hold/attempt ] && [ ! -e stop ]; do sleep 0.1; done
	fi
	pause 100
	echo "$attempt" >>finished
}

"$@"
