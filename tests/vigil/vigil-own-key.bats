# On a fleet's host, whose settings name the cluster key, the verbs find the key for vigil's server.
bats_require_minimum_version 1.5.0

load lib/host
load lib/server

setup() {
	host_setup
	server_setup
	mkdir -m 755 etc/shoal
	vigil keygen etc/shoal/key
	vigil keygen etc/shoal/vigil.key
	echo SHOAL_KEY_FILE=/etc/shoal/key >etc/shoal/env
	chmod 644 etc/shoal/env
}
teardown() {
	server_teardown
	host_teardown
}

@test "on the server's host, root reads and mutes without naming a key, unlike other users" {
	serve --key-file etc/shoal/vigil.key
	{ word web1 && ended web1 backup -60 1 0; } | report
	as root vigil ls -s "$at" | grep backup
	as root vigil show -s "$at" backup
	as root vigil mute -s "$at" --host web1 1h
	exits_with 77 as ann vigil ls -s "$at"
	exits_with 77 as ann vigil mute -s "$at" --host web1 1h
	exits_with 78 as root env SHOAL_KEY_FILE=/etc/shoal/key vigil ls -s "$at"
	mv etc/shoal/vigil.key etc/shoal/vigil-hosts.key
	as root vigil forget -s "$at" --host web1
	[ "$(json .jobs)" = 0 ]
}
