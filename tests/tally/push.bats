# Tests credentials, groups and refusals of `tally push`, as documented in tally(1).
# shellcheck disable=SC2030,SC2031 # bats runs each test in a subshell

load lib/collector

setup() {
	cd "$BATS_TEST_TMPDIR" || exit
	export TALLY_STORE=$PWD/counts
}
teardown() { collector_stop; }

@test "headers from OTEL variables are sent to an OTLP collector, but not to a Pushgateway" {
	tally inc a_total
	collector '200 {}'
	export OTEL_EXPORTER_OTLP_HEADERS='Authorization=Bearer%20all'
	tally push "$at"
	OTEL_EXPORTER_OTLP_METRICS_HEADERS='Authorization=Bearer metrics' tally push "$at"
	tally push "$at/metrics/job/a"
	(umask 077 && echo 'Authorization: Bearer file' >headers)
	tally push "$at/metrics/job/a" --header-file headers
	[ "$(sed -n 's/^Authorization: Bearer //p' asked | xargs)" = 'all metrics file' ]
}

# bats test_tags=quick
@test "rejected data points and a refused push are reported" {
	tally inc a_total
	collector '200 {"partialSuccess":{"rejectedDataPoints":1,"errorMessage":"too old"}}' \
	    '400 no'
	run -65 tally push "$at"
	[ "$output" = 'tally: the collector rejected 1 data point: too old' ]
	run -65 tally push "$at/metrics/job/a"
	[[ $output == 'tally: the server refused the push: '*400* ]]
}

@test "pushing a store that never had a metric fails and does not erase the Pushgateway group" {
	collector '200 {}'
	run -66 tally push "$at/metrics/job/a"
	mkdir counts
	run -66 tally push "$at/metrics/job/a"
	[ ! -e asked ]
	run -66 tally push "$at"
	[[ $output == *'has never had a metric'* ]]
	tally inc a_total
	tally rm a_total
	tally push "$at/metrics/job/a"
	grep -q '^PUT /metrics/job/a ' asked
}

# bats test_tags=quick
@test "--instance adds an instance label to the Pushgateway URL" {
	tally inc a_total
	collector '200 {}'
	tally push "$at/metrics/job/a/" --instance
	tally push --instance='db 1' "$at/metrics/job/a?x=1"
	[ "$(awk '$1 == "PUT" { print $2 }' asked)" = "/metrics/job/a/instance/$(uname -n)
/metrics/job/a/instance/db%201?x=1" ]
	run -64 tally push "$at/metrics/job/a/instance/b" --instance
	run -64 tally push "$at/api/v1/import/prometheus" --instance
}

@test "a metric that cannot be read is not erased from a Pushgateway" {
	tally inc a_total
	tally inc b_total
	echo damage >"$(echo counts/a_total.*)"
	collector '200 {}'
	run -65 tally push "$at/metrics/job/a"
	[[ $output == *"'a_total' is skipped"*'keeps the old values'* ]]
	grep -q '^POST /metrics/job/a ' asked
	grep -q 'b_total 1' asked
	run -1 grep -q '^PUT' asked
}

@test "a push fails with status 69 if the server replies with an HTML login page" {
	tally inc a_total
	collector '200 <html>Sign in</html>'
	for path in metrics/job/a api/v1/import/prometheus; do
		run -69 tally push "$at/$path"
		[[ $output == *'web page'* ]]
	done
}

@test "a reply that repeats a password in another encoding is not shown" {
	tally inc a_total
	(umask 077 && printf 'S3C"R\303\251T\n' >password)
	(umask 077 && echo "Authorization: Basic $(printf u:S3CRET | base64)" >headers)
	collector '401 TERC3S' '400 {"e":"S3C\"R\u00e9T"}' '400 bad S3CRET' \
	    '400 bad data' '401 log in'
	run -65 tally push "$at" --header-file headers
	[[ $output == *'is not shown'*'check the credentials' ]]
	run -65 tally push "${at/\/\////u@}?password-file=password"
	[[ $output == *'is not shown'* ]]
	run -65 tally push "$at" --header-file headers
	[[ $output == *'is not shown'* ]]
	run -65 tally push "$at" --header-file headers
	[[ $output == *'bad data'* ]]
	run -65 tally push "$at"
	[[ $output == *'log in'* ]]
}

@test "a header passed as the wrong argument is not echoed in the error" {
	collector '200 {}'
	for tool in 'span send' 'tally push'; do
		read -ra words <<<"$tool"
		run -64 "${words[@]}" "$at" 'Authorization: Bearer S3CRET'
		[[ $output != *S3CRET* ]]
		run -78 "${words[@]}" "$at" --header-file 'Authorization: Bearer S3CRET'
		[[ $output != *S3CRET* ]]
	done
}

@test "--instance sets service.instance.id for OTLP" {
	tally inc a_total
	collector '200 {}'
	tally push "$at"
	tally push "$at" --instance
	OTEL_RESOURCE_ATTRIBUTES=service.instance.id=x tally push "$at" --instance='db"1'
	bodies | attributes '.resourceMetrics[].resource' | grep -no 'instance.id=[^ ]*' >ids
	[ "$(<ids)" = "2:instance.id=$(uname -n)"$'\n3:instance.id=db"1' ]
}

@test "push with metric names sends only those metrics" {
	tally inc a_total
	tally inc b_total
	collector '200 {}'
	run -1 tally push "$at/metrics/job/a" nosuch
	[ ! -e asked ]
	tally push "$at/metrics/job/a" a_total a_total
	run -1 tally push "$at/metrics/job/a" a_total nosuch
	[ "$(grep -o 'a_total 1' asked | wc -l)" -eq 2 ]
	OTEL_EXPORTER_OTLP_ENDPOINT=$at tally push a_total
	[ "$(bodies | jq '.resourceMetrics[].scopeMetrics[].metrics | length')" -eq 1 ]
	run -1 grep b_total asked
}

@test "two users who follow the guide push to separate groups" {
	local line user
	line=$(grep -o 'tally push --instance[^`]*' "$BATS_TEST_DIRNAME/../../docs/tally/README.md")
	tally inc a_total
	collector '200 {}'
	for user in ann bob; do LOGNAME=$user sh -c "${line/URL/$at/metrics/job/a}"; done
	[ "$(awk '$1 == "PUT" { print $2 }' asked | sort -u | wc -l)" = 2 ]
}
