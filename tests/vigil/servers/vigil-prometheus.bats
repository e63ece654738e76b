# Prometheus reads the metrics of `vigil serve`, and Alertmanager accepts its alerts.
# shellcheck disable=SC2030,SC2031 # bats runs each test in a subshell
bats_require_minimum_version 1.5.0

load ../lib/server

setup() { server_setup; }
teardown() { server_teardown; }

# Extracts the alerting rules from the man page as a rule file.
rules_of_manual() {
	sed -n '/^groups:/,/^\.Ed/p' "$BATS_TEST_DIRNAME/../../../man/vigil-serve.8" |
	    sed '$d; s/\\-/-/g'
}

some_troubles() {
	word db1
	ended db1 well -60 12 0
	ended db1 failed -60 12 3
	ended db1 late -100000 12 0
	printf '{"type":"RunBegan","id":"h","data":{"host":"db1","user":"root","job":"hung"'
	printf ',"begin":"%s","every":"1h","due":"%s"}}\n' "$(stamp -9000)" "$(stamp -5400)"
}

# began JOB BEGIN: prints the start record of a daily job that is still running.
began() {
	printf '{"type":"RunBegan","id":"b","data":{"host":"db1","user":"root","job":"%s"' "$1"
	printf ',"begin":"%s","every":"24h","due":"%s"}}\n' \
	    "$(stamp "$2")" "$(stamp $(($2 + 86400)))"
}

hard_cases() {
	# Monday's run of a job for weekdays: its last success was on Friday.
	ended db1 weekdays -259260 12 0 '' '0 2 * * 1-5' | with "{due: \"$(stamp -60)\"}"
	began weekdays -60
	ended db1 never-well -60 1 1
	for begin in -180000 -90000 -60; do
		ended db1 never-ran "$begin" 1 75 | with '{skipped: "breaker-open"}'
	done
	ended db1 muted -60 1 1
}

# query_is PORT EXPRESSION TEXT: succeeds if the kinds and names in the query's result equal TEXT.
query_is() {
	[ "$(curl -s "http://127.0.0.1:$1/api/v1/query" --data-urlencode "query=$2" |
	    jq -r '[.data.result[].metric | [.kind // empty, .name // .alertname] | join(" ")] |
		sort | join(", ")')" = "$3" ]
}

@test "promtool accepts the metrics, and the manual's rules fire for the right jobs only" {
	needs prometheus promtool
	serve
	{ some_troubles && hard_cases; } | report
	curl -sf -X POST "$at/v1/mute?host=db1&user=root&job=muted&for=1h"
	curl -s "$at/metrics" | promtool check metrics
	rules_of_manual >rules.yml
	promtool check rules rules.yml
	printf '{"global":{"scrape_interval":"1s","evaluation_interval":"1s"},
	    "rule_files":["rules.yml"],
	    "scrape_configs":[{"job_name":"vigil","static_configs":[{"targets":["%s"]}]}]}' \
	    "${at#http://}" >prometheus.json
	port=$(free_port)
	prometheus --config.file=prometheus.json --storage.tsdb.path=data \
	    --web.listen-address="127.0.0.1:$port" 2>prometheus.log 3>&- &
	servers+=($!)
	wait_for 60 query_is "$port" ALERTS \
	    'failed failed, failed never-well, hung hung, late late, late never-ran'
	query_is "$port" 'time() > job_late_timestamp_seconds' 'late, never-ran'
	{ word db1 && ended db1 late -20 1 0 && ended db1 never-well -20 1 0; } | report
	wait_for 60 query_is "$port" ALERTS 'failed failed, hung hung, late never-ran'
}

manager_has() { [ "$(curl -s "$manager/api/v2/alerts" | jq -r "$1")" = "$2" ]; }

# start_manager: starts Alertmanager at $manager.  Its notifications are logged in the file
# "hooked".
start_manager() {
	needs prometheus-alertmanager
	printf '200\n' >script
	"$B/tests/programs/answers" hook script hooked 3>&- &
	servers+=($!)
	wait_for 60 test -s hook
	manager=http://127.0.0.1:$(free_port)
	printf '{"route":{"receiver":"hook","group_by":["alertname","name"],"group_wait":"1s",
	    "group_interval":"1s"},
	    "receivers":[{"name":"hook","webhook_configs":[{"url":"http://127.0.0.1:%s/"}]}]}' \
	    "$(<hook)" >manager.json
	prometheus-alertmanager --config.file=manager.json --storage.path=manager \
	    --cluster.listen-address= --web.listen-address="${manager#http://}" 2>manager.log 3>&- &
	servers+=($!)
	wait_for 60 curl -sf -o ready "$manager/-/ready"
}

@test "an Alertmanager accepts the alerts, and sends each alert once" {
	start_manager
	serve --alertmanager "$manager"
	some_troubles | report
	wait_for 60 manager_has '[.[].labels.name] | sort | join(" ")' 'failed hung late'
	wait_for 60 has_hooked 3
	{
		word db1
		ended db1 failed -10 5 0
	} | report
	wait_for 60 manager_has '[.[].labels.name] | sort | join(" ")' 'hung late'
	wait_for 60 grep -q '"status":"resolved".*"name":"failed"' hooked
	[ "$(grep -c '"status":"firing"' hooked)" = 3 ]
	# Alertmanager's fingerprints have the same form as those in vigil's webhooks.
	curl -s "$manager/api/v2/alerts" | jq -e 'all(.fingerprint | test("^[0-9a-f]{16}$"))'
}
has_hooked() { [ "$(wc -l <hooked)" -ge "$1" ]; }

@test "an Alertmanager gets outputs, recovered failures, and the alerts of a silent host" {
	start_manager
	serve --alertmanager "$manager" --silence 5s
	{
		word db2
		ended db2 backup -60 1 1 '\u001b[31mno space'
		ended db2 sync -50 1 1 'no route'
		ended db2 sync -20 1 0
	} | report
	wait_for 60 grep -q '"status":"firing".*"name":"backup".*"description":"no space\\n"' hooked
	wait_for 60 grep -q '"status":"firing".*"recovered":"true".*"description":"no route' hooked
	wait_for 60 grep -q HostGone hooked
	manager_has '[.[].labels | .name // .alertname] | sort | join(" ")' 'HostGone backup sync'
	run -1 grep '"status":"resolved"' hooked
}

# bats test_tags=quick
@test "an Alertmanager passes on the alert of vigil notify --test" {
	start_manager
	run -0 vigil notify --test --alertmanager "$manager"
	[ "$output" = 'alertmanager-1: delivered' ]
	wait_for 60 grep -q '"status":"firing".*"summary":"test message from vigil' hooked
	run -69 vigil notify --test --alertmanager "$manager/SECRET" --notify true
	[[ $output == $'command-1: delivered\nalertmanager-1: failed: '*404* ]]
	[[ $output != *SECRET* ]]
}
