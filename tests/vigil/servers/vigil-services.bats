# The receivers of vigil-notify(7), against mocks of the services and the SMTP server aiosmtpd.
# shellcheck disable=SC2030,SC2031 # bats runs each test in a subshell
bats_require_minimum_version 1.5.0

load ../lib/server

setup() {
	server_setup
	python=/usr/bin/python3
	needs "$python" openssl
	export VIGIL_HOST=db1 VIGIL_RECEIVERS=$PWD/receivers no_proxy='*'
	install -m 600 /dev/null receivers
	key=SECRET$(printf %026d 0)
}
teardown() { server_teardown; }

# start_service NAME ARGUMENT...: starts services.py, and sets $port.
start_service() {
	"$python" "$BATS_TEST_DIRNAME/services.py" "${@:2}" 2>>services.err 3>&- &
	servers+=($!)
	wait_for 60 test -s "$1.port"
	port=$(<"$1.port")
}

# start_mocks: starts the HTTP mocks, and writes a receiver for each.
start_mocks() {
	start_service http http
	local url=http://127.0.0.1:$port
	cat >>receivers <<-END
		slack $url/slack/services/T1/B1/SECRETSECRET
		discord $url/discord/api/webhooks/1/SECRETSECRET
		telegram 12:SECRETSECRET chat=-100 url=$url/telegram
		ntfy $url/ntfy/SECRET-topic token=tk_SECRETSECRET
		pagerduty $key url=$url/pagerduty/v2/enqueue
	END
}

# start_smtp MODE: starts a mail server, whose log is MODE.log.
start_smtp() {
	[ -e "/usr/lib/python3/dist-packages/aiosmtpd" ] || skip 'python3-aiosmtpd is not installed'
	[ -e cert.pem ] || openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes \
	    -subj /CN=mail -addext subjectAltName=IP:127.0.0.1 -keyout key.pem -out cert.pem
	start_service "$1" smtp "$1" "$1"
}

fail_job() { run -1 vigil run "$1" 24h -- sh -c 'printf "%s\n" "$1"; exit 1' - "${2-}"; }
check() { vigil check --no-host; }
has_lines() { [ -e "$1" ] && [ "$(wc -l <"$1")" -eq "$2" ]; }
actions() { jq -r .event_action pagerduty.log | xargs; }

@test "each service gets an alert and its resolution, and hostile output stays text" {
	local name hostile='@everyone <!channel> <b>&amp; ``` *ä* [a](http://b)'
	start_mocks
	fail_job backup "$hostile"
	run -0 --separate-stderr check
	[ -z "$stderr" ]
	vigil run backup 24h -- true
	check
	for name in slack discord telegram ntfy; do
		has_lines "$name.log" 2
		[[ $(jq -r .text "$name.log") == \
		    "backup on db1 failed: "*$'\n'"    $hostile"$'\n\n'"backup on db1 recovered"* ]]
	done
	[ "$(jq -r .priority ntfy.log | xargs)" = '4 3' ]
	[ "$(actions)" = 'trigger resolve' ]
	[ "$(jq -r .dedup_key pagerduty.log | uniq | wc -l)" = 1 ]
	[ "$(jq -r '.payload.custom_details.output // empty' pagerduty.log)" = "$hostile" ]
	run -1 grep -r SECRET store
}

@test "a long message fits each service, keeps the end of the output, and says what was cut" {
	local name line
	start_mocks
	line=$(printf '😀&`%.0s' {1..30})
	fail_job one "$(yes "$line" | head -n 39; echo 'first error')"
	fail_job two "$(yes "$line" | head -n 39; echo 'second error')"
	run -0 --separate-stderr check
	[ -z "$stderr" ]
	for name in slack discord telegram ntfy; do
		[[ $(jq -r .text "$name.log") == \
		    *' lines of output omitted]'*'first error'*'two on db1'*'second error' ]]
	done
	[ "$(jq -r .dedup_key pagerduty.log | uniq | wc -l)" = 2 ]
}

@test "PagerDuty gets a failure that has already ended as a trigger and a resolution" {
	start_mocks
	fail_job backup
	vigil run backup 24h -- true
	check
	[ "$(actions)" = 'trigger resolve' ]
}

@test "a check honours each service's retry delay, and then sends the remaining events" {
	start_mocks
	echo 0 3000 >slack.limit
	echo 0 1 | tee discord.limit >telegram.limit
	echo 1 0 >pagerduty.limit
	fail_job one
	fail_job two
	check
	has_lines discord.log 1
	has_lines telegram.log 1
	has_lines pagerduty.log 1
	run -0 --separate-stderr check
	[ -z "$output$stderr" ]
	[ "$(jq -r .payload.component pagerduty.log | xargs)" = 'one two' ]
	[[ $(vigil notify) == 'slack-1: 1 message is pending: the server replied 429'* ]]
	[ -z "$(find . -name '*.early')" ]
}

