# Helpers for the suites of the guards: load lib/guard
bats_require_minimum_version 1.5.0
# shellcheck source=tests/lib/common.bash
source "${BASH_SOURCE[0]%/*}/../../lib/common.bash"

# Each test has a directory of its own.
guard_setup() {
	cd "$BATS_TEST_TMPDIR" || exit
	unset DEADLINE SHOAL_GUARDS BACKOFF_TRY
}

guard_teardown() {
	stop_started
}

has_line() { grep -qxF -e "$2" "$1" 2>/dev/null; }

# Creates the script `long`.  It writes its pid to the file $1, and the pid of a child in a separate
# session to $1.child.  Both processes run until they are killed.
long_command() {
	cat >long <<-'END'
	setsid sleep 1000 &
	echo $! >"$1.child"
	echo $$ >"$1.new"
	mv "$1.new" "$1"
	wait
	END
}

# has_ended PID: succeeds if the process has exited, even if it is a zombie.
has_ended() { gone "$1" || grep -q '^State:.Z' "/proc/$1/status" 2>/dev/null; }

# both_ended FILE: succeeds if the script `long` and its child have both exited.
both_ended() { has_ended "$(<"$1")" && has_ended "$(<"$1.child")"; }
