# Tests of backoff's --min-delay, --fixed-delay, --retry-after and --between.

load lib/guard

setup() {
	guard_setup
	mkdir tmp
	export TMPDIR=$PWD/tmp
}
teardown() { guard_teardown; }

# first_pause OPTION... -- COMMAND...: prints the first pause in ms, without waiting for it.
first_pause() {
	rm -f lines
	backoff --status-fd 4 "$@" 4>lines >/dev/null 2>&1 3>&- &
	wait_for 60 grep -qs again lines
	kill $! 2>/dev/null || :
	wait $! || :
	grep -m 1 again lines | jq .pause_ms
}

in_range() { [ "$1" -ge "$2" ] && [ "$1" -le "$3" ]; }

# ask VALUE: prints a command that writes VALUE to $BACKOFF_RETRY_AFTER and fails.
ask() { echo "echo '$1' >\"\$BACKOFF_RETRY_AFTER\"; exit 3"; }

# bats test_tags=quick
@test "--fixed-delay and --min-delay set the pauses" {
	run -1 backoff -n 4 --fixed-delay 7ms --status-fd 4 -- false 4>lines
	[ "$(jq '.pause_ms // empty' lines | xargs)" = '7 7 7' ]
	in_range "$(first_pause --min-delay 1h -- false)" 3600000 7200000
	in_range "$(first_pause --min-delay 60 --delay 61 -- false)" 60000 61000
	in_range "$(first_pause --min-delay 0.1 --cap 0.11 -- false)" 100 110
	run -1 backoff -n 5 --cap 10ms --status-fd 4 -- false 4>lines
	jq -se 'map(.pause_ms // 0) | max <= 10' lines
	for options in '--min-delay 2 --delay 1' '--min-delay 2 --cap 1' '--min-delay x' \
	    '--fixed-delay 1 --cap 1' '--fixed-delay 1 --min-delay 1' '--retry-after x'; do
		# shellcheck disable=SC2086 # several words
		run -64 backoff $options -- true
	done
}

@test "--retry-after: the recipe for curl obeys the header of a real server" {
	needs curl
	printf '%s\n' '429 Retry-After: 1' '503 oops' '200 {"ok":1}' \
	    "503 Retry-After: $(date -u -d '+1 hour' '+%a, %d %b %Y %T GMT')" >script
	"$B/tests/programs/answers" port script asked 3>&- &
	started $!
	wait_for 60 test -s port
	recipe=(sh -c 'curl -fsS -D "$BACKOFF_RETRY_AFTER" "$0"' "http://127.0.0.1:$(<port)/")
	run -0 backoff --delay 0 --retry-after 5m --status-fd 4 -- "${recipe[@]}" 4>lines
	[ "$output" = '{"ok":1}' ]
	[ "$(jq '.pause_ms // empty' lines | xargs)" = '1000 0' ]
	in_range "$(first_pause --delay 0 --retry-after 2h -- "${recipe[@]}")" 3000000 3600000
	[ -z "$(ls -A tmp)" ]
}

# bats test_tags=quick
@test "--retry-after: the requested delay is a minimum, and backoff gives up if it is too long" {
	in_range "$(first_pause --retry-after 2m -- sh -c "$(ask 2m)")" 120000 121000
	[ "$(first_pause --retry-after 2m --fixed-delay 90 -- sh -c "$(ask 60)")" = 90000 ]
	[ "$(first_pause --retry-after 2m --fixed-delay 90 -- sh -c "$(ask soon)")" = 90000 ]
	run -3 backoff --retry-after 2m -- sh -c "$(ask 121)"
	[[ $output == *'attempt 1, and asks for a pause of 121 s, more than --retry-after allows' ]]
	run -3 backoff --retry-after 1d --for 1h -- sh -c "$(ask 2h)"
	[[ $output == *'there is no time for a retry' ]]
	run -3 deadline 1h -- backoff --retry-after 1d -- sh -c "$(ask 2h)"
	[[ $output == *'there is no time for a retry' ]]
	run -3 backoff --retry-after 1d --on 7 -- sh -c "$(ask 2h)"
	run -1 backoff -n 1 -- printenv BACKOFF_RETRY_AFTER
}

@test "--retry-after: a nested backoff passes a delay to the outer backoff only if it gives up" {
	for wrapper in env ''; do
		[ "$(first_pause --delay 0 --retry-after 1h -- \
		    $wrapper backoff --retry-after 1m -- sh -c "$(ask 600)")" = 600000 ]
	done
	echo "[ \$BACKOFF_TRY = 2 ] || { $(ask 0.05); }" >inner
	[ "$(first_pause --delay 0 --retry-after 1h -- \
	    sh -c 'backoff --delay 0 --retry-after 1m -- sh inner; false')" = 0 ]
	[ "$(first_pause --delay 0 --retry-after 1h -- \
	    env backoff --delay 0 -- sh -c "$(ask 600)")" = 600000 ]
	echo precious >other
	BACKOFF_RETRY_AFTER=$PWD/other run -3 backoff --retry-after 1 -- sh -c "$(ask 600)"
	[ "$(<other)" = precious ]
	[ -z "$(ls -A tmp)" ]
}

