# The routes that the page of vigil serve uses, and the graph of vigil show.
bats_require_minimum_version 1.5.0

load lib/server

setup() { server_setup; }
teardown() { server_teardown; }

status_of() { curl -s -m 60 -o body -w '%{http_code}' "${@:2}" "$at$1"; }
mute() { [ "$(status_of "/v1/mute?$1" -X POST)" = 200 ]; }

# doctor HOST BEGIN SCOPE: reports a run that has found a problem in the store with this scope.
doctor() {
	{
		word "$1"
		ended "$1" doctor "$2" 1 1 |
		    with "{problems: [{id: \"raftd/no-leader\", text: \"down\", scope: \"$3\"}]}"
	} | report
}

problems() {
	json '[.problems[] | (.hosts | join("+")) + (if .muted then "(muted)" else "" end)] |
	    join(" ")' "/v1/problems${1-}"
}

@test "/v1/problems lists a problem once if several hosts report it for a shared store" {
	serve --silence 24h
	doctor a -100 one
	doctor b -9000 one
	doctor c -3000 two
	doctor d -2000 ''
	doctor e -1000 ''
	[ "$(problems)" = 'e d c a+b' ]
	[ "$(json .since /v1/problems)" = "$(json '.problems[0].since' '/v1/problems?host=b')" ]
	[ "$(problems '?max=1') $(json .count '/v1/problems?max=1')" = 'e 4' ]
	mute 'host=a&for=1h'
	mute 'host=e&user=root&job=doctor&for=1h'
	[ "$(problems)" = 'd c a+b e(muted)' ]
	[ "$(problems '?host=a')" = 'a(muted)' ]
	mute 'host=b&for=1h'
	[ "$(problems)" = 'd c e(muted) a+b(muted)' ]
	[ "$(json '"\(.muted_count) \(.mutes.hosts | keys | add)"' /v1/problems)" = '2 ab' ]
	mute 'host=e&user=root&job=doctor&for=0s'
	[ "$(problems)" = 'e d c a+b(muted)' ]
	[ "$(status_of '/v1/problems?host=f') $(status_of '/v1/problems?max=x')" = '404 400' ]
}

@test "/v1/problems lists at most ten hosts for a problem, and gives their total number" {
	serve --silence 24h
	for host in h{10..21}; do doctor "$host" -60 one; done
	[ "$(json '.problems[] | "\(.hosts | length) \(.host_count)"' /v1/problems)" = '10 12' ]
}

@test "the API returns a job's weekly history, its incidents and the output of each stored run" {
	local key='host=a&user=root&job=sync' id
	serve --silence 24h
	{
		word a
		ended a sync $((-8 * 86400)) 9 0 old
		ended a sync -14400 2 0 first
		ended a sync -7200 3 23 '\u001b[1msecond'
		ended a sync -60 4 0 third
		ended a other -60 1 0
	} | report
	{ word ab && ended ab sync -60 1 0; } | report
	[ "$(json '[.list[] | .job, .recent] | join(" ")' '/v1/jobs?host=a&skip=1')" = 'sync ooxo' ]
	[ "$(json '[.week[] | [.high, .failed]] | tojson' "/v1/job?$key")" = \
	    '[[2,null],[3,true],[4,null]]' ]
	[ "$(json '.incidents[] | "\(.kind) \(.resolved > .since)"' "/v1/job?$key")" = \
	    'failed true' ]
	[ "$(json '[.runs[].result, .more_runs] | tojson' "/v1/job?$key&runs=2")" = \
	    '["good","failed",true]' ]
	[ "$(json .more_runs "/v1/job?$key&runs=4")" = null ]
	id=$(json '.runs[1].id' "/v1/job?$key")
	[ "$(json '"\(.run.status) \(.text.run.lines)"' "/v1/run?$key&run=$id")" = '23 second' ]
	for id in unknown '' 'a%20b'; do [ "$(status_of "/v1/run?$key&run=$id")" = 404 ]; done
	[ "$(status_of "/v1/job?$key&runs=501")" = 400 ]
}

@test "show prints the value, the bounds and a graph that suits the locale and the terminal" {
	vigil run queue 1m --min 10 --max 100 -- echo 150 || :
	LC_ALL=C vigil show queue >shown
	grep -x 'value    150, at least 10, at most 100' shown
	grep -x 'week     150 to 150, 3h per column' shown
	grep -E '^    100 \|-{54,55}#-?$' shown
	grep -E '^      0 \+-{54,55}x-?$' shown
	[ "$(tail -n 1 shown)" = 150 ]
	LC_ALL=C run -1 grep '[^ -~]' shown
	LC_ALL=C.UTF-8 vigil show queue | grep '^    100 │╌.*█'
	script -qec 'stty cols 40; vigil show queue' /dev/null </dev/null | grep '6h per column'

	vigil run queue 1m --max 100 -- echo unknown || :
	vigil show queue | grep -x 'value    missing, at most 100'
	vigil run backup 24h --max-time 2h -- true
	LC_ALL=C vigil show backup >shown
	grep -E '^     2h \|-{56}$' shown
	run -1 grep '^value' shown
}

@test "/v1/jobs lists a shared job once, and finds it by each of its hosts" {
	local host rows='[.jobs, .found, (.list[] | "\(.job)@\(.host)+\(.merged)")] | join(" ")'
	serve --silence 24h
	for host in h1 h2 h3; do
		{
			word $host
			ended $host nightly "-6${host#h}" 1 1 | with '{share: "shared"}' |
			    if [ $host = h2 ]; then cat; else with '{skipped: "slot-failed"}'; fi
		} | report | jq -e '.refused == 0'
	done
	for query in '' merge host=h1 find=h3 find=night+fail; do
		[ "$(json "$rows" "/v1/jobs?$query")" = '1 1 nightly@h2+2' ]
	done
	[ "$(json .found '/v1/jobs?find=night+late')" = 0 ]
	[ "$(json .count '/v1/problems?host=h1')" = 1 ]
}
