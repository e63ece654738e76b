# server: `vigil serve` and hosts that report to it.
#
# bats: load lib/server     server_setup, server_teardown; each in the test's own directory

# shellcheck source=tests/lib/common.bash
source "${BASH_SOURCE[0]%/*}/../../lib/common.bash"

server_setup() {
	cd "$BATS_TEST_TMPDIR" || exit
	export VIGIL_STORE=$PWD/store TZ=UTC
	servers=()
}
server_teardown() {
	local pid
	if [ -z "${BATS_TEST_COMPLETED-}${BATS_TEST_SKIPPED-}" ] && [ -n "${at-}" ]; then
		curl -s -m 2 "$at/v1/jobs" | jq -c '{untold, notes, jobs: .list[:5]}' || :
		tail -n 20 log || :
	fi
	for pid in "${servers[@]}"; do stop "$pid"; done
}

# serve [OPTION...]: starts the server on $listen (default 127.0.0.1) and waits until it listens.
# Sets $at to its URL and $server to its pid.
serve() {
	rm -f port
	vigil serve --listen "${listen-127.0.0.1}:$(free_port)" --port-file port --gather 0 "$@" \
	    2>>log 3>&- &
	server=$!
	servers+=("$server")
	wait_for 60 serves_or_ended
	[ -s port ] || {
		cat log
		return 1
	}
	at=http://${listen-127.0.0.1}:$(<port)
}
serves_or_ended() { [ -s port ] || gone "$server"; }

# stamp SECONDS: prints the time that many seconds from now, in the format of records.
stamp() { printf '%(%FT%T)T.000000Z' $((${now-EPOCHSECONDS} + $1)); }

# word HOST [JSON-MEMBER...]: prints a heartbeat, which is the first line of a report.
word() {
	local host=$1 more
	shift
	printf '{"host":"%s","time":"%s","boot_ns":"%s","boot_id":"%032d","complete":true' \
	    "$host" "$(stamp 0)" "$((EPOCHSECONDS * 1000000000))" 7
	for more; do printf ',%s' "$more"; done
	printf '}\n'
}

# ended HOST JOB BEGIN TOOK STATUS [OUTPUT [EVERY]]: prints a RunEnded record.  BEGIN is in seconds
# from now, TOOK is in seconds, and OUTPUT is a JSON string without its quotes.
ended() {
	local now=$EPOCHSECONDS # All timestamps of the record must use the same base.
	printf '{"type":"RunEnded","id":"%s-%s%s","data":{"host":"%s","user":"root","job":"%s"' \
	    "$2" "$EPOCHSECONDS" "$3" "$1" "$2"
	printf ',"begin":"%s","every":"%s","due":"%s","grace_ms":3600000' \
	    "$(stamp "$3")" "${7-24h}" "$(stamp $(($3 + 86400)))"
	printf ',"end":"%s","took_ms":%s,"status":%s,"output":"%s"}}\n' \
	    "$(stamp $(($3 + $4)))" "$(($4 * 1000))" "$5" "${6-}"
}

# with JSON-OBJECT: adds members to the record on stdin.
with() { jq -c ".data += $1"; }

# receiver NAME REPLY...: an HTTP server at $receiver with these replies (tests/programs/answers.c),
# which logs its requests in the file NAME.
receiver() {
	printf '%s\n' "${@:2}" >"$1.script"
	ANSWERS_LOG_AUTHORIZATION=1 "$B/tests/programs/answers" "$1.port" "$1.script" "$1" 3>&- &
	servers+=($!)
	wait_for 60 test -s "$1.port"
	# shellcheck disable=SC2034 # for the test
	receiver=127.0.0.1:$(<"$1.port")
}

# report: sends stdin to the server as a report, and prints the reply.
report() { curl -sS -m 60 --data-binary @- "$at/v1/report"; }

# json PROGRAM [PATH]: requests PATH (default /v1/jobs), and prints the reply through jq.
json() { curl -sS -m 60 "$at${2-/v1/jobs}" | jq -r "$1"; }