@test "a backlog goes to Slack at one message per second, and to ntfy after its limit has ended" {
	start_mocks
	sed -i '/^slack\|^ntfy/!d' receivers
	cp receivers working
	sed -i '/^slack/s/SECRETSECRET/WRONG/' receivers
	echo 0 0 >ntfy.limit
	fail_job one
	check
	[[ $(vigil notify) == *'ntfy-1: 1 message is pending: the server replied 429'* ]]
	cat working >receivers
	fail_job two
	check
	has_lines ntfy.log 2
	jq -se 'length == 2 and .[1].received - .[0].received >= 1' slack.log
}

@test "a deleted webhook of Discord gets no further request until its line is corrected" {
	start_mocks
	sed -i '/^discord/!d; s/SECRETSECRET/DELETED/' receivers
	fail_job one
	check
	check
	[ "$(<discord.refused)" = 404 ]
	sed -i 's/DELETED/SECRETSECRET/' receivers
	check
	has_lines discord.log 1
}

# open_incidents: the summaries of the incidents that PagerDuty would show as open.
open_incidents() {
	jq -sr 'reduce .[] as $e ({}; .[$e.dedup_key] = $e.payload.summary) | .[] | values' \
	    pagerduty.log | cut -d ' ' -f 1-3 | sort | paste -sd ,
}
open_incidents_are() { [ -e pagerduty.log ] && [ "$(open_incidents)" = "$1" ]; }

@test "forgetting a job resolves its incident in PagerDuty, and sends nothing to others" {
	start_mocks
	fail_job one
	fail_job two
	fail_job three
	check
	vigil forget one
	vigil forget three
	run -0 check
	[ -z "$output" ]
	check
	[ "$(actions)" = 'trigger trigger trigger resolve resolve' ]
	open_incidents_are 'two on db1'
	has_lines slack.log 1

	# The job is back, and has failed again, before a check has seen that it was forgotten.
	vigil forget two
	fail_job two
	check
	open_incidents_are 'two on db1'
}

@test "forgetting a job or a host on a server resolves its incidents in PagerDuty" {
	start_mocks
	serve
	{ word db1 && ended db1 one -60 1 1 && ended db1 two -60 1 1; } | report
	{ word db2 '"notes":[{"name":"memory","text":"full"}]' && ended db2 one -60 1 1; } | report
	wait_for 60 open_incidents_are 'db2: memory: full,one on db1,one on db2,two on db1'
	vigil forget -s "$at" db1:root:one
	wait_for 60 open_incidents_are 'db2: memory: full,one on db2,two on db1'

	# The resolutions survive a server that is killed before it has sent them.
	curl -fsS -X POST "$at/v1/forget?host=db2"
	kill -KILL "$server"
	wait "$server" || :
	serve
	wait_for 60 open_incidents_are 'two on db1'
	{ word db1 && ended db1 two -30 1 0; } | report
	wait_for 60 grep -q 'two on db1 recovered' slack.log
	run -1 grep 'no longer monitored' slack.log
}

@test "the test message reports each receiver, and no error shows a secret" {
	start_mocks
	run -0 vigil notify --test
	[ "$(xargs <<<"$output")" = "$(printf '%s-1: delivered\n' slack discord telegram ntfy \
	    pagerduty | xargs)" ]
	[ "$(actions)" = 'trigger resolve' ]
	[ "$(jq -r .title ntfy.log)" = 'test message from vigil on db1' ]
	sed -i 's/SECRETSECRET/SECRETWRONG/; s/SECRET0/SECRET1/' receivers
	run -69 vigil notify --test --json
	[ "$(jq -r '.error | scan("replied ([0-9]+)")[0]' <<<"$output" | xargs)" = \
	    '404 404 401 403 400' ]
	[[ $output != *SECRET* ]]
}

