# Tests that vigil serve records the reports of hosts and delivers each alert; see vigil-serve(8).
# shellcheck disable=SC2030,SC2031 # bats runs each test in a subshell
bats_require_minimum_version 1.5.0

load ../lib/examples
load ../lib/faults
load lib/server

setup() { server_setup; }
teardown() { server_teardown; }

# ping PATH [CURL-ARGUMENT...]: prints the HTTP status, and leaves the reply in the file body.
ping() { curl -s -m 60 -o body -w '%{http_code}' "${@:2}" "$at/ping/$1"; }

state_of() { json ".list[] | select(.job == \"$1\") | \"\(.host) \(.state) \(.status)\""; }

@test "the examples in vigil-serve(8) run with a local port and a system image" {
	local address failed=0
	local wait='echo $! >pid; backoff --for 1m --delay 50ms -- test -s port'
	address=127.0.0.1:$(free_port)
	mkdir image
	sed -E "/^[\$>] /{ s/[a-z0-9.]+:8520/$address/; s/vigil join/& --root image/
	    s/ &\$/ --port-file port 2>log \& $wait/; }" \
	    "$BATS_TEST_DIRNAME/../../man/vigil-serve.8" >page.8
	run_examples page.8 3>&- || failed=1
	servers+=("$(<pid)")
	[ "$failed" = 0 ]
	grep -F "http://$address" image/etc/cron.d/vigil
	vigil run backup 24h -- true
	vigil check --no-host --server "http://$address" --key-file image/etc/shoal/vigil.key
	vigil ls -s "http://$address" | grep 'backup .* ok'
	stop "$(<pid)"
	wait_for 60 gone "$(<pid)"
}

# bats test_tags=quick
@test "a token with the add right can add records, but cannot read" {
	for right in add read write; do
		printf '%s %s %s\n' $right \
		    "$(printf %s $right | b2sum -l 256 | cut -d ' ' -f 1)" $right
	done >tokens
	serve --token-file tokens
	[ "$(ping any/a)" = 403 ]
	[ "$(ping read/a)" = 403 ]
	[ "$(ping add/a)" = 200 ]
	[ "$(ping write/a)" = 200 ]
	for path in v1/jobs metrics 'v1/job?host=ping&user=ping&job=a'; do
		run -22 curl -sf -H 'Authorization: Bearer add' "$at/$path"
		curl -sf -o body -H 'Authorization: Bearer read' "$at/$path"
	done
}

# bats test_tags=quick
@test "records from hosts are stored once, and invalid records do not block valid records" {
	serve
	{
		word db1
		ended db1 backup -90 12 0
		ended db2 backup -80 12 0
		echo '{"type":"RunEnded","id":"x","data":{"host":"db1"}}'
		echo '{"type":"Later","id":"x","data":{"host":"db1"}}'
		ended db1 spaced -75 1 0 | sed 's/"id":"/&a /'
		ended db1 certs -70 2 1 'no answer'
	} >one
	report <one >answer
	[ "$(jq -c '[.taken,.refused]' answer)" = '[2,4]' ]
	jq -r .why answer | grep -q 'line 3'
	report <one >answer
	[ "$(json '.list | length')" = 2 ]
	[ "$(json '.job.history | length' '/v1/job?host=db1&user=root&job=backup')" = 1 ]
	for bad in '' '{}' junk '{"host":"a b"}' "$(word ping)"; do
		run -22 curl -sf --data-binary "$bad" "$at/v1/report"
	done
	# Markup and escape sequences from a host must be treated as plain text.
	{
		word evil '"notes":[{"name":"<b>","text":"\u001b[31m"}]'
		ended evil x -5 1 1 '\u001b]0;x\u0007\u0000<script>'
	} | report
	[ "$(json '.notes[0].name')" = '<b>' ]
	evlog verify --deep -s store/server/events
}

@test "the server keeps working after the stream of a job is hard-deleted" {
	serve --notify 'cat >>mail'
	[ "$(ping any/a)" = 200 ]
	evlog -s store/server/events rm --hard -q ping:ping:a
	[ "$(ping any/a/fail)" = 200 ]
	[ "$(ping any/b/fail)" = 200 ]
	[ "$(state_of a) $(state_of b)" = 'ping FAILED 1 ping FAILED 1' ]
	wait_for 60 grep -q 'b on ping failed' mail
	wait_for 60 all_told
	[ "$(grep -c 'a on ping failed' mail)" = 1 ]
}

