# A job that hosts share is one job on the server: in its list, metrics, mutes and alerts.
# shellcheck disable=SC2154 # serve sets $at
bats_require_minimum_version 1.5.0

load lib/server
load lib/shared_job

setup() {
	server_setup
	shared_job_setup
	touch mail
	serve_hosts --notify 'cat >>mail'
}
teardown() { server_teardown; }

jobs_of_server() { vigil ls -s "$at" --json | jq -r '"\(.host) \(.state)"' | sort | paste -sd ,; }
mail_has() { wait_for 60 grep -q "$1" mail; }
alert_count() { grep -c '^payroll on' mail; }

@test "the shell and the metrics show one job with the runs of all hosts" {
	slot db1 true
	slot web1 sh -c 'echo first >&2; false'
	mail_has '^payroll on web1 failed'
	slot web2 sh -c 'echo second >&2; false'
	[ "$(jobs_of_server)" = 'web2 FAILED' ]
	vigil show -s "$at" "db1:$(id -un):payroll" | grep second
	curl -sS "$at/metrics" | grep '^job_\(alert\|last_exit_code\)' >metrics
	[ "$(wc -l <metrics) $(grep -c 'host="web1"' metrics)" = '2 2' ]
	stop "$server"
	serve_hosts --notify 'cat >>mail'
	slot db1 true
	mail_has '^payroll on web1 recovered.*another host'
	[ "$(alert_count)" = 2 ]
	vigil log -s "$at" --json payroll | jq -r '"\(.host) \(.status)"' >runs
	[ "$(sort runs | paste -sd ,)" = 'db1 0,db1 0,web1 1,web2 1' ]
}

@test "a success of the shared job does not resolve an unrelated job with the same name" {
	slot db1 true
	run -137 on solo1 vigil run payroll 24h -- sh -c 'kill -KILL $$'
	run -1 on solo2 vigil run payroll 24h -- dlock --once=4000d payroll false
	on solo3 vigil run payroll 24h -- dlock --once=4100d payroll true
	check_on solo1 solo2 solo3
	slot web1 true
	check_on solo1 solo2
	[ "$(jobs_of_server)" = 'solo1 FAILED,solo2 FAILED,solo3 ok,web1 ok' ]
}

@test "runs with --shared are one job" {
	run -1 on db1 vigil run payroll 24h --shared -- false
	run -75 on web1 vigil run payroll 24h --shared -- sh -c 'exit 75'
	check_on db1 web1
	[ "$(jobs_of_server)" = 'db1 FAILED' ]
	on web1 vigil run payroll 24h --shared -- true
	check_on web1
	[ "$(jobs_of_server)" = 'web1 ok' ]
}

@test "a mute on one host covers the shared job, and a mute by name covers a new host" {
	slot db1 true
	on web2 vigil mute payroll 2h
	check_on web2
	slot web1 false
	on db1 vigil run etl 24h -- true
	check_on db1
	vigil mute -s "$at" etl 2h
	stop "$server"
	serve_hosts --notify 'cat >>mail'
	run -1 on web1 vigil run etl 24h -- false
	run -1 on web1 vigil run marker 24h -- false
	check_on web1
	mail_has '^marker on web1 failed'
	[ "$(grep -c ' on .* failed' mail)" = 1 ]
	vigil mute -s "$at" etl 0
	mail_has '^etl on web1 failed'
}

@test "a new server learns a shared job, but not a failure that another host has fixed" {
	slot web1 false
	slot db1 true
	stop "$server"
	: >mail
	server_dir=new serve_hosts --notify 'cat >>mail'
	check_on web1 web2 db1
	[ "$(jobs_of_server)" = 'db1 ok' ]
	slot web2 false
	mail_has '^payroll on web2 failed'
	[ "$(alert_count)" = 1 ]
}

@test "vigil forget removes one host from a shared job, and with the server's URL the whole job" {
	slot db1 true
	on db1 vigil forget payroll
	check_on db1
	[ "$(vigil ls -s "$at" --json | jq -c '.hosts | sort')" = '["web1","web2"]' ]
	vigil forget -s "$at" payroll
	check_on db1 web1 web2
	[ -z "$(jobs_of_server)" ]
}

# offline HOST: runs the job with a lock store at which nothing listens.
offline() {
	run -69 on "$1" env DLOCK_STORE="http://127.0.0.1:$(free_port)" vigil run payroll 24h -- \
	    dlock --once=4100d -w 200ms payroll true
}

@test "a host that cannot reach the lock store does not fail a job that another host has run" {
	slot db1 true
	offline web1
	check_on web1
	[ "$(jobs_of_server)" = 'db1 ok' ]
}

@test "with a server that has no receivers, only one host alerts about a shared job" {
	stop "$server"
	server_dir=quiet serve_hosts
	slot db1 true
	for host in db1 web1 web2; do offline $host; done
	[ "$(check_on db1 web1 web2 | grep -o '^payroll on [a-z0-9]* [a-z]*')" = \
	    'payroll on db1 failed' ]
	slot web1 true >alerts
	[[ $(grep '^payroll on' alerts) == 'payroll on db1 recovered '*'another host'* ]]
}
