# Reminders, and muting through a server.
bats_require_minimum_version 1.5.0

load lib/server
load lib/vigil

setup() { server_setup; }
teardown() { server_teardown; }

# on HOST ARGUMENT...: runs vigil as that host.
on() { VIGIL_HOST=$1 VIGIL_STORE=$PWD/$1 vigil "${@:2}"; }
send_report() { on "$1" check --no-host --server "$at" --key-file hosts.key; }

fail_on() {
	run -1 on "$1" run "$2" -- false
	send_report "$1"
}

start_server() {
	[ -e hosts.key ] || vigil keygen hosts.key
	VIGIL_STORE=$PWD/mon serve --key-file hosts.key --notify 'cat >>mail' "$@"
}

mailed() { grep -qs "$1" mail; }

@test "check repeats an alert at the interval of the settings file" {
	needs_faketime
	check_at() { later "$1" vigil check --no-host "${@:2}"; }
	export SHOAL_ENV=$PWD/settings
	echo VIGIL_REMIND=4h >settings
	run -1 later +0 vigil run backup -- false
	[[ $(check_at +0) == 'backup on '*' failed: exit 1'* ]]
	[ -z "$(check_at +3h)" ]
	[[ $(check_at +4h) == 'reminder: backup on '*' failed: exit 1'* ]]
	[ -z "$(check_at +7h)" ]
	[ -z "$(check_at +9h --remind 0)" ]
	[ "$(check_at +9h --json | jq -c '[.reminder, .resolved]')" = '[true,false]' ]
	[[ $(check_at +1h) == 'reminder: '* ]] # The clock was set back.
	later +10h vigil run backup -- true
	[[ $(check_at +20h) == 'backup on '*' recovered'* ]]
	[ -z "$(check_at +30h)" ]
}

@test "an invalid VIGIL_REMIND does not stop the alerts" {
	run -1 vigil run backup -- false
	VIGIL_REMIND=often run -0 vigil check --no-host
	[[ $output == *"VIGIL_REMIND is ignored"*'backup on '*' failed'* ]]
}

@test "a server sends reminders" {
	start_server --remind 1s
	fail_on db1 backup
	wait_for 60 mailed '^reminder: backup on db1 failed'
	[[ $(head -n 1 mail) == 'backup on db1 failed'* ]]
}

@test "a host that is muted on the server stays muted after a restart, and other hosts do not" {
	start_server
	send_report db1
	vigil mute -s "$at" --host db1 1h
	stop "$server"
	start_server
	fail_on db1 backup
	fail_on web1 deploy
	wait_for 60 mailed '^deploy on web1 failed'
	run ! mailed db1
	[ "$(vigil ls -s "$at" | grep muted | cut -d ' ' -f 1)" = db1 ]
	vigil mute -s "$at" --host db1 0
	wait_for 60 mailed '^backup on db1 failed'
	run -1 vigil mute -s "$at" --host unknown 1h
}

@test "--all also mutes a host that joins later" {
	start_server
	vigil mute -s "$at" --all 1h
	fail_on db1 passing
	fail_on db1 lasting
	on db1 run passing -- true
	send_report db1
	[ "$(vigil ls -s "$at" | grep -c muted)" -eq 2 ]
	vigil mute -s "$at" --all 0
	wait_for 60 mailed '^lasting on db1 failed'
	run ! mailed passing
}

@test "a server learns of a mute that a host has set for itself" {
	start_server
	send_report db1
	on db1 mute --host db1 1h
	fail_on db1 backup
	fail_on web1 deploy
	wait_for 60 mailed '^deploy on web1 failed'
	run ! mailed db1
}

@test "muting or forgetting through a server needs the right to write" {
	for right in read write; do
		(umask 077 && printf %s "$right-secret" >"$right")
		echo "$right $(b2sum -l 256 <"$right" | cut -d ' ' -f 1) $right"
	done >tokens
	start_server --token-file tokens
	on db1 run backup -- true
	on web1 run backup -- true
	send_report db1
	send_report web1
	SHOAL_TOKEN_FILE=./read run -77 vigil mute -s "$at" --all 1h
	SHOAL_KEY_FILE=hosts.key run -77 vigil mute -s "$at" --all 1h
	export SHOAL_TOKEN_FILE=write
	run -64 vigil forget -s "$at" backup
	vigil mute -s "$at" "db1:$(id -un):backup" 1h
	vigil forget -s "$at" "web1:$(id -un):backup"
	[ "$(vigil ls -s "$at" --json | jq -r '"\(.host) \(.muted != null)"')" = 'db1 true' ]
}

@test "a new or emptied server learns of the mute of a host" {
	start_server
	on db1 mute --host db1 1h
	fail_on db1 backup
	stop "$server"
	mv mon mon.old
	start_server
	send_report db1
	fail_on web1 deploy
	wait_for 60 mailed '^deploy on web1 failed'
	run ! mailed db1
	[ "$(vigil ls -s "$at" | grep muted | cut -d ' ' -f 1)" = db1 ]
}
