# A run that did no work is never a success: vigil run, dlock and the guards together.
# shellcheck disable=SC2154 # serve sets $at

load lib/vigil
load lib/server
load ../lib/verdict

setup() {
	server_setup
	use_noon_zone
	export DLOCK_STORE=$PWD/locks BREAKER_STORE=$PWD/breakers
}
teardown() {
	stop_started
	server_teardown
}

once=--once=365d

open_breaker() {
	breaker -N "$1" -- true
	breaker trip "$1"
}

# --- how a skip is passed to vigil run ---

@test "vigil run detects a dlock skip through shells, scripts, timeout and another vigil run" {
	dlock $once job true
	echo "timeout 60 sh -c 'dlock $once job true' >/dev/null 2>&1; echo finished" >script
	verdict_is '0 slot-done' sh script
	verdict_is '0 slot-done' vigil run inner -- sh script
	[ "$(last inner .skipped)" = slot-done ]
	verdict_is '1 -' sh -c 'sh script; exit 1'
	verdict_is '143 -' sh -c 'sh script; kill $$'
	verdict_is '0 -' env -u VIGIL_NOTICE sh script
}

@test "a skip is received from a command that runs as another user" {
	[ "$(id -u)" = 0 ] || skip 'by design: only root can change the user'
	# That user may not reach the build directory, so the program is passed as a descriptor.
	verdict_is '124 refused' sh -c 'exec 4<"$(command -v deadline)"
	    setpriv --reuid 61001 --regid 61001 --clear-groups \
	        bash -c "DEADLINE=1000000000000 exec -a deadline /proc/self/fd/4 1m -- true"'
}

@test "vigil run does not record a run as skipped if dlock's notice has the wrong secret" {
	[ "$(vigil run a -- ls /proc/self/fd)" = "$(ls /proc/self/fd)" ]
	dlock $once job true
	wrong=$(printf %032d 0)
	verdict_is '0 -' sh -c "VIGIL_NOTICE=\${VIGIL_NOTICE%%:*}:$wrong dlock $once job true"
	VIGIL_NOTICE=nonsense dlock $once job true
}

@test "vigil run receives all skip notices, even if there are more than the socket can buffer" {
	dlock $once job true
	verdict_is '0 -' sh -c "seq 40 | xargs -P 8 -I % dlock $once job true; dlock other true"
}

@test "a run that times out after a skip counts as failed" {
	dlock $once job true
	scenario() {
		run -124 vigil run a --timeout "$limit" -- \
		    sh -c "dlock $once job true; : >skipped; sleep 1000"
	}
	with_enough_time 300 scenario test -e skipped
	[ "$(last a '[.timeout, .skipped] | tojson')" = '[true,null]' ]
}

@test "a failure is reported even if a later dlock skips and the script exits with 0" {
	vigil run a 24h -- sh -c 'dlock "$@" || dlock "$@" || :' - $once job sh -c 'exit 3'
	[ "$(state a)" = FAILED ]
	[[ $(check) == 'a on HOST failed'* ]]
}

# Writes `list COUNT [DONE]`, which sends COUNT problems and completes a list of length DONE.
make_list_sender() {
	cat >list <<-'END'
	use Socket;
	my ($name, $secret) = $ENV{VIGIL_NOTICE} =~ /,(\w+):(\w+)$/;
	socket(my $s, AF_UNIX, SOCK_DGRAM, 0) or die;
	connect($s, pack("S", AF_UNIX) . "\0shoal-notice-$name") or die;
	send($s, "$secret problem $_ 6 " . sprintf("a/%04d", $_) . " text", 0)
	    for 0 .. $ARGV[0] - 1;
	send($s, "$secret problems-done $ARGV[1] 0  ", 0) if @ARGV > 1;
	END
}

@test "vigil run records a command's list of problems only if the whole list arrives" {
	needs perl
	make_list_sender
	vigil run a -- deadline 1m -- sh -c 'perl list 5 5; perl list 2 2; perl list 3'
	[ "$(last a '.problems | map(.id) | join(" ")')" = 'a/0000 a/0001' ]
	vigil run a -- perl list 0 0
	[ "$(last a '.problems | tojson')" = '[]' ]
	vigil run a -- perl list 2 3
	[ "$(last a .problems)" = null ]
	vigil run a -- perl list 1000 1000
	[[ $(last a '.problems | "\(length) \(last.id) \(last.text)"') == '100 more '*' 901' ]]
}

# --- alerts ---

@test "a failed job stays failed when dlock --once skips its next run" {
	run -1 vigil run nb 24h -- dlock $once nb false
	[[ $(check) == 'nb on HOST failed'* ]]
	run -1 vigil run nb 24h -- dlock $once nb touch ran
	[ ! -e ran ]
	[ -z "$(check)" ]
	[ "$(state nb)" = FAILED ]
	vigil run nb 24h -- dlock $once --rerun-failed nb touch ran
	[ -e ran ]
	[[ $(check) == 'nb on HOST recovered '* ]]
	[ "$(state nb)" = ok ]
}

