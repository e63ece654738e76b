# A server that is new, emptied or restored learns the jobs from its hosts.
bats_require_minimum_version 1.5.0

load lib/vigil
load lib/server

setup() {
	server_setup
	export VIGIL_HOST=db1
	vigil keygen hosts.key
	touch mail
}
teardown() { server_teardown; }

serve_from() { VIGIL_STORE=$PWD/$1 serve --key-file hosts.key --notify 'cat >>mail'; }
check() { vigil check --no-host --server "$at" --key-file hosts.key; }
states() { json '[.list[] | "\(.job) \(.state)"] | sort | join(", ")'; }
mail_has() { wait_for 60 grep -q "$1" mail; }

@test "a new server learns all jobs at the first check, and reports only what is still wrong" {
	serve_from old
	vigil run monthly 30d -- true
	run ! vigil run recovered 24h -- false
	vigil run recovered 24h -- true
	run ! vigil run backup 24h -- sh -c 'echo no space; exit 3'
	vigil start long 24h
	vigil mute monthly 2h
	check
	mail_has '^backup on db1 failed'
	stop "$server"
	: >mail
	serve_from new
	run -0 check
	[ -z "$output" ]
	[ "$(states)" = 'backup FAILED, long running, monthly ok, recovered ok' ]
	[ "$(json '.list[] | select(.muted) | .job')" = monthly ]
	mail_has '^    no space'
	vigil end long
	vigil run backup 24h -- true
	check
	mail_has '^backup on db1 recovered'
	[ "$(grep -c '^[a-z]* on db1' mail)" -eq 2 ]
	[ "$(states)" = 'backup ok, long ok, monthly ok, recovered ok' ]
	[ "$(evlog read --all -s new/server/events | grep -c '"type":"JobState"')" -eq 4 ]
}

@test "a new server learns of a job even if all its runs have expired on the host" {
	vigil run rare 1 --grace 0 -- true
	vigil check --no-host
	evlog rm -s store/events "db1:$(id -un):rare"
	serve_from new
	is_late() { check && [ "$(states)" = 'rare LATE' ]; }
	wait_for 60 is_late
	mail_has '^rare on db1 is late'
}

@test "a server restored from an old backup gets the current job states from the hosts" {
	serve_from mon
	vigil run removed 24h -- true
	run ! vigil run backup 24h -- false
	check
	mail_has '^backup on db1 failed'
	stop "$server"
	cp -a mon copy
	serve_from mon
	vigil forget removed
	vigil run backup 24h -- true
	vigil run added 24h -- true
	check
	stop "$server"
	: >mail
	serve_from copy
	for i in {1..20}; do VIGIL_STORE=$PWD/db2 VIGIL_HOST=db2 vigil run other -- echo "$i"; done
	VIGIL_STORE=$PWD/db2 VIGIL_HOST=db2 check
	check
	[ "$(states)" = 'added ok, backup ok, other ok' ]
	mail_has '^backup on db1 recovered'
	[ "$(wc -l <mail)" -eq 1 ]
}

@test "a job that was removed on the server stays removed when its host sends its state" {
	serve_from mon
	vigil run old 24h -- true
	check
	curl -fsS -X POST "$at/v1/forget?host=db1&user=$(id -un)&job=old"
	rm store/table
	vigil run new 24h -- true
	check
	[ "$(states)" = 'new ok' ]
}

@test "the server alerts once if two machines report under the same host name" {
	serve_from mon
	for _ in 1 2 3; do
		VIGIL_STORE=$PWD/a check
		VIGIL_STORE=$PWD/b check
	done
	mail_has '^db1: name: several machines use this name'
	curl -fsS "$at/metrics" | grep -x 'vigil_host_alert{host="db1",note="name"} 1'
	[ "$(wc -l <mail)" -eq 1 ]
}

@test "a report cannot remove a host" {
	serve_from mon
	run ! vigil run backup 24h -- false
	check
	{
		word db1
		printf '{"type":"JobForgotten","id":"f1","data":'
		printf '{"host":"db1","order":"forget","at":"%s"}}\n' "$(stamp 1)"
	} | report >reply
	[ "$(jq .refused reply)" -eq 1 ]
	[ "$(states)" = 'backup FAILED' ]
}

@test "a host reports once that its server is unreachable, and once that it is back" {
	needs_faketime
	check_at() { later "$1" vigil check --no-host --server "$at" --key-file hosts.key; }
	serve_from mon
	check_at +0
	stop "$server"
	[ -z "$(check_at +59m)" ]
	[[ $(check_at +61m) == "the server $at has accepted no reports for an hour"* ]]
	[ -z "$(check_at +62m)" ]
	run ! later +62m vigil run certs 24h -- false
	later +62m vigil run certs 24h -- true
	[[ $(check_at +62m) == 'certs on db1 failed at '*'recovered'* ]]
	run ! later +62m vigil run backup 24h -- false
	serve_from mon
	[[ $(check_at +63m) == "the server $at accepts reports again"* ]]
	[ -z "$(check_at +64m)" ]
	mail_has '^backup on db1 failed'
	run ! grep certs mail
}

@test "a removed host that reports again returns with its jobs" {
	serve_from mon
	run ! vigil run backup 24h -- false
	check
	[ "$(states)" = 'backup FAILED' ]
	vigil forget -s "$at" --host db1
	[ "$(json '.list | length')" -eq 0 ]
	check
	[ "$(states)" = 'backup FAILED' ]
}

@test "a host that was removed and reports again does not bring back a mute that was lifted" {
	serve_from mon
	vigil run backup 24h -- true
	vigil mute backup 2h
	vigil mute --all 2h
	check
	[ "$(json '.list[0] | has("muted")')" = true ]
	vigil mute -s "$at" backup 0
	vigil mute -s "$at" --host db1 0
	vigil forget -s "$at" --host db1
	check
	[ "$(states) $(json '.list[0] | has("muted")')" = 'backup ok false' ]
}
