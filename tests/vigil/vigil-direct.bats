# vigil run with the URL of a server as its store, as in a CI job whose disk is discarded.
# shellcheck disable=SC2030,SC2031 # bats runs each test in a subshell
bats_require_minimum_version 1.5.0
load lib/server
load lib/ping

setup() {
	server_setup
	mkfifo gate
}
teardown() {
	stop_started
	server_teardown
}

# pod COMMAND...: runs a command on a new host whose disk cannot be written.
pod() { VIGIL_HOST=pod-$RANDOM STATE_DIRECTORY=/proc/none VIGIL_STORE=$at "$@"; }
has_state() { [ "$(state_of "$1")" = "$2" ]; }

# start_run: starts a run of the job nightly that blocks on reading `gate`, and sets $wrapper to the
# pid of vigil run.
start_run() {
	VIGIL_STORE=$at STATE_DIRECTORY=/proc/none vigil run nightly 1d -- cat gate 3>&- &
	wrapper=$!
	started "$wrapper"
	wait_for 60 has_state nightly running
}

# bats test_tags=quick
@test "a failure that one host sends to the server is resolved by a success on another host" {
	serve
	run -3 pod vigil run nightly 1d -- sh -c 'echo no route; exit 3'
	[ "$output" = 'no route' ]
	[ "$(json '[.problems[].kind] | join(" ")' /v1/problems)" = failed ]
	[[ $(vigil show -s "$at" nightly) == *'no route'* ]]
	pod vigil run nightly 1d -- true
	[ "$(json .count /v1/problems)" = 0 ]
	[ "$(vigil log -s "$at" --json nightly | jq -rs 'map(.status) | join(" ")')" = '3 0' ]
	vigil log -s "$at" --json nightly | jq -se 'all(.open)'
	vigil log -s "$at" --output nightly | grep -x "    no route"
	[ "$(job_names)" = nightly ]
}

@test "the server shows a run while it lasts, and a cancelled run as failed" {
	serve
	start_run
	kill -TERM "$wrapper"
	exits_with 143 wait "$wrapper"
	has_state nightly FAILED
}

@test "a job that stops sending runs is reported as late, without an alert about its hosts" {
	serve_with_clock
	pod vigil run nightly 10m --grace 1m -- true
	pod vigil run other 1d -- true
	pass_minutes 30
	wait_for 60 has_state nightly LATE
	[ "$(json '[.problems[].kind] | join(" ")' /v1/problems)" = late ]
}

@test "a run whose machine vanishes is reported as killed, and the next run resolves that" {
	serve_with_clock
	start_run
	kill -KILL "$wrapper"
	pass_minutes 4
	has_state nightly running
	pass_minutes 2
	wait_for 60 has_alert killed
	pod faketime -f +6m vigil run nightly 1d -- true
	has_state nightly ok
}

@test "a killed run whose retry has succeeded is logged, without an alert" {
	serve_with_clock
	start_run
	kill -KILL "$wrapper"
	pod vigil run nightly 1d -- true
	pass_minutes 8
	has_state nightly ok
	[[ $(vigil log -s "$at" nightly) == *'killed, end unknown'* ]]
}

@test "a job that was reported as killed becomes ok if the run's result arrives later" {
	serve_with_clock
	start_run
	pass_minutes 6
	wait_for 60 has_state nightly FAILED
	: >gate
	wait "$wrapper"
	has_state nightly ok
}