@test "after a kill at any moment, every acknowledged record is kept and reported" {
	notify='cat >>mail'
	serve --notify "$notify"
	for i in {1..5}; do
		{
			word "host$i"
			ended "host$i" job -60 1 $((i == 3)) "of $i"
		} | report >/dev/null
		kill -9 "$server"
		wait "$server" || :
		serve --notify "$notify"
	done
	[ "$(json '[.list[].host] | sort | join(" ")')" = 'host1 host2 host3 host4 host5' ]
	wait_for 60 grep -q 'job on host3 failed' mail
	kill -9 "$server"
	wait "$server" || :
	serve --notify "$notify"
	{
		word host3
		ended host3 other -60 1 4
	} | report
	wait_for 60 grep -q 'other on host3 failed' mail
	# A notification is repeated if the kill came before it was recorded as sent.
	[ "$(sort -u mail | grep -c 'failed')" = 2 ]
}

@test "30 failed jobs in one report cause a single call of the --notify command" {
	serve --notify 'cat >text; cp "$VIGIL_JSON" json
	    printf "%s\n" "$ALERT" "$VIGIL_STATUS" "$VIGIL_HOST" "$VIGIL_JOB" >env; echo >>count'
	{
		word h7
		for i in {1..30}; do ended h7 "backup$i" -60 1 1 "no space\\nfor $i"; done
	} | report
	wait_for 60 test -s count
	[ "$(wc -l <count)" = 1 ]
	grep -q '^    for 1$' text
	[ "$(jq '.alerts | length' json)" = 30 ]
	[ "$(jq -r '.commonLabels | keys | join(" ")' json)" = 'alertname host severity user' ]
	[[ $(head -n 1 env) == '30 failed: backup1 on h7, '* ]]
	[ "$(sed -n '2,4p' env | paste -sd,)" = firing,h7, ]
	{
		word h7
		ended h7 backup7 -30 1 0
	} | report
	wait_for 60 grep -q resolved env
	[ "$(sed -n 3,4p env | paste -sd,)" = h7,backup7 ]
	grep -q 'backup7 on h7 recovered' text
}

@test "a notification stays queued while its notifier fails, even across a restart" {
	serve --notify 'test -e up && cat >>mail'
	{
		word db1
		ended db1 backup -60 1 1
	} | report
	wait_for 60 grep -q 'cannot deliver a notification; retrying' log
	[ "$(json .untold)" = 1 ]
	stop "$server"
	touch up
	# A different command replaces the failing notifier, and gets its pending notification.
	serve --notify 'test -e up && cat >>mail'
	wait_for 60 grep -q 'backup on db1 failed' mail
	wait_for 60 all_told
	[ "$(wc -l <mail)" = 1 ]
}
all_told() { [ "$(json .untold)" = 0 ]; }

@test "a failing notification is dropped only if the --notify command accepts later messages" {
	[ -z "${SHOAL_SAN-}" ] || skip 'by design: sanitizers want to be loaded first'
	needs faketime
	serve --notify false
	for i in 1 2 3; do
		{
			word "db$i"
			ended "db$i" backup -60 1 1
		} | report
		wait_for 60 is_untold "$i"
	done
	stop "$server"
	faketime=$(faketime -f +0 printenv LD_PRELOAD)
	(
		# The notifier recovers after five failures, with the first message pending.
		export LD_PRELOAD=$faketime FAKETIME='+0 x30'
		serve --silence 100d --notify 'cat >text; echo >>tries
		    [ "$(wc -l <tries)" -gt 5 ] || exit 1
		    ! grep db2 text || exit 1; cat text >>mail'
		echo "$server $at" >started
	)
	read -r server at <started
	servers+=("$server")
	wait_for 120 all_told
	grep -q 'backup on db1 failed' mail
	grep -q 'backup on db3 failed' mail
	[ "$(grep -c failed mail)" = 2 ]
	[ "$(grep -c 'skipping a notification' log)" = 1 ]
}
is_untold() { [ "$(json .untold)" = "$1" ]; }

@test "on a full disk a notification is not created repeatedly" {
	[ -z "${SHOAL_SAN-}" ] || skip 'by design: sanitizers want to be loaded first'
	serve
	{
		word db1
		ended db1 backup -60 1 1
	} | report
	stop "$server"
	mkdir faults-of-store faults-of-store/server
	set_disk_faults store/server/events 'full 0'
	with_faulty_disk store/server/events serve --notify 'cat >>mail'
	wait_for 60 grep -q 'cannot record a notification as sent' log
	wait_for 60 all_told
	[ "$(json '.list[0].told != null')" = true ]
	[ "$(json .troubled)" = 1 ]
	[ "$(grep -c failed mail)" = 1 ]
}