@test "--retry-after: the delay is ignored with a warning if the file that passes it is unusable" {
	[ "$(TMPDIR=tmp backoff --retry-after 1 -- \
	    sh -c 'cd /; stat -c %a "${BACKOFF_RETRY_AFTER%/*}"')" = 700 ]
	for command in 'yes 600 | head -c 2000000 >$f' 'rm $f; mkfifo $f'; do
		run -1 backoff -n 3 --delay 0 --retry-after 1 -- \
		    sh -c "f=\$BACKOFF_RETRY_AFTER; $command; false"
		[[ ${lines[0]} == 'backoff: Retry-After is ignored: '* ]]
		[[ ${lines[1]} == *'has failed 3 times'* ]]
	done
	TMPDIR=nosuch run -0 backoff --retry-after 1 -- printenv BACKOFF_RETRY_AFTER
	[[ $output == 'backoff: Retry-After is ignored: '*$'\n/dev/null' ]]
}

# bats test_tags=quick
@test "--between runs only between attempts, and does not share their input and output" {
	echo input >file
	run --separate-stderr -13 backoff -n 3 --delay 0 \
	    --between 'cat; echo "$BACKOFF_TRY:$BACKOFF_STATUS"' -- \
	    sh -c 'cat; exit $((10 + BACKOFF_TRY))' <file
	[ "$output" = input ]
	[[ $stderr == $'1:11\n2:12\nbackoff: '* ]]
	backoff --between 'touch ran' -- true
	run -1 backoff --on 7 --between 'touch ran' -- false
	ratelimit check -s limits -N x 1/h
	first_pause --between 'touch ran' -- ratelimit -s limits -N x -w 0 1/h -- true
	[ ! -e ran ]
}

@test "--between: a failure ends the retries with the output and status of the attempt" {
	run -3 backoff --metrics-file m.prom --between 'exit 9' -- sh -c 'echo out; exit 3'
	[[ $output == $'out\nbackoff: attempt 1 '*'--between has failed with exit status 9' ]]
	has_line m.prom 'backoff_given_up_total{reason="between"} 1'
}

@test "--between is stopped when a deadline that encloses backoff expires" {
	run -3 backoff --for 0.2 --delay 0 --between 'sleep 0.3' -- sh -c 'exit 3'
	[[ $output == *'on attempt 1, and there is no time for a retry' ]]
	# shellcheck disable=SC2317 # with_enough_time calls it
	scenario() {
		run deadline "${limit_ms}ms" -- \
		    backoff --delay 0 --between ': >ran; sleep 1000' -- false
	}
	with_enough_time 200 scenario test -e ran
	[ "$status $output" = '124 backoff: the deadline has passed while --between was running' ]
	run -1 backoff -n 2 --delay 0 --between 'echo "${DEADLINE-none}"' -- deadline 1h -- false
	[ "${lines[0]}" = none ]
}

@test "a deadline for each attempt spares a daemon that --between has started" {
	run -124 backoff -n 2 --delay 0 \
	    --between 'setsid sleep 1000 >/dev/null 2>&1 3>&- & echo $! >daemon' -- \
	    deadline 0.1 -- sleep 1000
	run ! gone "$(<daemon)"
	kill "$(<daemon)"
}

@test "--between: a signal to backoff stops the --between command, and no retry follows" {
	for trap in '' 'trap "exit 0" TERM;'; do
		rm -f ran tries
		backoff --delay 0 --between "$trap : >ran; while :; do sleep 0.01; done" -- \
		    sh -c 'echo >>tries; exit 3' 3>&- &
		wait_for 60 test -e ran
		kill $!
		wait $! || echo $? >>statuses
		[ "$(wc -l <tries)" -eq 1 ]
	done
	[ "$(xargs <statuses)" = '143 3' ]
}

@test "a second --between is refused, and a second --on or --on-output adds to the first" {
	run -64 backoff --between true --between true -- touch ran
	[ ! -e ran ]
	run -7 backoff -n 2 --delay 0 --on 7 --on 28 -- sh -c 'echo >>ran; exit 7'
	[ "$(wc -l <ran)" = 2 ]
	for word in aa bb cc; do
		run -1 backoff -n 2 --delay 0 --on-output '(a)\1' --on-output '(b)\1' -- \
		    sh -c "echo $word | tee -a words; false"
	done
	[ "$(xargs <words)" = 'aa aa bb bb cc' ]
}
