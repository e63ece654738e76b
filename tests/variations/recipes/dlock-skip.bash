# Skip a job while its previous run is still going.  One call has been skipped already.
page=docs/reference/dlock.1.md quote='dlock -n -E 0 backup'
properties='job input skips'
tool='dlock -n -E 0 "$name"'
prepare() {
	sleep infinity >/dev/null &
	local holder=$!
	started $holder
	dlock hold --pid $holder -- "$name" >/dev/null || return 0 # The name may be refused.
	run_call "$value"
	stop $holder
	dlock -- "$name" true
}