@test "a server reports its full disk, sends the alerts it can, and recovers when space is freed" {
	[ -z "${SHOAL_SAN-}" ] || skip 'by design: sanitizers want to be loaded first'
	mkdir faults-of-store
	with_faulty_disk store/server serve --notify 'cat >>mail'
	first=$at
	[ "$(ping any/a)" = 200 ]
	set_disk_faults store/server 'full 0'
	[ "$(ping any/a/fail)" = 507 ]
	[ "$(curl -s -o ready -w '%{http_code}' "$at/readyz")" = 503 ]
	grep -q 'the disk is full: .*No space left' ready
	wait_for 60 grep -q 'a on ping failed' mail
	wait_for 60 grep -q ': server: cannot store runs: .*No space left' mail
	wait_for 60 grep -q 'sending them from memory' log
	curl -s "$at/readyz" | grep -q 'messages.*notifications are held only in memory: '
	# A peer server also reports the problem.
	VIGIL_STORE=$PWD/other serve --notify 'cat >>others' --peer "$first"
	wait_for 60 grep -q '^vigil@127.0.0.1: server: cannot store runs: ' others
	at=$first
	set_disk_faults store/server
	wait_for 60 curl -sf -o ready "$at/readyz"
	[ "$(ping any/a)" = 200 ]
	wait_for 60 grep -q 'a on ping recovered' mail
	wait_for 60 grep -q ': server: .*; resolved at' mail
	wait_for 60 all_told
	[ "$(grep -c 'a on ping failed' mail)" = 1 ]
	evlog -s store/server/messages read messages | grep -q 'a on ping failed'
	stop "${servers[0]}"
	serve --notify 'cat >>mail'
	[ "$(json .untold)" = 0 ]
}

@test "a damaged notification in the queue does not block the other notifications" {
	fails() {
		{
			word db1
			ended db1 "$1" -60 1 1
		} | report
		wait_for 60 is_untold "$2"
	}
	serve --notify false --notify false
	fails one 1
	stop "$server"
	# The second notifier is removed, so its queue is removed too.
	serve --notify false
	fails two 2
	fails three 3
	stop "$server"
	[ "$(find store/server/pending/* -type d | wc -l)" = 1 ]
	damaged=$(grep -rl 'two on db1' store/server/pending)
	truncate -s 20 "$damaged"
	serve --notify 'cat >>first'
	wait_for 60 grep -q 'three on db1' first
	wait_for 60 is_untold 1
	grep -q 'one on db1' first
	wait_for 60 grep -rq 'message is damaged' store/server/pending
	rm store/server/pending/*/"${damaged##*/}"
	# When the first notifier is removed, the second continues from its own position.
	stop "$server"
	serve --notify false --notify 'cat >>second'
	fails four 1
	wait_for 60 grep -q 'four on db1' second
	stop "$server"
	serve --notify 'cat >>second'
	[ "$(json .untold)" = 0 ]
	fails five 0
	wait_for 60 grep -q 'five on db1' second
	[ "$(grep -c 'on db1' second)" = 2 ]
}

@test "webhooks and Alertmanagers get requests in the formats they expect" {
	printf '%s\n' 200 200 200 200 200 >script
	"$B/tests/programs/answers" hook script hooked 3>&- &
	servers+=($!)
	"$B/tests/programs/answers" manager script managed 3>&- &
	servers+=($!)
	wait_for 60 test -s hook
	wait_for 60 test -s manager
	serve --webhook "http://127.0.0.1:$(<hook)/a?b=c" \
	    --alertmanager "http://127.0.0.1:$(<manager)/prefix/"
	{
		word db1
		ended db1 backup -60 1 1 'no space'
	} | report
	wait_for 60 test -s hooked
	wait_for 60 test -s managed
	grep -q '^POST /a?b=c  {"version":"4"' hooked
	grep '^POST /prefix/api/v2/alerts  ' managed |
	    grep -qF '[{"labels":{"alertname":"JobFailed","host":"db1"'
}

