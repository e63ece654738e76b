# killed: checks that a command keeps its guarantees when it is killed at any of its system calls.
#
# bats: load lib/killed
#
#	@test "evlog append: a retry after a kill stores the event once" {
#		world() { evlog init --segment-size 1M; }
#		victim() { echo 1 | evlog append s -t T -i one; }
#		promise() { victim; [ "$(evlog read s -o data)" = 1 ]; }
#		killed_at_each_call
#	}
#
# A test's name has the form "VERB[, VERB...]: RESULT".  Each VERB includes the tool's name, and
# RESULT says what holds after a kill, and in which use case.  tests/cross/killed.bats reads the
# verbs to check that every verb that writes has such a test.  A failure prints the name as a quoted
# regular expression, so use no punctuation other than "-", "_", "," and ":".
#
# world    Creates the initial state, once, in an empty directory.  Each kill gets a copy of it.
# victim   Runs the command.  At one system call (tests/programs/kill_at.c), one of our processes is
#          killed alone, is killed with all other processes that the command started, or gets
#          SIGTERM.  Set $programs to a program to kill only that program.  Set kill_all=no to
#          never kill all processes.
# promise  Fails unless the resulting state is correct.  It continues as a user would, and can read
#          the victim's $status and the files out and err.  Its time limit is 60 seconds.
#          Afterwards all processes must exit, and every file must either also exist after a run
#          without a kill or have a path that matches the regular expression $may_stay.
#
# $key is a name that differs for each kill.  Use it for data on a server, which is not reset
# between kills; see start_dev_node.
#
# These functions run in a separate shell with -eu and pipefail, which also has the functions named
# in $helpers.  `make check-all` tests a sample of the calls, chosen by a seed, and
# `make soak TEST=killed` tests all of them.  A failure prints the command that reproduces it:
#
#   KILL_AT='0.1:27' make check TEST='^evlog append: a retry after a kill stores the event once$'
#
# KILL_AT names a process and the number of its call.  It ends in "-a" if all processes were killed,
# and in "-s 15" if the process got SIGTERM.

bats_require_minimum_version 1.5.0
# shellcheck source=tests/lib/common.bash
source "${BASH_SOURCE[0]%/*}/common.bash"

# A kill does not lose unsynced writes, so these tests need no real syncs.  They run in memory if
# there is room.
killed_setup() {
	local old
	scratch=$BATS_TEST_TMPDIR
	for old in /dev/shm/shoal-killed.*; do
		[ ! -d "$old" ] || kill -0 "${old##*.}" 2>/dev/null || rm -rf "$old"
	done
	! mkdir "/dev/shm/shoal-killed.$$" 2>/dev/null || scratch=/dev/shm/shoal-killed.$$
	cd "$scratch" || exit
	[ -z "${SHOAL_SAN-}" ] || skip "by design: sanitizers do not work under a tracer"
	"$B/tests/programs/kill_at" calls - true 2>/dev/null ||
	    skip "by design: processes cannot be traced here"
	export EVLOG_STORE=s SAGARUN_STORE=sagas DLOCK_STORE=locks
	may_stay='\.tmp\.[0-9]+$' # files that were being written; see shoal(7)
	helpers=()
	programs=$B
	servers=()
	kill_all=yes
	kill_draws=2
}

killed_teardown() {
	end_servers
	cd / && rm -rf "${scratch:?}"
}

end_servers() {
	local pid
	for pid in "${servers[@]}"; do stop "$pid"; done
}

# start_dev_node raftd|chordd [OPTION...]: starts a node that all commands of the test use.  It is
# never killed.
start_dev_node() {
	"$1" --dev --listen "127.0.0.1:$(free_port)" --port-file port "${@:2}" 2>served 3>&- &
	servers+=($!)
	wait_for 60 test -e port
	export RAFTD_STORE CHORDD_STORE
	RAFTD_STORE=http://127.0.0.1:$(<port)
	CHORDD_STORE=$RAFTD_STORE
}

