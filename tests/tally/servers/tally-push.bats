# A Pushgateway and VictoriaMetrics accept the metrics that tally pushes.
# shellcheck disable=SC2030,SC2031 # bats runs each test in a subshell

load ../lib/metrics

setup() {
	metrics_setup
	tally inc orders_total 3 shop='"a" \ b' city=$'x\ny'
	tally set queue_length -17.5
	tally observe build_seconds 2
	at=127.0.0.1:$(free_port)
}
teardown() { metrics_teardown; }

# bats test_tags=quick
@test "a Pushgateway shows the pushed metrics, and drops removed metrics" {
	needs prometheus-pushgateway
	prometheus-pushgateway --web.listen-address="$at" --persistence.file= 2>log 3>&- &
	servers+=($!)
	wait_for 60 answers_at "http://$at/-/ready" OK
	tally push "http://$at/metrics/job/nightly/instance/db1"
	curl -s "http://$at/metrics" >all
	grep -F 'orders_total{city="x\ny",instance="db1",job="nightly",shop="\"a\" \\ b"} 3' all
	grep -F 'build_seconds_count{instance="db1",job="nightly"} 1' all
	tally rm queue_length
	tally inc orders_total shop='"a" \ b' city=$'x\ny'
	tally push "http://$at/metrics/job/nightly/instance/db1"
	curl -s "http://$at/metrics" >all
	grep -F 'shop="\"a\" \\ b"} 4' all
	run -1 grep queue_length all
}

@test "a Pushgateway accepts labels that clash with its group, and keeps instances apart" {
	needs prometheus-pushgateway
	prometheus-pushgateway --web.listen-address="$at" --persistence.file= 2>log 3>&- &
	servers+=($!)
	wait_for 60 answers_at "http://$at/-/ready" OK
	tally inc runs_total job=backup
	tally inc runs_total 2 job=report
	tally push "http://$at/metrics/job/cron" --instance=a
	tally inc runs_total job=backup
	tally push "http://$at/metrics/job/cron" --instance=b
	run -66 tally -s nosuch push "http://$at/metrics/job/cron" --instance=b
	curl -s "http://$at/metrics" >all
	grep -Fx 'runs_total{exported_job="backup",instance="a",job="cron"} 1' all
	grep -Fx 'runs_total{exported_job="backup",instance="b",job="cron"} 2' all
	grep -Fx 'runs_total{exported_job="report",instance="b",job="cron"} 2' all
}

# bats test_tags=quick
@test "VictoriaMetrics shows the pushed metrics" {
	needs victoria-metrics
	victoria-metrics -httpListenAddr="$at" -storageDataPath="$PWD/data" \
	    -search.latencyOffset=0s 2>log 3>&- &
	servers+=($!)
	wait_for 60 answers_at "http://$at/health" OK
	tally push "http://$at/api/v1/import/prometheus?extra_label=instance=db1"
	wait_for 60 answers_at "http://$at/api/v1/query?query=queue_length" '"-17.5"'
	answers_at "http://$at/api/v1/query?query=queue_length" '"instance":"db1"'
}

@test "VictoriaMetrics accepts OTLP without --protocol" {
	needs victoria-metrics
	victoria-metrics -help 2>&1 | grep -q opentelemetry ||
	    skip 'by design: this version of VictoriaMetrics has no OTLP'
	victoria-metrics -httpListenAddr="$at" -storageDataPath="$PWD/data" \
	    -search.latencyOffset=0s 2>log 3>&- &
	servers+=($!)
	wait_for 60 answers_at "http://$at/health" OK
	tally push "http://$at/opentelemetry"
	wait_for 60 answers_at "http://$at/api/v1/query?query=queue_length" '"-17.5"'
}