@test "the server delivers to each service, and a rate limit delays only that service" {
	local name
	start_mocks
	start_smtp plain
	echo "smtp smtp://127.0.0.1:$port tls=off from=vigil@example.org to=a@example.org" \
	    >>receivers
	echo 0 3000 >slack.limit
	echo 0 1 >telegram.limit
	echo 1 0 >pagerduty.limit
	serve
	{ word db1 && ended db1 one -60 1 1 && ended db1 two -60 1 1; } | report
	wait_for 60 has_lines ntfy.log 1
	{ word db1 && ended db1 one -30 1 0; } | report
	for name in discord telegram ntfy plain; do wait_for 60 has_lines "$name.log" 2; done
	wait_for 60 has_lines pagerduty.log 3
	[ "$(actions)" = 'trigger trigger resolve' ]
	[ "$(jq -sc 'map(.dedup_key) | [.[0] == .[1], .[0] == .[2]]' pagerduty.log)" = \
	    '[false,true]' ]
	[[ $(jq -r .text plain.log) == *"$at/#host=db1&user=root&job=one" ]]
	for name in discord telegram pagerduty; do
		grep -q "$at/#host=db1.*job=one" "$name.log"
	done
	[ "$(json .untold)" = 2 ]
	[ -z "$(find . -name '*.early')" ]
	[[ $(vigil notify -s "$at") == '2 messages are pending'* ]]
	[ "$(vigil notify -s "$at" --json)" = '{"pending":2}' ]
	grep -q 'target="slack-1, http://127.0.0.1.*429' log
	curl -sS "$at/metrics" "$at/v1/jobs" "$at/" >replies
	run -1 grep -r SECRET log replies store
}

# bats test_tags=quick
@test "mail is sent with STARTTLS or smtps and a login, and a job cannot add headers" {
	local mode login="from=vigil@example.org user=vigil password='open SECRET'"
	start_smtp starttls
	echo "smtp smtp://127.0.0.1:$port to=a@example.org,b@example.org $login" >>receivers
	start_smtp smtps
	echo "smtp smtps://127.0.0.1:$port to=a@example.org,b@example.org $login" >>receivers
	fail_job backup $'\r\n.\r\nBcc: c@example.org\nä'
	run -0 check
	[ "$(vigil notify | grep -c 'pending: .*SHOAL_CA_FILE')" = 2 ]
	SHOAL_CA_FILE=cert.pem check
	for mode in starttls smtps; do
		[ "$(jq -c '[.tls, .login, .to, any(.headers[]; . == "Bcc")]' "$mode.log")" = \
		    '[true,true,["a@example.org","b@example.org"],false]' ]
		[[ $(jq -r .subject "$mode.log") == 'backup on db1 failed: exit 1'* ]]
		[[ $(jq -r .text "$mode.log") == *$'    .\n    Bcc: c@example.org\n    ä' ]]
	done
}

@test "a wrong password, an unknown recipient and a server without STARTTLS are reported" {
	local from=from=vigil@example.org
	start_smtp starttls
	echo "smtp smtp://127.0.0.1:$port $from to=a@example.org user=vigil password=SECRET" \
	    >>receivers
	start_smtp plain
	echo "smtp smtp://127.0.0.1:$port $from to=a@example.org" >>receivers
	echo "smtp smtp://127.0.0.1:$port $from to=nobody@example.org tls=off" >>receivers
	SHOAL_CA_FILE=cert.pem run -69 vigil notify --test
	[[ ${lines[0]} == 'smtp-1: failed: the mail server refused the login'* ]]
	[ "${lines[1]}" = 'smtp-2: failed: the mail server does not offer STARTTLS' ]
	[[ ${lines[2]} == 'smtp-3: failed: the mail server replied 550'* ]]
	[[ $output != *SECRET* ]]
	[ ! -e plain.log ]
}

@test "a refused or deferred recipient does not keep a mail from the others, and is reported" {
	start_smtp plain
	echo "smtp smtp://127.0.0.1:$port tls=off from=v@x.org to=nobody@x.org,a@x.org,busy@x.org" \
	    >receivers
	fail_job backup
	for _ in {1..7}; do check; done
	touch ready
	for _ in 1 2 3; do check; done
	[ "$(jq -r '.to | join(",")' plain.log | xargs)" = 'a@x.org busy@x.org a@x.org,busy@x.org' ]
	tail -n 1 plain.log | grep 'recipient of smtp-1: .*550 for nobody@x.org: 5.1.1 no such user'
	run -69 vigil notify --test
	sed -i 's/nobody@x.org,//' receivers
	check | grep 'resolved at'
}

@test "the path of an SMTP URL is sent as the client's name, and an error quotes the reply" {
	start_smtp plain
	echo "smtp smtp://127.0.0.1:$port/short tls=off from=v@x.org to=a@x.org" >receivers
	run -69 vigil notify --test
	[ "$output" = 'smtp-1: failed: the mail server replied 504: 5.5.2 need a full host name' ]
}
