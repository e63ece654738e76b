# Helpers for bats files: load lib/common

# shellcheck source=tests/lib/trace.bash
source "${BASH_SOURCE[0]%/*}/trace.bash"

# jq ARGUMENT...: a test's own queries use the jq from `make deps`, which starts quickly.  The tools
# use the system's jq, and so do functions that are sent to another machine.
quick_jq=${BASH_SOURCE[0]%/*}/../../build/jq/bin/jq
[[ $quick_jq == /* ]] || quick_jq=$PWD/$quick_jq
[ ! -x "$quick_jq" ] || jq() { command "${quick_jq-jq}" "$@"; }

# wait_for SECONDS COMMAND...: repeats the command until it succeeds, for at most SECONDS.  The
# pauses grow from 20 to 250 ms, because most commands poll a server, and constant polling would
# leave the server no processor time to reply.
wait_for() {
	local deadline=$((SECONDS + $1)) ms=20 pause
	shift
	until "$@"; do
		if [ "$SECONDS" -ge "$deadline" ]; then
			echo "waited in vain for: $*" >&2
			return 1
		fi
		printf -v pause 0.%03d "$ms"
		sleep "$pause"
		ms=$((ms < 200 ? ms * 5 / 4 : 250))
	done
}

# with_enough_time MS SCENARIO PRECONDITION...: for a test in which something has to happen before
# a short time limit expires.  Calls the function SCENARIO with $limit ("200ms") and $limit_ms set,
# and doubles the limit until the command PRECONDITION succeeds afterwards.  PRECONDITION only
# checks that the limit was long enough, as in "the command had started".  A failure in SCENARIO
# fails the test and is not retried.
with_enough_time() {
	for ((limit_ms = $1; limit_ms <= 30000; limit_ms *= 2)); do
		limit=${limit_ms}ms
		"$2"
		if "${@:3}"; then return 0; fi
	done
	echo "still false with a limit of $limit: ${*:3}" >&2
	return 1
}

# until_refused COMMAND...: repeats the command until it exits with status 78, because its URL names
# hosts of two different clusters.  A single attempt may miss that, since a client waits only
# briefly for the second host.  Sets $output and $stderr like run.  Removes the file `ran` before
# each attempt.
until_refused() { wait_for 60 is_refused_now "$@"; }
is_refused_now() {
	rm -f ran
	run --separate-stderr "$@"
	[ "${status-}" = 78 ]
}

# free_port: prints an unused TCP port that no other test of this run gets, so a test can keep using
# the address of a server that it has stopped.  The ports are below the kernel's ephemeral range.
# Only a soak run can exhaust them; they are then reused.
free_port() (
	local claims=${BATS_RUN_TMPDIR:+${BATS_RUN_TMPDIR%/*}} port hex tries=0
	claims=${claims:-${TMPDIR:-/tmp}}/claimed-ports
	[ -d "$claims" ] || mkdir -p "$claims"
	set -o noclobber
	while :; do
		port=$((12000 + SRANDOM % 20000))
		{ true >"$claims/$port"; } 2>/dev/null || ((++tries > 100)) || continue
		printf -v hex %04X "$port"
		grep -qs ":$hex " /proc/net/tcp /proc/net/tcp6 || break
	done
	echo "$port"
)

# socket_listens PATH: succeeds if a server is listening on the Unix socket bound as PATH.  The file
# alone does not show that, because it exists before the server calls listen().
socket_listens() {
	awk -v path="$1" '$4 == "00010000" && $8 == path { found = 1 } END { exit !found }' \
	    /proc/net/unix
}

# rounds N: prints how often to repeat a randomized test: N times by default, a tenth of N with
# ROUNDS=few, and ten times N in a soak run.
rounds() {
	if [ -n "${SOAK-}" ]; then
		echo $(($1 * 10))
	elif [ -n "${SHOAL_FEW_ROUNDS-}" ]; then
		echo $((($1 + 9) / 10))
	else
		echo "$1"
	fi
}

# gone PID: succeeds if the process has exited.  A zombie counts, because process 1 of a container
# may never reap it.  A zombie main thread does not count while other threads still run.
gone() {
	local stat fields
	kill -0 "$1" 2>/dev/null || return 0
	{ read -r stat <"/proc/$1/stat"; } 2>/dev/null || return 1
	read -ra fields <<<"${stat##*) }"
	[[ ${fields[0]} == Z && ${fields[17]} -le 1 ]]
}

# exits_with STATUS COMMAND...: checks the exit status.  It is a lighter form of `run` for loops.
exits_with() {
	local want=$1 got=0
	shift
	"$@" || got=$?
	[ "$got" -eq "$want" ] || {
		echo "exit $got, wanted $want: $*" >&2
		return 1
	}
}

# non_loopback_address: prints an IPv4 address of this machine that other hosts may reach.  A client
# that connects from it does not count as local.
non_loopback_address() {
	local a
	for a in $(hostname -I 2>/dev/null); do
		[[ $a == *:* ]] || {
			echo "$a"
			return
		}
	done
	skip 'by design: this machine has no address but loopback'
}

# wake PID: continues the process if a signal has stopped it.  A sanitizer also stops an exiting
# process while it scans it, and such a process must stay stopped.
wake() { ! grep -qs '^State:.T (stopped)' "/proc/$1/status" || kill -CONT "$1" 2>/dev/null || :; }

# stop PID: terminates a background process of this test and waits for it.  -PID kills a group.
stop() {
	local signal=TERM
	wake "$1"
	# Consul ignores a SIGTERM during its startup, which ends some time after its first replies.
	if [[ $1 == -* ]] || grep -qsx consul "/proc/$1/comm"; then signal=KILL; fi
	kill -"$signal" -- "$1" 2>/dev/null || :
	wait "${1#-}" 2>/dev/null || :
}

# started PID: registers a background process, so that stop_started terminates it in teardown.
children=()
started() { children+=("$1"); }
stop_started() {
	local pid
	for pid in "${children[@]}"; do stop "$pid"; done
}

# needs COMMAND...: skips the test if a command is not installed.  CI counts such a skip as a
# failure.
needs() {
	local command
	for command; do
		type -P "$command" >/dev/null || skip "$command is not installed"
	done
}

# faketime [-m] -f TIME COMMAND...: replaces the faketime program, which fails if an earlier process
# with the same pid has left a semaphore in /dev/shm.  The library leaves many such semaphores, but
# ignores them.
# shellcheck disable=SC2016 # the loader expands $LIB
faketime() {
	local variant=
	local -x ASAN_OPTIONS=${ASAN_OPTIONS-}:verify_asan_link_order=0
	[ "$1" != -m ] || { variant=MT; shift; }
	LD_PRELOAD='/usr/$LIB/faketime/libfaketime'$variant.so.1 FAKETIME=$2 "${@:3}"
}

# use_noon_zone: selects a time zone in which it is about noon, so that the local date cannot change
# during the test.  A `dlock --once` slot of any number of whole days ends at local midnight.
# Commands on other hosts need TZ=$noon_zone, because they do not inherit the environment.
noon_zone=NOON$((EPOCHSECONDS / 3600 % 24 - 12))
use_noon_zone() { export TZ=$noon_zone; }

# Skips the test if no pseudo-terminal is available, as can happen on a minimal system.
needs_terminal() {
	script -qec true /dev/null </dev/null >/dev/null 2>&1 || skip "no pseudo-terminals here"
}

needs_pid_namespace() {
	unshare -pf --mount-proc true 2>/dev/null || skip 'by design: only root can be process 1'
}

# needs_cgroup: skips the test unless dlock can create control groups here.
needs_cgroup() {
	dlock doctor --json | jq -e 'select(.about == "cgroup") | .state == "ok"' >/dev/null ||
	    skip "by design: $(dlock doctor --json | jq -r 'select(.about == "cgroup") | .text')"
}

# assert_usage_errors TOOL: runs the tool with each line of stdin as its arguments, and checks that
# it exits with status 64 and prints a one-line error.
assert_usage_errors() {
	local line
	while IFS= read -r line; do
		eval "run --separate-stderr $1 $line" </dev/null
		[[ $status -eq 64 && -z $output && ${#stderr_lines[@]} -eq 1 ]] || {
			echo "$1 $line: $status '$output' '$stderr'"
			return 1
		}
	done
}

# lint_metrics FILE: checks the rules of `promtool check metrics`.  Each family is contiguous and
# has one HELP and one TYPE before its samples.  Counters, and only counters, end in _total.  Names
# use base units, and no line is truncated.
lint_metrics() {
	awk '
	function bad(what) { print FNR ": " what ": " $0; failed = 1 }
	$2 == "HELP" { if (help[$3]++) bad("a second HELP"); if (NF < 4) bad("no text"); next }
	$2 == "TYPE" {
		if (type[$3] != "" || !help[$3]) bad("TYPE without HELP, or a second one")
		type[$3] = $4; family = $3
		if (($4 == "counter") != ($3 ~ /_total$/)) bad("_total is for counters")
		if ($3 ~ /_(ms|ns|us|milliseconds|minutes|kb|mb|gauge|counter|histogram)(_|$)/)
			bad("not a base unit")
		if ($3 !~ /^[a-z][a-z0-9_]*$/ || $3 !~ /_/) bad("a name")
		next
	}
	/^#/ { bad("a comment"); next }
	{
		name = $1; sub(/{.*/, "", name)
		if (type[family] == "histogram") sub(/_(bucket|sum|count)$/, "", name)
		if (name != family) bad("not of the family before it")
		if (seen[$1]++) bad("a second sample")
		if ($NF !~ /^[0-9.e+-]+$/) bad("a value")
	}
	END { exit failed }' "$1"
	[ "$(tail -c 1 "$1" | od -An -c | tr -d ' ')" = '\n' ]
}

# flip_bit FILE OFFSET [BIT]: inverts one bit (default 0) of the byte at OFFSET, in place.
flip_bit() {
	local byte
	[ -w "$1" ] || chmod u+w "$1"
	byte=$(od -An -tu1 -j "$2" -N 1 "$1")
	# shellcheck disable=SC2059 # the format is the byte
	printf "\\x$(printf %02x $((byte ^ (1 << ${3-0}))))" |
	    dd of="$1" bs=1 seek="$2" conv=notrunc status=none
}

# use_state_dir_for_locks: makes $STATE_DIRECTORY the default store for locks, for a test that needs
# DLOCK_STORE to be unset.  Root would otherwise use the machine's /var/lib/shoal.
use_state_dir_for_locks() {
	unset DLOCK_STORE
	mkdir -p "$STATE_DIRECTORY"
	echo 0 >"$STATE_DIRECTORY/.floor"
}
