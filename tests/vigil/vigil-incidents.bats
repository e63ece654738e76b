# Flapping and mutes must hide neither a new failure nor a resolution.
bats_require_minimum_version 1.5.0
load lib/server

setup() {
	server_setup
	needs faketime
	[ -z "${SHOAL_SAN-}" ] || skip 'by design: sanitizers want to be loaded first'
	export VIGIL_STORE=$PWD/store TZ=UTC
}
teardown() { server_teardown; }

# run_at TIME STATUS [EVERY]: records a run, and prints the messages of the next check.
run_at() {
	faketime -f "@$1:00" vigil run backup "${@:3}" -- test "$2" = 0 || true
	faketime -f "@$1:30" vigil check --no-host
}

@test "a nightly job reports each new failure, with or without a schedule" {
	local day every
	for every in 1d '0 2 * * *' ''; do
		rm -rf store
		for day in 1 2 3 4 5 6 7; do
			run_at "2027-02-0$day 02:00" $((day % 2)) ${every:+"$every"}
		done >messages
		[ "$(grep -c ' failed: ' messages)" = 4 ]
	done
}

@test "a frequent job that pauses at night is still reported as flapping" {
	local i
	for i in 1 2 3 4 5; do
		run_at "2027-02-01 10:${i}0" $((i % 2)) '*/10 9-17 * * *'
	done >messages
	grep 'is flapping' messages
}

@test "a job that recovers while it is muted gets a single resolution after the mute" {
	local command
	run -1 vigil run backup 1d -- false
	vigil check --no-host
	vigil mute backup 2h
	for command in true false true; do
		run vigil run backup -- "$command"
		[ -z "$(vigil check --no-host)" ]
	done
	vigil mute backup 0
	[[ $(vigil check --no-host) == *'recovered'* ]]
	rm store/table
	[ -z "$(vigil check --no-host)" ]
}
