# ping: requests to /ping/, and a server whose clock the test moves.
#
# bats: load lib/ping       after lib/server
# shellcheck disable=SC2154 # $at comes from server.bash

# ping PATH [CURL-ARGUMENT...]: prints the HTTP status, and leaves the reply in the file body.
ping() { curl -s -m 60 -o body -w '%{http_code}' "${@:2}" "$at/ping/$1"; }

# serve_with_clock [OPTION...]: as serve, for pass_minutes.
serve_with_clock() {
	[ -z "${SHOAL_SAN-}" ] || skip 'by design: sanitizers want to be loaded first'
	needs faketime
	set_offset "${offset-0}"
	LD_PRELOAD=$(faketime -m -f +0 printenv LD_PRELOAD) FAKETIME_NO_CACHE=1 \
	    FAKETIME_TIMESTAMP_FILE=$PWD/clock serve "$@"
}

set_offset() {
	offset=$1
	echo "+$offset" >clock.new
	mv clock.new clock
}

# pass_minutes COUNT: moves the server's clock in steps of two minutes at most.  After a longer step
# the server would conclude that its machine was asleep.
pass_minutes() {
	local left step
	for ((left = $1; left > 0; left -= step)); do
		step=$((left > 1 ? 2 : 1))
		set_offset $((offset + 60 * step))
		# The reply to the first request is sent before the work that it causes.
		curl -sf -m 60 --retry 3 --retry-all-errors "$at/healthz" "$at/healthz" >/dev/null
	done
}
