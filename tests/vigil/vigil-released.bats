# Tests stores that earlier releases wrote: the current programs know their jobs, and report each
# problem once across the upgrade. tests/released/write-stores describes their content.
# shellcheck disable=SC2030,SC2031 # bats runs each test in a subshell
bats_require_minimum_version 1.5.0

load lib/vigil
load lib/server
load lib/samples
load ../lib/released_stores

setup() {
	server_setup
	export VIGIL_HOST=db1
}

use_host_store() {
	export VIGIL_STORE=$PWD/vigil
	adopt_root_runs vigil
}

job_is() { [ "$(vigil ls --json | jq -r "select(.job == \"$1\") | $2")" = "$3" ]; }
reported() {
	check | sed -n 's/ on HOST \(failed\|recovered\|is [a-z]*\).*/ \1/p' | sort | paste -sd ,
}

knows_all_jobs() {
	use_host_store
	vigil check --no-host >/dev/null
	# For an ordinary user, "import" appears twice: as root's job, and with the moved run.
	[ "$(vigil ls --json | jq -r 'select(.job != "import" or .user == "root").job' |
	    sort | xargs)" = 'archive backup certs copy import ledger noisy report sync upload' ]
	# The job is also late if this machine was up when it was due, so its state can differ.
	job_is certs '"\(.host) \(.user) \(.every) \(.status) \(.failed)"' 'db1 root 24h 3 1'
	evlog -s vigil/events verify --deep
}

@test "a host's store from a release opens at any later date" { each_release knows_all_jobs vigil; }

reports_only_new_problems() {
	use_host_store
	clock_after 60
	check >first
	grep -x '    disk quota exceeded' first
	[ "$(grep -v '^ ' first | cut -d : -f 1 | sort | paste -sd ,)" = \
	    'copy on HOST failed,upload on HOST failed' ]
	[ -z "$(check)" ]
	job_is sync .state ok
	job_is report .status 75
	job_is noisy '"\(.state) \(has("muted"))"' 'FAILED true'
	[ "$(last backup .output)" = "done" ]
	[ "$(id -u)" -eq 0 ] || return 0
	vigil run certs 24h -- true
	[ "$(reported)" = 'certs recovered' ]
	vigil mute noisy 0
	[ "$(reported)" = 'noisy failed' ]
}

@test "an upgraded host reports uncollected runs, and does not repeat an alert" {
	needs_faketime
	each_release reports_only_new_problems vigil
}

knows_old_jobs() {
	use_host_store
	clock_after 60
	check >first
	job_is archive '"\(.state) \(.every) \(.status)"' 'ok 365d 0'
	job_is ledger '"\(.state) \(.every) \(.status)"' 'FAILED 365d 4'
	exits_with 1 grep -E 'archive|ledger' first
	clock_after $((210 * 86400))
	check >later
	clock_after $((250 * 86400))
	check >>later
	[ "$(grep -c '^archive on HOST' later)" -eq 1 ]
}

@test "a job whose runs have passed retention is still known, and is reported when it stops" {
	needs_faketime
	each_release knows_old_jobs vigil
}

server_goes_on() {
	trap server_teardown EXIT
	clock_after 60
	serve -s vigil-server --notify 'sh notify'
	json '.list[] | "\(.host):\(.job) \(.state)"' | sort >states
	diff states - <<-END
	ping:dump FAILED
	ping:feed ok
	ping:index running
	ping:mirror FAILED
	ping:noisy FAILED
	web1:backup ok
	web1:certs FAILED
	END
	[ "$(json '"\(.job.every) \(.job.grace_ms) \(.last.output)"' \
	    '/v1/job?host=ping&user=ping&job=feed')" = '24h 10800000 7 items' ]
	wait_for 60 grep -qs mirror notified

	VIGIL_HOST=web1 vigil check -s vigil-web1 --no-host --server "$at"
	[ "$(json '.job.history | length' '/v1/job?host=web1&user=root&job=certs')" = 1 ]
	curl -fsS "$at/ping/key/index?rid=0b3dff70-2a5b-4d0f-9d4c-6a4e6d5b8a11"
	[ "$(json '.job.state' '/v1/job?host=ping&user=ping&job=index')" = ok ]
	curl -fsS "$at/ping/key/dump"
	wait_for 60 grep -q 'dump.* recovered' notified
	[ "$(grep -oE '^(certs|dump|mirror|noisy) on [a-z0-9]+ [a-z]+' notified | paste -sd ,)" = \
	    'mirror on ping failed,dump on ping recovered' ]
}

@test "an upgraded server keeps its jobs and pings, and sends only the pending notification" {
	needs_faketime
	each_release server_goes_on vigil-server
}

accepts_registered_uuid() {
	trap server_teardown EXIT
	serve -s vigil-server
	curl -fsS "$at/ping/$(<feed.uuid)" -d '8 items'
	[ "$(json .last.output '/v1/job?host=ping&user=ping&job=feed')" = '8 items' ]
}

@test "an upgraded server accepts pings for the UUIDs that were registered" {
	each_release accepts_registered_uuid feed.uuid
}

shows_stored_overview() {
	trap server_teardown EXIT
	serve -s overview/server
	[ "$(json '.parts[] | select(.part.kind == "queues") | "\(.host) \(.part.rows[0].name)"' \
	    /v1/system)" = 'db1 square' ]
}

@test "an upgraded server shows the overviews that its hosts have sent" {
	each_release shows_stored_overview overview
}

keeps_problem_mute() {
	clock_after 60
	[ "$(vigil ls -s problem-mute/host --json | jq -r '.problems[]? | select(.muted).id')" = \
	    breaker/open/pay ]
}

@test "a problem that was muted with a release stays muted" {
	needs_faketime
	each_release keeps_problem_mute problem-mute
}
