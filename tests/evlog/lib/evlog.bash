# Helpers for the suites of evlog: load lib/evlog
#
# Each test has a directory and a store of its own, $EVLOG_STORE, which does not exist yet.
# If SUITE_ON_POSTGRES is set, that store is a schema on the server of tests/lib/postgres.bash; see
# servers/evlog-postgres-suites.bats.

bats_require_minimum_version 1.5.0
# shellcheck source=tests/lib/common.bash
source "${BASH_SOURCE[0]%/*}/../../lib/common.bash"

evlog_setup() {
	cd "$BATS_TEST_TMPDIR" || exit
	export EVLOG_STORE=$BATS_TEST_TMPDIR/s
	store_name=s
	on_postgres || return 0
	skip_if_directory_only
	schema=$(postgres_schema "$SUITE_ON_POSTGRES")
	# shellcheck disable=SC2034 # The suites read it.
	store_name=$schema
	EVLOG_STORE=$(postgres_store "$SUITE_ON_POSTGRES")
}

on_postgres() { [ -n "${SUITE_ON_POSTGRES-}" ]; }
# shellcheck source=tests/lib/postgres.bash
! on_postgres || source "${BASH_SOURCE[0]%/*}/../../lib/postgres.bash"

skip_if_directory_only() {
	local line reason
	while IFS= read -r line; do
		[[ $line != [A-Z]*: ]] || reason=${line%:}
		[ "$line" != $'\t'"$BATS_TEST_DESCRIPTION" ] || skip "by design: $reason"
	done <"$BATS_TEST_DIRNAME/lib/directory_only.txt"
}

remove_store() {
	if on_postgres; then
		sql -c "drop schema if exists $schema cascade" 2>/dev/null
	else
		rm -rf s
	fi
}

# lose_events_from SEQ: removes the end of the log, as a bad disk or an asynchronous failover can.
lose_events_from() {
	if on_postgres; then
		sql -1 -c "delete from $schema.log where seq >= $1" \
		    -c "update $schema.marks set seq = $1 - 1 where seq >= $1"
	else
		truncate -s "$(offset_of "$1")" "$(segment)"
	fi
}

# store_contains TEXT: exits with status 0 if the text is anywhere in the store, and 1 if it is not.
store_contains() {
	if [[ $EVLOG_STORE == postgresql:* ]]; then
		"$POSTGRES_BIN/pg_dump" -a -h 127.0.0.1 -p "$POSTGRES_PORT" -U shoal -n "$schema" \
		    -f "$BATS_TEST_TMPDIR/dump" shop || return 2
		grep -aF "$1" "$BATS_TEST_TMPDIR/dump"
	else
		grep -rlaF "$1" "$EVLOG_STORE"
	fi
}

evlog_teardown() { stop_started; }

# data FROM TO: prints the lines {"n":FROM} to {"n":TO}.
data() { seq -f '{"n":%.0f}' "$1" "$2"; }

# events FROM TO: prints an event for each number N, with the id e-N, type T and data {"n":N}.
events() {
	seq "$1" "$2" | sed 's/.*/{"id":"e-&","type":"T","data":{"n":&}}/'
}

# endless: prints data forever.  The lines are long, so that a pipe buffers only a few of them.
endless() { yes "\"$(printf 'x%.0s' {1..2000})\""; }

# fill STREAM FROM TO [N]: appends events, N per commit (default 10).  Creates a missing store.
fill() { events "$2" "$3" | evlog append "$1" -q --commit "${4-10}" 2>/dev/null; }

# tsv SELECTOR...: prints stream, version, type and data of the selected events, space-separated.
tsv() { evlog read "$@" -o tsv | cut -f 2-4,6 | tr '\t' ' '; }

# digits: prints the number in each line of stdin, all on one line.
# numbers SELECTOR...: prints the number in the data of each selected event, all on one line.
digits() { sed 's/[^0-9]//g' | paste -sd ' '; }
numbers() { evlog read "$@" -o data | digits; }

# receipts_sum FILE...: prints the total number of events that the receipts report as written.
receipts_sum() { jq -s 'map(.count) | add // 0' "$@"; }

lines_in() { wc -l <"$1"; }
has_event() { evlog get "$1" >/dev/null 2>&1; }
# has_lines N FILE: succeeds if the file has at least N lines.
has_lines() { [ "$(lines_in "$2")" -ge "$1" ]; }

