# The crontab line of the README: one host runs the job, with monitoring, a metric and retries.
page=README.md quote='dlock --once=1d -w 1h report backoff --'
properties='job input exclusive waits server' keeps=first
tool='vigil run "$name" "0 2 * * *" -- dlock --once=1d -w 1h "$name"'
tool+=' tally time report_seconds -- backoff -n 3 --delay 10ms --'
again=${tool/--once=1d/--once=1d --rerun-failed}
prepare() { use_daemon raftd && export DLOCK_STORE=$RAFTD_STORE; }
effect() {
	cat results
	check 'vigil has no run' is_recorded vigil show -- "$name"
}
