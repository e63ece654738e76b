# Helpers for the tests of submit, work and wait: load lib/jobs

# shellcheck disable=SC1091 # That file is checked separately.
source "${BASH_SOURCE[0]%/*}/sagarun.bash"

# Creates a store and two commands for jobs.  `./note WORD` writes WORD to the file did.
# `./gate WORD` does so too, waits for the file go or go-WORD, and then writes "WORD.".
jobs_setup() {
	sagarun_setup
	export EVLOG_STORE=$SAGARUN_STORE
	printf '%s\n' '#!/bin/sh' 'printf "%s\n" "$*" >>did' >note
	printf '%s\n' '#!/bin/sh' 'echo "$1" >>did' \
	    'until [ -e go ] || [ -e "go-$1" ] || [ -e stop ]; do sleep 0.05; done' \
	    'echo "$1." >>did' >gate
	chmod +x note gate
}

jobs_teardown() {
	sagarun_teardown
	stop_started
}

# Replaces the store by one that other users can write.
share_store() {
	rm -r "$SAGARUN_STORE"
	evlog init --shared "$SAGARUN_STORE"
	if [ "$(id -u)" -eq 0 ]; then
		chgrp -R 65534 "$SAGARUN_STORE"
	else
		chmod 1777 "$SAGARUN_STORE"
	fi
}

# submit ID ARGUMENT...: submits a job with this id, and prints nothing.
submit() { sagarun submit -q -i "$@" >/dev/null; }

# drain ARGUMENT...: runs a worker until no job is due.
drain() { timeout -k 5 120 sagarun work --drain "$@" 3>&-; }

# start_worker ARGUMENT...: starts a worker that appends its messages to worker.err.  $worker is
# its process id.
start_worker() {
	sagarun work "$@" 2>>worker.err 3>&- &
	worker=$!
	started "$worker"
}

# worker_exits_with STATUS: waits for the last worker that was started.
worker_exits_with() {
	wait_for 60 gone "$worker"
	exits_with "$1" wait "$worker"
}

# Prints the process ids of the runners of $worker.
runners() { pgrep -P "$worker" -x shoal-runner; }

# Succeeds if $worker waits for new events.  With a server it needs no process for that, so its
# entry in the list of workers counts instead.
worker_is_ready() {
	if [[ $SAGARUN_STORE == postgresql:* ]]; then
		sql -c "select holder from $(postgres_schema).lock_holds" | grep -q ":$worker\""
	else
		pgrep -P "$worker" -x shoal-watch >/dev/null
	fi
}

# await ID...: waits until the jobs have committed.
await() { sagarun wait -w 60s "$@"; }

# await_line LINE: waits until a step has written this line to the file did.
await_line() { wait_for 60 grep -qsxF -- "$1" did; }

# ids [STATE]: prints the ids of all sagas, or of those in this state, sorted and on one line.
# shellcheck disable=SC2120 # the tests pass a state
ids() { sagarun list ${1:+--state "$1"} | cut -d ' ' -f 1 | sort | paste -sd ' '; }

has_ids() { [ "$(ids)" = "$*" ]; }

# job_has ID FILTER: the jq filter is true for the job's object in `sagarun list --json`.
job_has() {
	sagarun list --json | jq -se --arg id "$1" "map(select(.id == \$id))[0] | $2" >/dev/null
}

# append_record ID TYPE JSON: writes a record to a journal, as any writer of the store can.
append_record() { evlog append -q "saga-$1" -t "$2" <<<"$3"; }

# append_begun ID DEFINITION [DIR [WORKER]]: writes the record with which a worker begins a job.
append_begun() {
	append_record "$1" SagaBegun "$(printf \
	    '{"token":"1","saga":"s","worker":"%s","dir":"%s","params":{},"definition":%s}' \
	    "${4:-$HOSTNAME:1}" "${3:-$PWD}" "$2")"
}

# define_inner STEPS [KEYS]: like define, for the file inner.json.
define_inner() { printf '{"saga":"inner",%s"steps":[%s]}\n' "${2:+$2,}" "$1" >inner.json; }

# fails_with STATUS TEXT COMMAND...: the command exits with this status, and its standard error
# contains the text.  Sets $output and $stderr like run.
fails_with() {
	run --separate-stderr "${@:3}"
	[[ $status -eq $1 && $stderr == *"$2"* ]] || {
		echo "${*:3}: status $status, '$stderr'; expected status $1, '$2'" >&2
		return 1
	}
}

# usage_errors VERB: each line of stdin is "ARGUMENTS | TEXT".  The verb must exit with status 64
# and print only a message with that text.  This function avoids `run`, which is slower.
usage_errors() {
	local line code
	while IFS= read -r line; do
		code=0
		eval "timeout 60 sagarun $1 ${line%% | *}" </dev/null >out 2>err || code=$?
		[[ $code -eq 64 && ! -s out && $(<err) == *"${line#* | }"* ]] || {
			echo "$1 $line: status $code, '$(<out)', '$(<err)'" >&2
			return 1
		}
	done
}

# on_terminal COMMAND: runs a shell command on a pseudo-terminal, and prints its output.
on_terminal() { script -qec "$1" /dev/null </dev/null | tr -d '\r'; }