# run_callback FUNCTION: runs world, victim or promise in a new shell, and reports a failed command.
run_callback() {
	# shellcheck disable=SC2016 # the inner shell expands the variables
	timeout -k 1 60 bash -Eeuo pipefail -c '
	trap "echo \"failed (\$?): \$BASH_COMMAND\" >&2" ERR
	source ../row
	"$1"' - "$1"
}

# run_victim POINT [OPTION...]: runs the victim in a new copy of the world, kills it at POINT,
# checks the promise, and prints any errors.
run_victim() {
	local point=$1
	shift
	rm -rf here
	cp -a world here
	cd here || return
	status=0
	export key=key$((turn += 1))
	"$B/tests/programs/kill_at" -d "$programs" "$@" ../calls "$point" \
	    bash -uc 'source ../row; victim' >../out 2>../err </dev/null 3>&- || status=$?
	export status KILL_MODE="$*"
	run_callback promise >../judged 2>&1 3>&- || {
		echo "the promise is broken, exit $?"
		cd .. && return 1
	}
	cd .. || return
	flock calls true
	# A process substitution is avoided: bash remembers its pid, which a long soak run reuses.
	(shopt -s globstar dotglob && cd here && printf '%s\n' **) >listing
	mapfile -t files <listing
	! grep -E '^(hangs|left) ' calls
}

# print_leftover_files: prints the files that exist now but not after a run without a kill.
print_leftover_files() {
	local file
	for file in "${files[@]}"; do
		[[ -n ${usual[$file]-} || $file =~ $may_stay ]] || echo "is left: $file"
	done
}

# check_kill_point POINT [OPTION...]: tests one kill, and prints any errors and how to reproduce
# them.
check_kill_point() {
	local wrong
	run_victim "$@" >wrong || :
	print_leftover_files >>wrong
	wrong=$(<wrong)
	[ -z "$wrong" ] || {
		echo "$BATS_TEST_DESCRIPTION: $wrong"
		echo "  $(grep '^killed' calls) ${*:2}"
		echo "  KILL_AT='$*' make check TEST='^$BATS_TEST_DESCRIPTION\$'"
		tail -n 5 err judged
		return 1
	}
}

killed_at_each_call() {
	local -A usual=()
	local files=() points=() point seed=${SEED-$RANDOM} failed=0 turn=0
	mkdir here
	declare -f world victim promise "${helpers[@]}" >row
	(cd here && run_callback world) 3>&-
	cp -a here world # the files may contain their own absolute path
	run_victim - || {
		echo "nobody was killed: $(tail -n 5 err judged)"
		return 1
	}
	for point in "${files[@]}"; do usual[$point]=1; done
	mapfile -t points < <(sed -n 's/^\([0-9.]*:[0-9]*\) .*/\1\n\1 -a\n\1 -s 15/p' calls)
	[ "$kill_all" = yes ] || mapfile -t points < <(printf '%s\n' "${points[@]}" | grep -v -- -a)
	if [ -n "${KILL_AT-}" ]; then
		points=("$KILL_AT")
	elif [ -z "${SOAK-}" ]; then
		echo "SEED=$seed"
		mapfile -t points < <(printf '%s\n' "${points[@]}" |
		    awk -v seed="$seed" 'BEGIN { srand(seed) } { print rand() "\t" $0 }' |
		    sort -g | cut -f 2 | head -n "$kill_draws")
	fi
	for point in "${points[@]}"; do
		# shellcheck disable=SC2086 # $point may include options, which must be split
		check_kill_point $point || failed=$((failed + 1))
		[ "$failed" -lt 5 ] || break # further failures would repeat the same error
	done
	echo "# ${#points[@]} kills, $failed failed"
	[ -z "${SOAK-}" ] || echo "# $BATS_TEST_DESCRIPTION: ${#points[@]} kills" >&3
	[ "$failed" -eq 0 ]
}
