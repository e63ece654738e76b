# Eight real incidents in a fleet of three hosts.  Each problem must give one alert and one
# resolution in the whole fleet: through vigil alone, and through Prometheus and Alertmanager.
# shellcheck disable=SC2030,SC2031 # bats runs each test in a subshell

load ../lib/incidents

setup_file() { fleet_start_postgres; }
teardown_file() { postgres_stop; }

setup() {
	needs faketime
	share=$BATS_TEST_DIRNAME/../../../share
	fleet_setup
	start_webhook
	touch expected
}
teardown() { fleet_teardown; }

# Prints a sorted line for each alert and each resolution that the webhook has ever received.
received() {
	sed -n 's/^POST [^{]*//p' hooked | jq -r '.alerts[]? | [.status, (.labels | .alertname,
	    .member // .consumer // .saga // .id // .note // .name // .instance // .job)] |
	    join(" ")' | sort
}
has_received_enough() { [ "$(received | wc -l)" -ge "$(wc -l <expected)" ]; }

# expect_received LINE...: the webhook gets exactly these lines.  All earlier lines are compared
# again, so a late duplicate fails the next step.
expect_received() {
	[ $# -eq 0 ] || printf '%s\n' "$@" >>expected
	wait_for 90 has_received_enough || :
	diff <(sort expected) <(received)
}

# expect LINE...: all hosts observe the fleet, and the webhook then gets exactly these lines.
expect() {
	on_all_hosts "$observer"
	expect_received "$@"
}

run_doctor_and_report() {
	vigil run shoal-doctor 1h -- "${clock[@]}" shoal doctor || [ $? -eq 1 ]
	report_to_vigil
}

vigil_metrics() { curl -sf "http://$vigil/metrics"; }
vigil_is_idle() { vigil_metrics | grep -x 'vigil_messages_waiting 0'; }

@test "vigil alone sends one alert and one resolution for each problem" {
	observer=run_doctor_and_report
	start_vigil_server --webhook "$webhook"
	measure_queue 17
	expect

	stop_member
	expect 'firing JobProblem raftd/member/c'
	stop_second_member
	expect 'firing JobProblem raftd/no-leader'
	restart_second_member
	expect 'resolved JobProblem raftd/no-leader'
	restart_member
	expect 'resolved JobProblem raftd/member/c'

	kill_ring_node
	expect 'firing JobProblem chordd/'{"node/${ring[3]}",too-few-nodes}
	restart_ring_node
	expect 'resolved JobProblem chordd/'{"node/${ring[3]}",too-few-nodes}

	stuck_saga order-7
	expect 'firing JobProblem sagarun/stuck/order-7'
	submit_job_without_worker
	expect 'firing JobProblem sagarun/no-worker/mail'
	let_consumer_lag
	expect 'firing JobProblem evlog/lag/mailer'
	open_breaker
	expect 'firing JobProblem breaker/open/api'
	measure_queue 150
	expect 'firing JobFailed queue'

	# The three problems of shared stores stay open until h1 has also seen the repair.
	repair_applications
	on h2 run_doctor_and_report
	on h3 run_doctor_and_report
	expect_received 'resolved JobProblem breaker/open/api' 'resolved JobFailed queue'
	[ "$(vigil_metrics | grep -c '^job_alert{')" -eq 3 ]
	expect 'resolved JobProblem '{sagarun/stuck/order-7,sagarun/no-worker/mail,evlog/lag/mailer}

	wait_for 60 vigil_is_idle
	expect_received
}

# ---- Prometheus

write_metrics_and_report() {
	"${clock[@]}" shoal metrics --textfile "$1/prom"
	report_to_vigil
}

start_node_exporters() {
	local host
	for host in "${hosts[@]}"; do
		mkdir "$host/prom"
		exporters+=("127.0.0.1:$(free_port)")
		prometheus-node-exporter --collector.disable-defaults --collector.textfile \
		    --web.disable-exporter-metrics --collector.textfile.directory="$host/prom" \
		    --web.listen-address="${exporters[-1]}" 2>"$host/exporter.log" 3>&- &
		started $!
	done
}

# Alertmanager sends each alert by itself, so that grouping cannot hide a duplicate.
start_alertmanager() {
	alertmanager=127.0.0.1:$(free_port)
	jq -n --arg url "$webhook" '{
	    route: {receiver: "hook", group_by: ["..."], group_wait: "0s", group_interval: "200ms"},
	    receivers: [{name: "hook", webhook_configs: [{url: $url}]}]}' >alertmanager.json
	prometheus-alertmanager --config.file=alertmanager.json --storage.path=alertmanager \
	    --cluster.listen-address= --web.listen-address="$alertmanager" 2>alertmanager.log 3>&- &
	started $!
	wait_for 60 curl -sf -o /dev/null "http://$alertmanager/-/ready"
}

