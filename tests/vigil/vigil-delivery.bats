# Tests the data in the notifications and the API of vigil serve: outputs, credentials, problems and
# verdicts.
# shellcheck disable=SC2030,SC2031 # bats runs each test in a subshell
bats_require_minimum_version 1.5.0

load lib/server
load lib/ping

setup() { server_setup; }
teardown() { server_teardown; }

# fails JOB: db1 reports a failed run.
fails() { { word db1 && ended db1 "$1" -60 1 1; } | report >/dev/null; }

fails_and_recovers() {
	{
		word db1
		ended db1 backup -50 1 3 '1%\r9%\r\u001b[1;31merror\u001b[0m:\tno space\r\n'
		ended db1 backup -20 1 0 'all copied'
	} | report
}

# last_alerts PROGRAM: prints the last request to Alertmanager through a jq program.
last_alerts() { grep '^POST' manager | tail -n 1 | cut -d ' ' -f 4- | jq -r "$1"; }
last_alerts_are() { [ "$(last_alerts '[.[].labels.name] | sort | join(" ")')" = "$1" ]; }

@test "a failure that has already recovered is reported with its output, as plain text" {
	serve --notify 'cp "$VIGIL_JSON" json; cat >>mail'
	fails_and_recovers
	wait_for 60 grep -q 'no space' mail
	grep -q '^backup on db1 failed.* recovered' mail
	[ "$(tail -n +2 mail)" = $'    error:\tno space' ]
	[ "$(jq -r '.alerts[0].annotations.description' json)" = $'error:\tno space' ]
	job='/v1/job?host=db1&user=root&job=backup'
	[ "$(json '"\(.last.status) \(.failure.status)"' "$job")" = '0 3' ]
	[ "$(json .text.failure.lines "$job")" = $'error:\tno space' ]
	[ "$(json .text.last.lines "$job")" = 'all copied' ]
}

@test "a --notify command does not inherit ignored signals for failed writes" {
	serve --notify 'for signal in XFSZ PIPE; do sh -c "kill -$signal \$\$"; kill -l $?
	    done >new; mv new signals'
	fails backup
	wait_for 60 test -e signals
	[ "$(xargs <signals)" = 'XFSZ PIPE' ]
}

@test "the output of a failure is sent once, and a long line is shortened" {
	serve --notify 'cat >>mail'
	{ word db1 && ended db1 backup -60 1 1 "begin$(printf 'ä%.0s' {1..9000})end"; } | report
	wait_for 60 grep -q '^    begin.* \[[0-9]* bytes omitted\] .*end$' mail
	{ word db1 && ended db1 backup -30 1 0; } | report
	wait_for 60 grep -q 'recovered' mail
	[ "$(wc -l <mail)" = 3 ]
	[ "$(wc -c <mail)" -lt 1000 ]
	iconv -f UTF-8 -t UTF-8 mail >/dev/null
}

@test "a failure that recovered while Alertmanager was down is sent later, with an end time" {
	local time
	receiver manager 500 200
	serve_with_clock --alertmanager "http://$receiver" --silence 1d
	fails_and_recovers
	wait_for 60 grep -q 'cannot send alerts to an Alertmanager' log
	set_offset 600
	wait_for 60 fails first
	wait_for 60 last_alerts_are 'backup first'
	[ "$(last_alerts '.[] | select(.labels.recovered == "true") | .labels.name')" = backup ]
	time=$(last_alerts '.[] | select(.labels.recovered) | .endsAt')
	[ "$(date -d "$time" +%s)" -gt $((EPOCHSECONDS + offset)) ]
	wait_for 60 later_alerts_are first
}
later_alerts_are() {
	pass_minutes 2
	last_alerts_are "$1"
}

@test "the password-file parameter of a receiver's URL sets the Authorization header" {
	receiver hook 200
	hook=$receiver
	receiver manager 200
	(umask 077 && echo 'open sesame' >password)
	(umask 077 && echo t0ken >token)
	serve --webhook "http://Aladdin@$hook/a?b=c&password-file=password&d" \
	    --alertmanager "http://$receiver/prefix?password-file=$PWD/token"
	fails one
	wait_for 60 grep -qx 'Authorization: Basic QWxhZGRpbjpvcGVuIHNlc2FtZQ==' hook
	wait_for 60 grep -qx 'Authorization: Bearer t0ken' manager
	grep -q '^POST /a?b=c&d  {' hook
	grep -q '^POST /prefix/api/v2/alerts  \[' manager
	echo renewed >token
	fails two
	wait_for 60 grep -qx 'Authorization: Bearer renewed' manager
}

