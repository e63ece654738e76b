# Record a trace and a metric of a job.
page=docs/tally/README.md quote='span run deploy --'
tool='span run "$name" -- tally time job_seconds --'
effect() {
	cat results
	check 'the span is missing' is_recorded grep -qF -e "$name" <(span tree)
	check 'the metric is missing' is_recorded grep -q ^job_seconds_count <(tally show)
}
