# Pause the alerts of a job that several hosts have, and then repair it.
page=docs/troubleshooting.md quote='pauses the alerts; add `-s URL` for all hosts'
properties=server
before='vigil mute -s "$SERVER" nightly 2h' command='work "$value"'

prepare() {
	use_vigil_server
	for host in h1 h2; do ! on_host "$host" vigil run nightly 24h -- false || return; done
	! has_no_alerts
}

effect() {
	cat results
	check 'a host is not muted' is_recorded has_no_alerts
}