# scrape_job NAME TARGET...: prints a Prometheus scrape configuration for these targets as JSON.
scrape_job() {
	jq -n --arg name "$1" --arg targets "${*:2}" \
	    '{job_name: $name, static_configs: [{targets: $targets | split(" ")}]}'
}

# Only the delays of the shipped rules are shortened.  The rules for daemons keep six seconds, which
# is longer than the election timeout after which a leader without a majority steps down.
start_prometheus() {
	sed -E '/name: shoal-daemons/,/name: shoal-jobs/s/for: [1-5]m$/for: 6s/
	    s/for: [1-5]m$/for: 0s/' "$share/prometheus/shoal.rules.yml" >rules.yml
	{
		scrape_job raftd "${address[@]}"
		scrape_job chordd "${ring[@]}"
		scrape_job vigil "$vigil"
		scrape_job node "${exporters[@]}"
	} | jq -s --arg alertmanager "$alertmanager" '{
	    global: {scrape_interval: "1s", evaluation_interval: "250ms"},
	    rule_files: ["rules.yml"], scrape_configs: .,
	    alerting: {alertmanagers: [{static_configs: [{targets: [$alertmanager]}]}]}
	    }' >prometheus.json
	prometheus=127.0.0.1:$(free_port)
	prometheus --config.file=prometheus.json --storage.tsdb.path=tsdb \
	    --web.listen-address="$prometheus" 2>prometheus.log 3>&- &
	started $!
	wait_for 90 has_data 'sum(up) == 10'
}

# has_data EXPRESSION: the result has a sample that is a number.
has_data() {
	curl -sf "http://$prometheus/api/v1/query" --data-urlencode "query=$1" |
	    jq -es 'any(.[].data.result[]; .value[1] != "NaN")' >/dev/null
}

all_panels_have_data() {
	local queries query
	mapfile -t queries < <(jq -r '.panels[].targets[]?.expr' "$share/grafana/shoal.json")
	[ ${#queries[@]} -gt 0 ]
	for query in "${queries[@]}"; do
		wait_for 30 has_data "${query//\$__rate_interval/15m}"
	done
}

all_metrics_pass_promtool() {
	local target
	for target in "${address[@]}" "${ring[1]}" "$vigil"; do
		curl -sf "http://$target/metrics" >scraped
		promtool check metrics <scraped
	done
	promtool check metrics <h2/prom/shoal.prom
	wait_for 60 has_data 'sum(node_textfile_scrape_error) == 0'
}

@test "Prometheus and Alertmanager send one alert and one resolution for each problem" {
	needs prometheus promtool prometheus-alertmanager prometheus-node-exporter
	observer=write_metrics_and_report
	start_vigil_server
	start_node_exporters
	start_alertmanager
	on h1 span run job -- true
	on h1 span send "$webhook"
	measure_queue 17
	expect
	start_prometheus

	# These two incidents overlap, because their rules wait for several seconds.
	stop_member
	kill_ring_node
	expect 'firing RaftdMemberDown c' "firing ShoalTargetDown ${ring[3]}" \
	    'firing ChorddCopiesMissing chordd'
	restart_ring_node
	stop_second_member
	expect "resolved ShoalTargetDown ${ring[3]}" 'resolved ChorddCopiesMissing chordd' \
	    'firing RaftdNoLeader raftd'
	restart_second_member
	expect 'resolved RaftdNoLeader raftd'
	restart_member
	expect 'resolved RaftdMemberDown c'

	stuck_saga order-7
	expect 'firing SagaStuck sagarun/stuck/order-7'
	submit_job_without_worker
	expect 'firing QueueWithoutWorker mail'
	let_consumer_lag
	expect 'firing ConsumerLagging mailer'
	open_breaker
	expect 'firing BreakerOpen api'
	measure_queue 150
	expect 'firing VigilJobAlert queue'

	# All three hosts have noticed the problems of the shared stores.
	wait_for 60 has_data 'count(shoal_problem{id="sagarun/stuck/order-7"}) == 3'
	wait_for 60 has_data 'count(sagarun_no_worker_seconds > 300) == 3'
	wait_for 60 has_data 'count(evlog_consumer_lag_events == 1001) == 3'
	wait_for 60 has_data 'job_last_value{name="queue", host="h3"} == 150'
	repair_applications
	expect 'resolved '{'SagaStuck sagarun/stuck/order-7','QueueWithoutWorker mail'} \
	    'resolved '{'ConsumerLagging mailer','BreakerOpen api','VigilJobAlert queue'}

	# The dashboard is checked here, because this fleet has used every tool.
	raftctl put key value
	all_panels_have_data
	all_metrics_pass_promtool
	has_data 'absent(ALERTS{alertstate="firing"})'
	expect_received
}
