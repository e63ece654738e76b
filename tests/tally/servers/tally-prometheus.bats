# promtool, node_exporter and Prometheus accept the output of tally.
# shellcheck disable=SC2030,SC2031 # bats runs each test in a subshell

load ../lib/metrics

setup() { metrics_setup; }
teardown() { metrics_teardown; }

# names: prints metric names of many styles, including names that promtool criticizes.
names() {
	local word
	for word in a queue queue_total total_queue a_b A_b queueLength load_avg x_s x_s_y s_x \
	    x_ms x_kb_y x_sec x_d x_h_total x_b x_seconds seconds_x x_minutes hours_x x_days_total \
	    x_milliseconds x_kilobytes x_megabits x_bits x_meters x_kilometers thermometers_x \
	    x_kelvin x_kelvins x_volts x_inches x_gauge x_gauge_y gauge_x x_counter x_summary \
	    x_histogram x_histogram_y x_count x_sum x_bucket count_x x_count_y x_info x_untyped \
	    x_celsius x_fahrenheit x_ounces x_grams x_milligrams x_total_y; do
		printf '%s\n' "$word" "${word}_total" "x_$word"
	done | sort -u
}

@test "promtool can parse all names that tally accepts" {
	needs promtool
	local name
	tally observe x 1
	while read -r name; do
		tally set "$name" 1 || tally inc "$name" || echo "$name" >>refused
	done < <(names)
	[ "$(xargs <refused)" = 'x_bucket x_count x_sum' ]
	tally show >all
	# Status 3 means that there are only remarks on style.
	run -3 promtool check metrics <all
}

# bats test_tags=quick
@test "node_exporter and Prometheus show the recorded values" {
	needs prometheus prometheus-node-exporter
	local at port
	mkdir prom
	export TALLY_TEXTFILE=$PWD/prom
	tally inc orders_total 3 shop='"a" \ b' city=$'x\ny'
	tally set queue_length 17
	tally time build_seconds -- true
	at=127.0.0.1:$(free_port)
	prometheus-node-exporter --collector.disable-defaults --collector.textfile \
	    --collector.textfile.directory="$PWD/prom" --web.listen-address="$at" \
	    2>exporter.log 3>&- &
	servers+=($!)
	wait_for 60 answers_at "http://$at/metrics" 'orders_total{city="x\ny",shop="\"a\" \\ b"} 3'
	answers_at "http://$at/metrics" 'build_seconds_count 1'
	answers_at "http://$at/metrics" 'node_textfile_scrape_error 0'
	printf '{"global":{"scrape_interval":"1s"},"scrape_configs":[{"job_name":"node",
	    "static_configs":[{"targets":["%s"]}]}]}' "$at" >prometheus.json
	port=$(free_port)
	prometheus --config.file=prometheus.json --storage.tsdb.path=data \
	    --web.listen-address="127.0.0.1:$port" 2>prometheus.log 3>&- &
	servers+=($!)
	wait_for 60 answers_at "http://127.0.0.1:$port/api/v1/query?query=queue_length" '"17"'
}
