# A nightly job that one of two hosts runs, while both report to a vigil server.
page=README.md quote='dlock --once=1d -w 1h report backoff --'
properties='job input exclusive waits server fleet' keeps=first
tool='vigil run "$name" "0 2 * * *" -- dlock --once=1d -w 1h "$name"'
again=${tool/--once=1d/--once=1d --rerun-failed}

prepare() {
	use_redis
	# A store at 127.0.0.1 would belong to each host alone.
	redis-cli -u "$DLOCK_STORE" config set bind '127.0.0.1 127.0.0.2' >/dev/null
	DLOCK_STORE=${DLOCK_STORE/127.0.0.1/127.0.0.2}
	use_vigil_server
	for host in h2 h1; do
		on_host "$host" vigil run nightly '0 2 * * *' -- dlock --once=4000d nightly true
	done
	switch_to_host h1
}

has_job_alert() {
	has_no_alerts >&2 && return 1
	curl -fsS "$SERVER/v1/problems" | jq -e 'any(.problems[]; tostring | contains("failed"))'
}

effect() {
	cat results
	[ -s results ] || return 0
	# A host's second call with other arguments is refused, and that failure deserves its alert.
	if grep -qs 'with a different command' "$CELL/log"; then
		check 'a call was refused, but there is no alert' has_job_alert
	else
		check 'the job has succeeded, but an alert remains' has_no_alerts
	fi
}
