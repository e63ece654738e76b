# vigil mute --problem, on a host and on a server.
bats_require_minimum_version 1.5.0

load lib/server

setup() {
	server_setup
	export STATE_DIRECTORY=$PWD/state BREAKER_STORE=$PWD/breakers VIGIL_HOST=db1
	for name in pay mail; do
		breaker -N "$name" -- true
		breaker trip "$name"
	done
}
teardown() { server_teardown; }

# check [OPTION]...: runs doctor and the check, and prints the ids of the breakers in its alerts.
check() {
	vigil run doctor 5m -- shoal doctor >/dev/null || :
	vigil check --no-host "$@" | sed -E 's/.*(resolved).* breaker ([a-z]+) was.*/\2 \1/
	    s/.* breaker ([a-z]+) was.*/\1/' | sort | paste -sd ,
}
muted() { json '[.problems[] | select(.muted_alone) | .hosts[0] + " " + .id][]' /v1/problems; }

@test "a muted problem has no reminders, and alerts again after it has ended and returned" {
	[ "$(check)" = mail,pay ]
	run -1 vigil mute --problem breaker/open/other 1h
	vigil mute --problem breaker/open/pay 1h
	[ "$(vigil ls --json | jq -r '.problems[] | select(.muted).id')" = breaker/open/pay ]
	[ "$(check --remind 1ms)" = mail ]
	vigil mute --problem breaker/open/pay 0
	[ "$(check --remind 1ms)" = mail,pay ]
	vigil mute --problem breaker/open/pay 1h
	breaker reset pay
	[ "$(check)" = 'pay resolved' ]
	breaker trip pay
	[ "$(check)" = pay ]
}

@test "a server mutes a problem only on the host that was named, and learns of a host's own mute" {
	VIGIL_STORE=$PWD/mon serve
	check --server "$at"
	VIGIL_HOST=db2 VIGIL_STORE=$PWD/db2 check --server "$at"
	run -64 vigil mute -s "$at" --problem breaker/open/pay 1h
	[[ $output == *'add --host'* ]]
	run -1 vigil mute -s "$at" --problem breaker/open/other 1h
	vigil mute -s "$at" --problem breaker/open/pay --host db2 1h
	[ "$(muted)" = 'db2 breaker/open/pay' ]
	[ "$(json '.mutes.hosts | length' /v1/problems)" = 0 ]
	vigil mute -s "$at" --problem breaker/open/pay --host db2 0
	vigil mute --problem breaker/open/mail 1h
	check --server "$at"
	[ "$(muted)" = 'db1 breaker/open/mail' ]
}

@test "a problem of a host itself can be muted" {
	VIGIL_STORE=$PWD/mon serve
	vigil check --disk 0.0001% --memory 100% --load 10000 --server "$at"
	id=$(json '.problems[0].id' /v1/problems)
	vigil mute --problem "$id" 1h
	vigil check --disk 0.0001% --memory 100% --load 10000 --server "$at"
	[ "$(muted)" = "db1 $id" ]
	vigil mute -s "$at" --problem "$id" 0
	[ -z "$(muted)" ]
}
