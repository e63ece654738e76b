# Viewing and removing jobs and hosts, in a directory and on a server, and the URLs of servers.
bats_require_minimum_version 1.5.0

load lib/server
load lib/host

setup() {
	server_setup
	export VIGIL_HOST=db1
}
teardown() {
	host_teardown
	server_teardown
}

# fail_twice_and_recover [PREFIX...]: records two failures and a success of the job "backup", and a
# success of the job "other".  PREFIX is put before each vigil command.
fail_twice_and_recover() {
	run -2 "$@" vigil run backup 24h -- sh -c 'echo first; exit 2'
	run -3 "$@" vigil run backup 24h -- sh -c 'echo second; exit 3'
	"$@" vigil run backup 24h -- echo fine
	"$@" vigil run other -- true
}

@test "show and log print the same for a server as for a directory" {
	local words
	serve
	fail_twice_and_recover
	[ "$(vigil show --failed backup | tail -n 1)" = second ]
	vigil check --no-host --server "$at"
	for words in 'show backup' 'show db1:'"$(id -un)"':backup --json' 'show --failed backup' \
	    log 'log -n 2 backup' 'log --json'; do
		# shellcheck disable=SC2086 # several words
		diff <(vigil $words || echo failed) <(vigil $words -s "$at")
	done
	vigil show --failed backup | grep '^failure .* exit 3  FAILED$'
	vigil show --failed --json -s "$at" backup | jq -e '.output == "second\n"'
	run -1 vigil show --failed other
	run -1 vigil show --failed -s "$at" other
	run -1 vigil log -s "$at" missing
}

@test "a user can see their job's last failure after root's check has collected the runs" {
	host_setup
	as root vigil setup
	fail_twice_and_recover as ann
	as root vigil check --no-host
	[ "$(as ann vigil show --failed backup | tail -n 1)" = second ]
	[ "$(as ann vigil show backup | tail -n 1)" = fine ]
	run -77 as ann vigil forget --host db1
	echo '{"order":"forget","host":"db1","at":"2026-01-01T00:00:00Z"}' |
	    as ann tee /var/lib/shoal/vigil/runs/61001/host
	[[ $(jobs_of root) == *ann:backup:* ]]
	as root vigil check --no-host
	[[ $(jobs_of root) == *ann:backup:* ]]
	# The user's own check takes the job over, and must not count the old failure again.
	as ann vigil check --no-host
	[ "$(as ann vigil log backup | grep -c FAILED)" = 0 ]
	[ "$(as ann vigil show --json backup | jq .failed)" = 0 ]
}

@test "forget --host removes an earlier host name from a directory" {
	VIGIL_HOST=old vigil run backup 24h -- true
	VIGIL_HOST=old vigil check --no-host
	vigil run backup 24h -- true
	run -1 vigil forget --host db1
	run -64 vigil forget --host old backup
	vigil forget --host old
	[ "$(vigil ls --json | jq -r .host)" = db1 ]
	[ -z "$(vigil check --no-host)" ]
	rm store/table
	run -1 vigil forget --host old
}

has_gone_host() { [ "$(json '.gone | length')" = 1 ]; }

@test "forget --host removes a silent host without jobs from the server" {
	serve --silence 1s
	word old | report
	wait_for 60 has_gone_host
	run -0 vigil ls -s "$at"
	[[ $output == *"host 'old' is gone"* ]]
	vigil forget -s "$at" --host old
	[ "$(json .count /v1/problems)" = 0 ]
	run -1 vigil forget -s "$at" --host old
}

@test "check sends reports only to the path in the server's URL" {
	serve
	vigil ping backup
	vigil check --no-host --server "$at/other"
	[ "$(json .jobs)" = 0 ]
}

@test "run -s URL records on a host with vigil check, and start needs such a host" {
	serve
	export STATE_DIRECTORY=$PWD/state
	unset VIGIL_STORE
	run ! vigil start -s "$at" backup
	[[ $output == *"use 'vigil join'"* ]]
	vigil check --no-host
	run -0 vigil run -s "$at" backup -- true
	[ -z "$output" ]
	[ "$(vigil ls --json | jq -r .job)" = backup ]
}

status_of() { curl -s -o /dev/null -w '%{http_code}' "$@"; }

@test "with --advertise URL, the server refuses browser requests from other origins" {
	local url
	for url in redis://mon https://a,b/ https://me@mon/ 'https://mon/?a' 'https://mon/#a'; do
		run -64 vigil serve --check --advertise "$url"
	done
	serve --advertise https://mon.test:443/vigil
	[ "$(json .url)" = https://mon.test:443/vigil/ ]
	for url in http://mon.test https://mon.test:444 https://mon.test.other null; do
		[ "$(status_of -X POST -H "Origin: $url" "$at/v1/mute?all&for=1h")" = 403 ]
	done
	[ "$(status_of -X POST -H 'Origin: https://mon.test' "$at/v1/mute?all&for=1h")" = 200 ]
	[ "$(status_of -H 'Accept-Language: en' -H 'Host: mon.test' "$at/v1/jobs")" = 200 ]
	[ "$(status_of -H 'Accept-Language: en' -H 'Host: other.test' "$at/v1/jobs")" = 403 ]
}
