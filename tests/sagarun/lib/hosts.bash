# Helpers for tests of workers on several hosts: load ../lib/hosts
#
# A host is a set of processes with the same $TEST_HOST in their environment, and with a local
# directory of their own.

# shellcheck disable=SC1091 # Those files are checked separately.
source "${BASH_SOURCE[0]%/*}/jobs.bash"
# shellcheck disable=SC1091
source "${BASH_SOURCE[0]%/*}/../../lib/faults.bash"

# Creates the command `./attempt WORD`.  It writes "WORD-HOST" to the file did, and waits for the
# file go-HOST.  It writes WORD to the file overlaps if another attempt with this word is running.
# $ON_TERM is its trap for TERM.
hosts_setup() {
	jobs_setup
	cat >attempt <<-'END'
	#!/bin/sh
	host=${TEST_HOST##*/}
	exec 9>>"lock-$1"
	flock -n 9 || echo "$1" >>overlaps
	trap "${ON_TERM--}" TERM
	echo "$1-$host" >>did
	until [ -e "go-$host" ] || [ -e stop ]; do sleep 0.05 9>&-; done
	END
	chmod +x attempt
}

hosts_teardown() {
	kill_host a
	kill_host b
	jobs_teardown
	end_proxy
}

# on HOST COMMAND...: runs a command or function on a host.
on() { TEST_HOST=$PWD/$1 SAGARUN_KEYS=$PWD/keys-$1 "${@:2}"; }

# host_processes HOST [NAME]: prints the process ids of a host, or only those with this name.
host_processes() {
	local file
	grep -lszxF "TEST_HOST=$BATS_TEST_TMPDIR/$1" /proc/[0-9]*/environ | while read -r file; do
		[ -z "${2-}" ] || grep -qsx "$2" "${file%/*}/comm" || continue
		echo "${file//[^0-9]/}"
	done
}

# signal_host SIGNAL HOST [NAME]: signals all processes of a host, or only those with this name.
signal_host() { host_processes "${@:2}" | xargs -r kill "-$1" 2>/dev/null || :; }

has_no_process() { [ -z "$(host_processes "$@")" ]; }

# Stops all processes of a host.  This repeats, because they may fork in the meantime.
freeze_host() { wait_for 60 is_frozen_after_stop "$1"; }
is_frozen_after_stop() {
	local pid
	signal_host STOP "$1"
	for pid in $(host_processes "$1"); do
		! grep -qs '^State:.[RS]' "/proc/$pid/status" || return
	done
}

# Kills a host like a power failure, so that no process can react to the death of another process.
kill_host() {
	! has_no_process "$1" || return 0
	freeze_host "$1"
	signal_host KILL "$1"
	wait_for 60 has_no_process "$1"
}

# Starts a proxy with the link db, and sets $proxied to the URL of the store through that link.
start_database_proxy() {
	start_proxy "db=127.0.0.1:$POSTGRES_PORT"
	# shellcheck disable=SC2034 # tests use it
	proxied=${SAGARUN_STORE/:$POSTGRES_PORT/:$(link_port db)}
}

# ends ID: prints why each attempt of a saga has ended, on one line.
ends() { events "$1" StepEnded | jq -r .why | paste -sd ' '; }
