# ping: requests to /ping/, and a server whose clock the test moves.
#
# bats: load lib/ping       after lib/server
# shellcheck disable=SC2154 # $at comes from server.bash

# ping PATH [CURL-ARGUMENT...]: prints the HTTP status, and leaves the reply in the file body.
ping() { curl -s -m 60 -o body -w '%{http_code}' "${@:2}" "$at/ping/$1"; }

# serve_with_clock [OPTION...]: like serve, with a clock that pass_minutes moves.  Alerts go to a
# webhook.  Do not pass --notify: a child that is forked while another thread holds the mutex of
# libfaketime blocks forever when it reads the clock.
serve_with_clock() {
	[ -z "${SHOAL_SAN-}" ] || skip 'by design: sanitizers want to be loaded first'
	needs faketime
	if [ ! -e hook ]; then
		echo 200 >hook.script
		"$B/tests/programs/answers" hook hook.script hook.requests 3>&- &
		servers+=($!)
		wait_for 60 test -s hook
	fi
	set_offset "${offset-0}"
	LD_PRELOAD=$(faketime -m -f +0 printenv LD_PRELOAD) FAKETIME_NO_CACHE=1 \
	    FAKETIME_TIMESTAMP_FILE=$PWD/clock serve --webhook "http://127.0.0.1:$(<hook)/" "$@"
}

# alerts: prints the summary of each alert that the server of serve_with_clock has sent.  A
# step of the clock can make a delivery time out, and its retry does not count.
alerts() {
	grep -so '{.*' hook.requests |
	    jq -rs '[.[].alerts[]] | unique_by([.labels, .status, .startsAt])[].annotations.summary'
}
has_alert() { [[ $(alerts) == *"$1"* ]]; }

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

# call METHOD PATH [CURL-ARGUMENT...]: sends a request with the token "write", prints the HTTP
# status, and leaves the reply in the file body.
call() {
	curl -s -m 60 -o body -w '%{http_code}' -X "$1" -H 'Authorization: Bearer write' \
	    "${@:3}" "$at$2"
}

# job NAME FILTER: applies a jq filter to everything that is known of a ping job.
job() {
	curl -sS -m 60 -H 'Authorization: Bearer write' "$at/v1/job?host=ping&user=ping&job=$1" |
	    jq -r "$2"
}
state_of() { job "$1" .job.state; }

# job_names: prints the names of all jobs on one line.
job_names() {
	curl -sS -m 60 -H 'Authorization: Bearer write' "$at/v1/jobs" |
	    jq -r '[.list[].job] | sort | join(" ")'
}

hash_of() { printf %s "$1" | b2sum -l 256 | cut -d ' ' -f 1; }

# make_tokens: writes the file tokens, in which the name of each right is a token with that right.
make_tokens() {
	local right
	for right in ping add read write; do
		echo "$right $(hash_of $right) $right"
	done >tokens
}