# Sequences are 1, 2, 3, ... and in each stream versions are 0, 1, 2, ...: nothing is missing and
# nothing is there twice.
assert_dense() {
	evlog read --all -o tsv | LC_ALL=C awk -F '\t' '
	$1 + 0 != NR { print "sequence " $1 " in line " NR; bad = 1 }
	$3 != versions[$2] + 0 { print $2 " has version " $3 " in line " NR; bad = 1 }
	{ versions[$2] = $3 + 1 }
	END { exit bad }'
}

# Prints the path of the newest segment.
segment() {
	local files=("$EVLOG_STORE"/log/*.evl)
	echo "${files[-1]}"
}

# offset_of SEQ [FILE]: prints the byte offset of an event in its segment.
offset_of() {
	LC_ALL=C grep -ab "^.\{38\}$(printf '%012x' "$1") " "${2-$(segment)}" | cut -d: -f1
}

# mounted COMMAND...: runs the command in a private mount namespace.
mounted() {
	if [ "$(id -u)" -eq 0 ]; then
		unshare -m "$@"
	else
		unshare -Urm "$@"
	fi
}

needs_mount() {
	mkdir -p "$BATS_TEST_TMPDIR/probe"
	mounted mount -t tmpfs none "$BATS_TEST_TMPDIR/probe" 2>/dev/null ||
	    skip "by design: mounting is not permitted here"
}

# hold_lock [BYTE]: starts a process that holds the writer lock, or that byte of the lock file,
# until it is stopped.  Sets $holder to its pid.
hold_lock() {
	if on_postgres; then
		hold_postgres_lock
		return
	fi
	needs perl
	# The call is F_OFD_SETLK with F_WRLCK, and the 64-bit layout of struct flock.
	perl -e 'open F, "+<", $ARGV[0] or die; my $lock = pack("ssx4qqix4", 1, 0, $ARGV[1], 1, 0);
	    fcntl(F, 37, $lock) or die; $| = 1; print "held\n"; sleep 600' \
	    s/lock "${1-0}" >held 3>&- &
	holder=$!
	started $holder
	wait_for 20 test -s held
}

# Holds the writer lock of a PostgreSQL store until the process $holder is stopped.  That psql
# process keeps its transaction open, because its input is a pipe that never reaches EOF.
hold_postgres_lock() {
	rm -f held lock_input
	mkfifo lock_input
	"$POSTGRES_BIN/psql" -XqAt "$POSTGRES_URL" -c "begin; lock $schema.turn in exclusive mode" \
	    -c '\! echo held >held' -f - <>lock_input 3>&- &
	holder=$!
	started $holder
	wait_for 60 test -s held
}

# on_small_disk SIZE SCRIPT: runs the script on a tmpfs of this size.
on_small_disk() {
	needs_mount
	mkdir -p disk
	export -f data events fill receipts_sum assert_dense segment
	! declare -F run_examples >/dev/null || export -f run_examples
	SIZE=$1 SCRIPT=$2 mounted bash -c 'mount -t tmpfs -o size=$SIZE none disk && cd disk &&
	    export EVLOG_STORE=$PWD/s && eval "$SCRIPT"'
}

# on_read_only SCRIPT: runs the script while the store is read-only.  Root ignores file modes, so it
# needs a read-only mount.
on_read_only() {
	! declare -F run_examples >/dev/null || export -f run_examples
	if [ "$(id -u)" -eq 0 ]; then
		needs_mount
		mounted bash -c "mount --bind s s && mount -o remount,ro,bind s && $1"
	else
		chmod -R a-w s
		bash -c "$1"
		chmod -R u+w s
	fi
}

# bad_line LINE [OPTION...]: appends a valid line and then LINE.  Asserts that evlog commits and
# acknowledges the valid line, reports line 2, and exits with status 65.
bad_line() {
	local before line=$1
	shift
	before=$(evlog version a)
	[ "$before" != none ] || before=-1
	printf '%s\n' '{"type":"T","data":{"n":1}}' "$line" >bad_line
	run -65 --separate-stderr evlog append a "$@" <bad_line
	[[ $stderr == "evlog: line 2: "* && ${#stderr_lines[@]} -eq 1 ]]
	[ "$(jq .count <<<"$output")" = 1 ]
	[ "$(evlog version a)" -eq $((before + 1)) ]
}

# Skips the test if strace is unusable. A sanitizer's leak check needs ptrace for itself.
can_trace() {
	[ -z "${SHOAL_SAN-}" ] || skip "by design: sanitizers do not work under strace"
	needs strace
}