@test "a host that is gone raises one alert, which includes its late jobs" {
	[ -z "${SHOAL_SAN-}" ] || skip 'by design: sanitizers want to be loaded first'
	needs faketime
	serve --notify 'cat >>mail'
	{
		word db1
		ended db1 backup -89880 1 0 '' 24h # becomes late in two minutes
		ended db1 certs -60 1 0
	} | report
	{
		word db2
		ended db2 backup -60 1 0
	} | report
	stop "$server"
	# The clock runs ten minutes in two seconds.  One host keeps reporting, and the other is
	# silent.
	faketime=$(faketime -f +0 printenv LD_PRELOAD)
	(
		export LD_PRELOAD=$faketime FAKETIME='+0 x300'
		serve --notify 'cat >>mail'
		echo "$server $at" >started
	)
	read -r server at <started
	servers+=("$server")
	wait_for 60 grep -q 'is gone' mail
	grep -q '^db1 is gone: it has not reported since .*; jobs now overdue: backup$' mail
	wait_for 60 both_are_gone
	run -1 grep 'is late' mail
}
# With the accelerated clock, the server's request timeout is a thirtieth of a second.
both_are_gone() { [ "$(json '.gone | length')" = 2 ]; }

@test "two servers linked with --peer exchange heartbeats" {
	serve
	first=$at
	VIGIL_STORE=$PWD/other serve --peer "$first"
	wait_for 60 knows_peer "$first"
	wait_for 60 knows_peer "$at"
	# Restarting one server must not count as a heartbeat from the other server.
	stop "${servers[0]}"
	heard=$(curl -s "$at/metrics" | grep '^vigil_host_last_heard')
	stop "$server"
	wait_for 60 is_later "${heard##* }"
	VIGIL_STORE=$PWD/other serve --peer "$first"
	wait_for 60 grep -q 'the peer server does not reply' log
	[ "$(curl -s "$at/metrics" | grep '^vigil_host_last_heard')" = "$heard" ]
}
is_later() { [ "$EPOCHSECONDS" -gt "$1" ]; }
knows_peer() {
	curl -s "$1/metrics" |
	    grep -q '^vigil_host_last_heard_timestamp_seconds{host="vigil@.*} [1-9]'
}

@test "the metrics pass lint, and do not use the reserved labels job and instance" {
	serve
	{
		word db1
		ended db1 backup -60 12 75
		ended db1 certs -60 2 3
	} | report
	curl -s "$at/metrics" >metrics
	lint_metrics metrics
	grep -q '^job_last_exit_code{name="certs",host="db1",user="root"} 3' metrics
	grep -q '^job_last_exit_code{name="backup",host="db1",user="root"} 0' metrics
	grep -q '^job_max_age_seconds{name="backup",host="db1",user="root"} 90000' metrics
	run ! grep -E '[{,](job|instance)=' metrics
}

@test "a job can be muted and forgotten through the HTTP API" {
	serve
	{
		word db1
		ended db1 backup -60 12 1
	} | report
	key='host=db1&user=root&job=backup'
	curl -sf -X POST "$at/v1/mute?$key&for=2h"
	[ "$(json '.list[0].muted != null')" = true ]
	curl -sf -X POST "$at/v1/forget?$key"
	[ "$(json .jobs)" = 0 ]
	run -22 curl -sf -X POST "$at/v1/forget?$key"
	# A retired host can be forgotten too.
	{
		word db2
		ended db2 a -60 12 0
		ended db2 b -60 12 0
	} | report
	[ "$(json '"\(.hosts) \(.jobs)"')" = '2 2' ]
	curl -sf -X POST "$at/v1/forget?host=db2"
	[ "$(json '"\(.hosts) \(.jobs)"')" = '1 0' ]
	stop "$server"
	serve
	[ "$(json '"\(.hosts) \(.jobs)"')" = '1 0' ]
	run -22 curl -sf -X POST "$at/v1/forget?host=db2"
}

@test "serve refuses usage errors, an unprotected public address and a store that is in use" {
	assert_usage_errors vigil <<-'ARGS'
	serve x
	serve --gather soon
	serve --webhook localhost:80
	serve --alertmanager ftp://localhost
	serve --tls-cert a
	ARGS
	run -78 vigil serve --listen 0.0.0.0:0
	serve
	run -75 vigil serve --listen 127.0.0.1:0
}

@test "the metrics include those recorded with tally, without duplicate names" {
	export TALLY_STORE=$PWD/counts
	serve
	tally inc orders_total shop=a
	tally set vigil_jobs 5
	curl -s "$at/metrics" >metrics
	lint_metrics metrics
	grep -x 'orders_total{shop="a"} 1' metrics
	grep -x 'vigil_jobs 0' metrics
}