@test "the log has no secret part of a URL or a command" {
	receiver hook '404 Cannot POST /hooks/pathSECRET'
	hook=$receiver
	receiver manager '401 tokenSECRET is wrong'
	(umask 077 && echo tokenSECRET >token)
	serve --webhook "http://userSECRET@$hook/hooks/pathSECRET?key=querySECRET" \
	    --alertmanager "http://$receiver/pathSECRET?password-file=token" --notify 'false SECRET'
	fails one
	wait_for 60 grep -q "target=\"webhook-1, http://$hook\".*404" log
	wait_for 60 grep -q "url=http://$receiver .*401" log
	wait_for 60 grep -q 'target=command-1' log
	run -1 grep SECRET log
}

@test "a wrong URL or password file is refused at the start, without repeating a secret" {
	local url
	printf 'SECRET\nX-Header: 1\n' >lines
	: >empty
	chmod 600 lines empty
	for url in http://u:SECRET@localhost/ localhost/SECRET 'http://localhost/SECRET x' \
	    ftp://localhost/SECRET http://localhost/SECRET?password-file={lost,empty,lines}; do
		run -64 vigil serve --check --webhook "$url"
		[[ $output != *SECRET* ]]
	done
}

@test "problems, skipped runs and missing schedules are in the table, the metrics and the alerts" {
	serve --notify 'echo "$VIGIL_JOB" >job; cp "$VIGIL_JSON" json.new; mv json.new json'
	{
		word db1
		ended db1 doctor -60 1 1 | with '{problems: [
		    {id: "sagarun/stuck/7", text: "saga 7 is stuck"},
		    {id: "raftd/leader", text: "there is no leader"}]}'
		ended db1 fetch -60 1 75 | with '{skipped: "breaker-open", skip_detail: "api"}'
		ended db1 adhoc -60 1 0 | jq -c 'del(.data.every, .data.due)'
	} | report
	[ "$(json '[.list[] | "\(.job) \(.state) \(.every)"] | join(", ")')" = \
	    'doctor FAILED 24h, fetch skipped 24h, adhoc ok null' ]
	[ "$(json '"\(.troubled) \(.skipped)"')" = '1 1' ]
	[ "$(json '.list[0] | "\(.since != null) \(.problems[1].text)"')" = \
	    'true there is no leader' ]
	[[ $(json '.list[1] | "\(.skipped): \(.skip_text)"') == 'breaker-open: '*api* ]]
	curl -s "$at/metrics" >metrics
	lint_metrics metrics
	labels='name="doctor",host="db1",user="root"'
	grep -Fx "job_last_exit_code{$labels} 1.000" metrics
	grep -Fx "job_alert{$labels,kind=\"problem\",note=\"raftd/leader\"} 1" metrics
	[ "$(grep -c '^job_alert' metrics) $(grep -c '^job_late_time' metrics)" = '2 2' ]
	wait_for 60 test -s json
	[ "$(jq -r '[.alerts[].labels | "\(.alertname) \(.name) \(.note)"] | join(", ")' json)" = \
	    'JobProblem doctor sagarun/stuck/7, JobProblem doctor raftd/leader' ]
	[ "$(<job)" = doctor ]
}

was_tried_often() {
	pass_minutes 2
	[ "$(grep -c '^POST' down)" -gt 11 ]
}

@test "forgetting a job does not discard its pending alert for a failing webhook" {
	receiver pager 202
	(umask 077 && printf 'pagerduty %032d url=http://%s/\n' 0 "$receiver" >receivers)
	receiver down 500
	serve_with_clock --receivers receivers --webhook "http://$receiver/" --silence 1d
	fails backup
	wait_for 60 grep -qs '"trigger"' pager
	vigil forget -s "$at" db1:root:backup
	wait_for 60 grep -q '"resolve"' pager
	wait_for 120 was_tried_often
	run -1 grep 'skipping\|no longer monitored' log down
}

@test "vigil-serve(8) lists exactly the metrics that the server has" {
	vigil keygen --tls 127.0.0.1
	serve --tls-cert 127.0.0.1.pem --tls-key 127.0.0.1.key
	{
		word db1 '"notes":[{"name":"disk /","text":"full"}]'
		ended db1 queue -60 1 0 | with '{measures: true, value: 3}'
		ended db1 certs -60 1 1
	} | report
	curl -fsS "$at/metrics" | sed -n 's/^# TYPE \([^ ]*\) .*/\1/p' | sort >served
	sed -n '/^\.Sh METRICS/,/^\.El/s/^\.It Li //p' \
	    "$BATS_TEST_DIRNAME/../../man/vigil-serve.8" | tr -s ' ,' '\n' |
	    sort | diff - served
}

@test "the metrics have the number that a job's last run printed" {
	values() { curl -s "$at/metrics" | sed -n 's/^job_last_value{name="\([a-z]*\)".*}/\1/p'; }
	serve
	{
		word db1
		ended db1 cold -60 1 0 | with '{measures: true, value: -2.5}'
		ended db1 plain -60 1 0
	} | report
	[ "$(values)" = 'cold -2.5' ]
	{ word db1 && ended db1 cold -30 1 1 | with '{measures: true}'; } | report
	[ -z "$(values)" ]
}