@test "a run counts as alive for as long as its client resends the start record" {
	local url='/v1/run?id=0194a5b0-0000-7000-8000-000000000001'
	VIGIL_STORE=$PWD/other vigil run nightly 1d -- true
	head -qn 1 other/runs/*/* >beginning
	serve_with_clock
	for _ in 1 2 3 4; do
		[ "$(call POST "$url" --data-binary @beginning)" = 200 ]
		pass_minutes 4
	done
	has_state nightly running
}

@test "the client resends the start record while the run lasts" {
	needs faketime
	[ -z "${SHOAL_SAN-}" ] || skip 'by design: sanitizers want to be loaded first'
	receiver requests 200
	faketime -f '+0 x100' vigil -s "http://$receiver" run nightly -- cat gate 3>&- &
	started $!
	wait_for 60 awk '/^POST/ { count++ } END { exit count < 3 }' requests
	: >gate
	wait $!
}

@test "a skipped run neither succeeds nor fails" {
	serve
	use_noon_zone
	export DLOCK_STORE=$PWD/locks
	run -1 pod vigil run report 1d -- dlock --once=1d report false
	run -1 pod vigil run report 1d -- dlock --once=1d report true
	[ "$(json '[.problems[].kind] | join(" ")' /v1/problems)" = failed ]
}

@test "without a usable server, the command runs and vigil warns" {
	receiver old 404
	for at in "http://127.0.0.1:$(free_port)" "http://$receiver" 'http://[bad'; do
		run -3 --separate-stderr pod vigil run nightly 1d -- sh -c 'echo ran; exit 3'
		[[ $output == ran && $stderr == vigil:* && ${#stderr_lines[@]} -eq 1 ]]
	done
}

@test "the server records a run sent with a ping token, but not with a read-only token" {
	make_tokens
	serve --token-file tokens
	umask 077
	echo read >token
	SHOAL_TOKEN_FILE=token run -0 pod vigil run nightly 1d -- true
	[[ $output == *'the run is not recorded'* && -z $(job_names) ]]
	echo ping >token
	SHOAL_TOKEN_FILE=token run -0 pod vigil run nightly 1d -- true
	[[ -z $output && $(job_names) == nightly ]]
}

@test "SHOAL_TOKEN is used unless SHOAL_TOKEN_FILE is set" {
	make_tokens
	serve --token-file tokens
	(umask 077 && echo read >token)
	SHOAL_TOKEN=ping SHOAL_TOKEN_FILE=token run -0 pod vigil run nightly 1d -- true
	[[ $output == *'the run is not recorded'* && -z $(job_names) ]]
	SHOAL_TOKEN=$'ping\n' run -0 pod vigil run nightly 1d -- true
	[[ -z $output && $(job_names) == nightly ]]
}

@test "--no-output keeps a secret that the command prints out of alerts and stored files" {
	echo "ping $(hash_of hunter2) ci" >tokens
	serve --token-file tokens --notify 'cat >>alerts'
	SHOAL_TOKEN=hunter2 CI_JOB_URL=https://ci.example.org/jobs/7 \
	    run -3 pod vigil run --no-output nightly 1d -- sh -c 'printenv SHOAL_TOKEN; exit 3'
	[ "$output" = hunter2 ]
	wait_for 60 grep -qs https://ci.example.org/jobs/7 alerts
	run ! grep -r hunter2 .
}

@test "a host with its own vigil check still records its runs on disk" {
	serve
	unset VIGIL_STORE
	export STATE_DIRECTORY=$PWD/host
	vigil check --no-host
	VIGIL_STORE=$at vigil run local 1d -- true
	[[ $(vigil ls) == *local* && -z $(job_names) ]]
}

@test "/v1/run ignores a repeated end and a start after the end, and refuses invalid requests" {
	local url
	VIGIL_STORE=$PWD/other vigil run nightly 1d -- echo 'done'
	cat other/runs/*/* >whole
	serve
	url='/v1/run?id=0194a5b0-0000-7000-8000-000000000001'
	head -n 1 whole >beginning
	for file in whole whole beginning; do
		[ "$(call POST "$url" --data-binary "@$file")" = 200 ]
	done
	has_state nightly ok
	[ "$(vigil log -s "$at" --json nightly | wc -l)" -eq 1 ]
	[ "$(call POST /v1/run?id=1 --data-binary @whole)" = 400 ]
	[ "$(call POST "$url" --data-binary '{"type":"JobForgotten"}')" = 400 ]
	sed 's/"20[0-9][0-9]-/"2001-/g' whole >old
	[ "$(call POST "$url" --data-binary @old)" = 400 ]
}

@test "a manual rerun without a schedule keeps the due time from the client's time zone" {
	local due hour
	serve
	hour=$(TZ=EAST-5:45 date -d '12 hours' +%-H)
	TZ=EAST-5:45 pod vigil run nightly "0 $hour * * *" -- true
	due=$(json '.list[0].due')
	pod vigil run nightly -- true
	[[ $due == 20* && $(json '.list[0].due') == "$due" ]]
}

@test "a vigil run that is killed while the server is down causes an alert after the restart" {
	serve_with_clock
	start_run
	curl -sf -m 60 "$at/ping/key/other/start"
	kill -KILL "$server" "$wrapper"
	wait_for 60 gone "$server"
	serve_with_clock
	pass_minutes 8
	wait_for 60 has_alert killed
	grep -q 'may have ended normally' hook.requests
	has_state other running
}
