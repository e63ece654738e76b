# Use a fallback while a service is down.  The outage is over, and one call has met it.
page=docs/guard/README.md quote="breaker -N api --else 'echo default rates'"
tool='breaker -N "$name" --else "echo default rates" --'
prepare() {
	breaker trip -- "$name" || return 0 # The name may be refused.
	run_call "$value"
	breaker reset -- "$name"
}
