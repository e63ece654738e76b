# Each example in examples/sagas commits if its steps succeed, and otherwise rolls back completely.

tests=$(dirname "$(realpath "$BATS_TEST_FILENAME")")
load "$tests/lib/sagarun"

setup() {
	sagarun_setup
	sagas=$tests/../../examples/sagas
}
teardown() {
	[ -z "${server-}" ] || stop "$server"
	sagarun_teardown
}

# release VERSION STATUS: creates the archive VERSION.tar, whose probe exits with STATUS.
release() {
	mkdir "$1"
	printf '#!/bin/sh\nexit %s\n' "$2" >"$1/probe"
	chmod +x "$1/probe"
	tar -cf "$1.tar" -C "$1" probe
}

# deploy VERSION [ID]: runs the deploy example on VERSION.tar.  The saga id defaults to VERSION.
deploy() {
	sagarun run "$sagas/deploy.json" -i "${2-$1}" -p site="$PWD/site" -p archive="$1.tar"
}

@test "the deploy example rolls back a release that fails its probe" {
	mkdir site
	release 0 1
	run -1 deploy 0
	[ ! -e site/current ]
	release 1 0
	deploy 1
	release 2 1
	run -1 deploy 2
	[ "$(readlink site/current)" = releases/1 ]
	[ "$(ls site/releases)" = 1 ]
	release 3 0
	deploy 3
	[ "$(readlink site/current)" = releases/3 ]
	deploy 1 again
	[ "$(readlink site/current)" = releases/again ]
	# A failed deployment of the version that is already live must not remove the live release.
	cp 2.tar 1.tar
	run -1 deploy 1 broken
	site/current/probe
}

@test "the order example reserves, pays and ships, or rolls back completely" {
	raftd --dev --listen 127.0.0.1:0 --port-file port 2>raftd.log 3>&- &
	server=$!
	wait_for 60 test -s port
	RAFTD_STORE=http://127.0.0.1:$(<port)
	SHOP=$RAFTD_STORE/v1/kv
	export RAFTD_STORE SHOP
	sagarun run "$sagas/order.json" -i o1 -p order=1 -p card=good
	[ "$(raftctl get payments/1)" = '{"card":"good","key":"o1:charge"}' ]
	[ "$(raftctl ls | paste -sd ' ')" = "parcels/1 payments/1 stock/1" ]
	run -1 sagarun run "$sagas/order.json" -i o2 -p order=2 -p card=stolen
	[ "$(raftctl ls | paste -sd ' ')" = "parcels/1 payments/1 stock/1" ]
}

@test "all example definitions pass sagarun check without warnings" {
	local file
	for file in "$sagas"/*.json; do
		[ -z "$(sagarun check "$file" 2>&1)" ]
	done
}