# hourly COMMAND...: runs the command as the job "sync" each hour for four hours, and prints the
# alerts.
hourly() {
	local hour
	vigil run sync 1h -- true
	for hour in 1 2 3 4; do
		later "+${hour}h" vigil run sync 1h "$@" 2>/dev/null || :
		later "+${hour}h" vigil check --no-host
	done
}

@test "a job that a breaker always refuses is reported once" {
	needs_faketime
	open_breaker x
	run -0 hourly -- sh -c 'breaker -N x -- true || true'
	[[ ${#lines[@]} = 1 && $output == 'sync on '*' is late'*'breaker is open'* ]]
}

@test "a job that always exits with status 75 is reported once" {
	needs_faketime
	run -0 hourly -- sh -c 'exit 75'
	[[ ${#lines[@]} = 1 && $output == 'sync on '*' is late'*75* ]]
}

@test "with --shared, a run that exits with status 75 is recorded as locked by another host" {
	needs_faketime
	run -0 hourly --shared -- deadline 1m -- sh -c 'exit 75'
	[ -z "$output" ]
	[ "$(last sync .skipped)" = locked-elsewhere ]
	open_breaker x
	run -75 vigil run b --shared -- breaker -N x -- true
	[ "$(last b .skipped)" = breaker-open ]
}

@test "a job with a weekday schedule is next due on Monday after Friday's last run" {
	needs_faketime
	export TZ=UTC
	echo '2026-12-18 17:50:00' >clock # a Friday
	LD_PRELOAD=$(faketime -f +0 printenv LD_PRELOAD) FAKETIME_TIMESTAMP_FILE=$PWD/clock \
	    FAKETIME_NO_CACHE=1 FAKETIME_DONT_FAKE_MONOTONIC=1 vigil run a '*/5 9-17 * * 1-5' -- \
	    sh -c 'echo "2026-12-18 17:56:00" >new; mv new clock'
	[ "$(last a .next)" = 2026-12-21T09:00:00.000000Z ]
}

# --- the recipe of README.md ---

# as HOST COMMAND...: runs the command with the stores and the name of that host.
as() { VIGIL_STORE=$PWD/$1/vigil TALLY_STORE=$PWD/$1/tally ./on "$@"; }

# night 0|1 [OPTION]: all hosts run the crontab line at once, and then their check.  The two nights
# are time zones that are 24 hours apart, and in both it is noon, far from the end of the slot.
night() {
	local host all=() west=$((noon_west + $1 * (noon_west < 0 ? 24 : -24)))
	for host in h1 h2 h3; do
		TZ=XXX$west as $host sh -c "${line/--once=1d/--once=1d ${2-}}" >>output 2>&1 3>&- &
		all+=($!)
	done
	wait "${all[@]}" || :
	check_hosts
}

check_hosts() {
	local host
	for host in h1 h2 h3; do
		as $host vigil check --no-host --server "$at" --key-file hosts.key
	done
}

# Prints the recorded outcome of the last run on each host, sorted.
outcomes() {
	local host
	for host in h1 h2 h3; do
		as $host vigil log -n 1 --json report | jq -r '.skipped // .status'
	done | sort | paste -sd ' '
}

has_failed_jobs() { [ "$(json '[.list[] | select(.state == "FAILED")] | length')" = "$1" ]; }

start_fleet() {
	raftd --dev --listen 127.0.0.1:0 --port-file raftd.port 2>raftd.log 3>&- &
	started $!
	wait_for 60 test -s raftd.port
	unset DLOCK_STORE
	echo "DLOCK_STORE=http://127.0.0.1:$(<raftd.port)" >settings
	export SHOAL_ENV=$PWD/settings
	mkdir h1 h2 h3
	vigil keygen hosts.key
	VIGIL_STORE=$PWD/server serve --key-file hosts.key --notify 'cat >>mail'
}

@test "a job on three hosts runs on only one, with retries and metrics, and alerts once" {
	needs_host_names
	start_fleet
	noon_west=$(($(date -u +%-H) - 12))
	line="vigil run report '0 2 * * *' -- dlock --once=1d report tally time report_seconds --"
	line+=" backoff -n 3 --delay 1ms --cap 5m -- sh report"
	echo 'echo "$BACKOFF_TRY" >>tries; [ "$BACKOFF_TRY" = 2 ] && [ ! -e broken ]' >report

	night 0
	[ "$(paste -sd '' tries) $(outcomes)" = '12 0 slot-done slot-done' ]
	for host in h1 h2 h3; do as $host tally show; done >metrics
	[ "$(grep _count metrics)" = 'report_seconds_count 1' ]

	rm tries
	touch broken
	night 1
	[ "$(paste -sd '' tries) $(outcomes)" = '123 1 slot-failed slot-failed' ]
	wait_for 60 grep -qs 'report on h. failed' mail

	rm tries broken
	night 1
	[ ! -e tries ]
	has_failed_jobs 1

	night 1 --rerun-failed
	[ "$(paste -sd '' tries) $(outcomes)" = '12 0 slot-done slot-done' ]
	has_failed_jobs 0
	[ "$(grep -c '^report on h. failed' mail)" = 1 ]
}
