# Tests hosts that have joined a server: the reports of vigil check, and the files that join writes.
# shellcheck disable=SC2034 # serve reads $listen
bats_require_minimum_version 1.5.0

load lib/server

setup() {
	server_setup
	vigil keygen hosts.key
}
teardown() { server_teardown; }

# check: runs the check of this host, which reports to the server.
check() { vigil check --no-host --server "$at" --key-file hosts.key; }

# on HOST-STORE COMMAND...: runs the command with another store, to simulate another host.
on() { VIGIL_STORE=$PWD/$1 "${@:2}"; }

# bats test_tags=quick
@test "a host sends each run once, and leaves alerting to the server" {
	VIGIL_STORE=$PWD/mon serve --key-file hosts.key --notify 'cat >>mail'
	run ! vigil run certs 24h -- sh -c 'echo no answer; exit 3'
	vigil run backup 24h -- true
	run -0 check
	[ -z "$output" ]
	[ "$(json '[.list[] | "\(.job) \(.state)"] | join(", ")')" = 'certs FAILED, backup ok' ]
	wait_for 60 grep -q '^    no answer' mail
	vigil run backup 24h -- true
	check
	check
	job="/v1/job?host=$(json '.list[0].host')&job=backup&user=$(id -un)"
	[ "$(json '.job.history | length' "$job")" = 2 ]
	# Alerts that were passed to the server count as sent on the host too.
	run -0 vigil check --no-host
	[ -z "$output" ]
}

@test "a host sends its own alerts if its server has no receivers" {
	VIGIL_STORE=$PWD/mon serve --key-file hosts.key
	run -3 vigil run certs 24h -- sh -c 'exit 3'
	[[ $(check) == 'certs on '*' failed: exit 3'* ]]
	[ "$(json '.list[0].state')" = FAILED ]
	[ -z "$(check)" ]
	vigil run certs 24h -- true
	[[ $(check) == 'certs on '*' recovered'* ]]
}

@test "a host that sends its own alerts obeys the mutes of a server without receivers" {
	VIGIL_STORE=$PWD/mon serve --key-file hosts.key
	for job in lasting passing other; do vigil run $job 24h -- true; done
	check
	for job in lasting passing; do vigil mute -s "$at" $job 1h; done
	for job in lasting passing other; do run -1 vigil run $job 24h -- false; done
	[ "$(check | grep -o '^[a-z]* on')" = 'other on' ]
	vigil run passing 24h -- true
	vigil mute -s "$at" --all 1h
	vigil mute -s "$at" lasting 0
	[ -z "$(check)" ]
	vigil mute -s "$at" --all 0
	vigil mute -s "$at" passing 0
	[ "$(check | grep -o '^[a-z]* on')" = 'lasting on' ]
}

@test "the hosts' key allows adding records, but not remote reading" {
	listen=$(non_loopback_address) # for serve
	token=$(printf secret | b2sum -l 256 | cut -d ' ' -f 1)
	serve --key-file hosts.key
	vigil run backup 24h -- true
	run -0 check
	run -22 curl -sf "$at/v1/jobs"
	run -77 env SHOAL_KEY_FILE=hosts.key vigil ls -s "$at"
	[[ $output == *'only allows adding runs'* ]]
	stop "$server"
	printf 'read %s me\n' "$token" >tokens
	printf secret >token
	chmod 600 token
	serve --key-file hosts.key --token-file tokens
	run -0 check
	run -77 env SHOAL_KEY_FILE=hosts.key vigil ls -s "$at"
	SHOAL_KEY_FILE=hosts.key SHOAL_TOKEN_FILE=token vigil ls -s "$at" | grep -q ' backup .* ok$'
	export SHOAL_KEY_FILE=hosts.key SHOAL_TOKEN_FILE=token VIGIL_STORE=$at
	[ "$(vigil ls --json | jq -r .job)" = backup ]
}

