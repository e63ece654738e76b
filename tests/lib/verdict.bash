# verdict: helpers for tests of what dlock and the guards report to an enclosing vigil run.

# verdict COMMAND...: runs it under vigil run, and prints its exit status and the recorded reason
# for the skip, or "-".  The record is left in the file `record`.
verdict() {
	local status=0
	vigil run -s "$PWD/verdicts" job -- "$@" >>verdict.out 2>&1 || status=$?
	vigil log -s "$PWD/verdicts" -n 1 --json job >record
	echo "$status $(jq -r 'if .failed then "failed" else .skipped // "-" end' record)"
}

# verdict_is 'STATUS REASON' COMMAND...: checks the command's exit status and the skip reason that
# vigil run has recorded for it.
verdict_is() {
	local got
	got=$(verdict "${@:2}")
	[ "$got" = "$1" ] || {
		echo "wanted '$1', got '$got': $(cat record verdict.out)"
		return 1
	}
}

# Writes the program ./on: `./on HOST COMMAND...` runs the command under that host name.
needs_host_names() {
	local options=-u
	[ "$(id -u)" = 0 ] || options='-cu --keep-caps'
	cat >on <<-END
	#!/bin/sh
	exec unshare $options sh -c 'hostname "\$0" && exec "\$@"' "\$@"
	END
	chmod +x on
	[ "$(./on other uname -n 2>/dev/null)" = other ] ||
	    skip 'by design: this system permits no namespace for host names'
}
