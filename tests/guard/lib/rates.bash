# Tests of ratelimit that run with a directory and with each server: load lib/rates
# shellcheck disable=SC2154 # bats sets $output

# waits_minutes N COMMAND...: asserts that the command is refused with status 75, and reports a wait
# of nearly N minutes.
waits_minutes() {
	run -75 "${@:2}"
	[[ $output =~ in\ ([0-9]+) ]]
	((BASH_REMATCH[1] <= $1 * 60 && BASH_REMATCH[1] > $1 * 45))
}

each_caller_applies_its_rate() {
	ratelimit check -N api 1/h
	waits_minutes 30 ratelimit check -N api 2/h
	waits_minutes 120 ratelimit check -N api --burst 5 1/2h
	ratelimit check -N api --early 1h 2/h
	[[ $(ratelimit status api) == *' 3'???.?' s '*'per 1800.0 s'* ]]
	[ "$(ratelimit status --json | wc -l)" -eq 1 ]
	waits_minutes 90 ratelimit check -N api 1/h
	ratelimit check -N api --early 2h 1/h
	[[ $(ratelimit status api) == *'per 3600.0 s'* ]]
	# A burst at a slow rate does not hold up a faster rate.
	for _ in 1 2 3; do ratelimit check -N burst --burst 3 1/d; done
	ratelimit -N burst -w 1m 100/s -- true
	waits_minutes 60 ratelimit check -N burst 1/h
	ratelimit reset burst
	run -1 ratelimit reset burst
}

# is_waiting_for_turn PID: succeeds if ratelimit sleeps and has no connection to its store.
is_waiting_for_turn() {
	local files
	files=$(readlink "/proc/$1/fd/"*)
	[[ $files == *signalfd* && $files != *socket:* && $(<"/proc/$1/stat") == *') S '* ]]
}

cancelled_waiters_use_no_turn() {
	local signal
	ratelimit -N api 1/h -- true
	for signal in TERM KILL; do
		ratelimit -N api 1/h -- touch ran </dev/null >log 2>&1 3>&- &
		wait_for 60 is_waiting_for_turn $!
		kill -$signal $!
		wait $! || true
	done
	waits_minutes 60 ratelimit check -N api 1/h
	[ ! -e ran ]
}

names_may_contain_slashes() {
	ratelimit check -N shop/api 1/h
	exits_with 75 ratelimit check -N shop/api 1/h
	ratelimit check -N shop 1/h
	[ "$(ratelimit status --json | jq -r .name | sort | paste -sd ' ')" = 'shop shop/api' ]
	[ "$(ratelimit status shop/api --json | jq -r .state)" = full ]
	ratelimit reset shop/api
	ratelimit check -N shop/api 1/h
	exits_with 75 ratelimit check -N shop 1/h
}