@test "runs are queued while the server is down, and arrive in order" {
	serve --key-file hosts.key --notify true
	on host check
	stop "$server"
	for i in {1..5}; do
		run -$((i % 2)) on host vigil run job 24h -- sh -c "exit $((i % 2))"
		run -0 on host check
		[ -z "$output" ]
	done
	serve --key-file hosts.key
	on host check
	[ "$(json '[.job.history[].end] | join(" ")' \
	    "/v1/job?host=$(json '.list[0].host')&job=job&user=$(id -un)")" = \
	    'failed good failed good failed' ]
}

@test "a host alerts by itself after the server has accepted no reports for an hour" {
	echo hang >script
	"$B/tests/programs/answers" port script asked 3>&- &
	servers+=($!)
	wait_for 60 test -s port
	at=http://127.0.0.1:$(<port)
	run -3 vigil run job 24h -- sh -c 'exit 3'
	run -0 check
	[ -z "$output" ]
	stop "${servers[0]}"
	vigil keygen other.key
	VIGIL_STORE=$PWD/mon serve --key-file other.key
	run -0 check
	[ -z "$output" ]
	# After more than an hour of this, the host reports the outage and its own alerts itself.
	[ -z "${SHOAL_SAN-}" ] || return 0
	needs faketime
	later=$(date -u -d '+2 hours' '+%F %T')
	faketime=$(faketime -f +0 printenv LD_PRELOAD)
	LD_PRELOAD=$faketime FAKETIME_DONT_FAKE_MONOTONIC=1 FAKETIME=$later run -0 check
	[[ $output == *'has accepted no reports for an hour'*'job on '*' failed: exit 3'* ]]
	LD_PRELOAD=$faketime FAKETIME_DONT_FAKE_MONOTONIC=1 FAKETIME=$later run -0 check
	[ -z "$output" ]
}

# bats test_tags=quick
@test "join writes the key and the cron line, and does not overwrite files it did not create" {
	mkdir image
	run -0 --separate-stderr vigil join --root image http://mon:8520 <hosts.key
	[[ $stderr == *'wrote /etc/shoal/vigil.key'*'wrote /etc/cron.d/vigil'* ]]
	cmp hosts.key image/etc/shoal/vigil.key
	[ "$(stat -c %a image/etc/shoal/vigil.key)" = 600 ]
	[ "$(stat -c %a image/var/lib/shoal/vigil/runs)" = 1777 ]
	[ "$(stat -c %a image/var/lib/shoal/vigil)" = 711 ]
	line='check --server http://mon:8520 --key-file /etc/shoal/vigil.key'
	grep -qE "^\* \* \* \* \*  root  test ! -x (/.*/vigil) \|\| \1 $line$" \
	    image/etc/cron.d/vigil
	# join may overwrite its own files with another server and another key.
	vigil keygen other.key
	vigil join --root image http://other:1 <other.key
	cmp other.key image/etc/shoal/vigil.key
	echo '* * * * * root mine' >image/etc/cron.d/vigil
	run -73 vigil join --root image http://mon:8520 <hosts.key
	grep -q mine image/etc/cron.d/vigil
	cmp other.key image/etc/shoal/vigil.key
	rm image/etc/cron.d/vigil
	run -73 vigil join --root image http://mon:8520 <hosts.key
	cmp other.key image/etc/shoal/vigil.key
	run -65 vigil join --root image http://mon:8520 <<<junk
	run -64 vigil join --root image 'http://mon:8520/%x' <hosts.key
	run -64 vigil join --root image redis://mon <hosts.key
}

@test "join contacts the server before it writes anything" {
	[ "$(id -u)" = 0 ] || {
		run -77 vigil join http://127.0.0.1:1 <hosts.key
		return
	}
	[ ! -e /etc/cron.d/vigil ] || skip 'by design: this machine has joined a server'
	run -69 vigil join http://127.0.0.1:1 <hosts.key
	[[ $output == *'nothing was written'* ]]
	[ ! -e /etc/cron.d/vigil ]
}
