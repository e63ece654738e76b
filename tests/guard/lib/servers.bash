# Helpers for the suite of guards that keep their state on a server: load lib/servers
#
# The file's name selects the server: guard-raftd.bats, guard-redis.bats, guard-etcd.bats.

# shellcheck source=tests/dlock/lib/dlock.bash
source "${BASH_SOURCE[0]%/*}/../../dlock/lib/dlock.bash"

# These two functions replace those of dlock.bash, which know only the suites of dlock.
setup_file() {
	[[ ${BATS_TEST_FILENAME##*/} == guard-@(postgres|pgbouncer).bats ]] || return 0
	postgres_start
	[[ ${BATS_TEST_FILENAME##*/} != guard-pgbouncer.bats ]] || pgbouncer_start
}
start_postgres() { connect_postgres; }
start_pgbouncer() { connect_postgres; }

servers_setup() {
	cd "$BATS_TEST_TMPDIR" || exit
	unset DEADLINE SHOAL_GUARDS BACKOFF_TRY
	store=${BATS_TEST_FILENAME##*/guard-}
	store=${store%.bats}
	store=${store%-https}
	"start_$store"
	export RATELIMIT_STORE=$DLOCK_STORE BREAKER_STORE=$PWD/breakers
}

# Succeeds if the store supports rate limits.  Otherwise asserts the error and returns 1.
has_limits() {
	[[ $store == @(etcd|s3) ]] || return 0
	run -78 ratelimit -N api 1/h -- touch ran
	[[ $output == "ratelimit: $store: cannot store rate limits: use a "* &&
	    ! -e ran ]] || exit
	return 1
}

# hold_place NAME N FILE: occupies one of N places until the test writes to the FIFO FILE.
hold_place() {
	mkfifo "$3"
	bulkhead -N "$1" -j "$2" -- sh -c 'touch "$1.ready"; read -r _ <"$1"' - "$3" 3>&- &
	started $!
	wait_for 60 test -e "$3.ready"
}

waiting() { [ "$(dlock who "$1" | grep -c ^waits)" -eq "$2" ]; }

# The TCP port of a stopped raftd can go to the raftd of another test, so it is not used again.
remove_server() {
	stop "$server"
	[ "$store" != raftd ] || export {DLOCK,RATELIMIT}_STORE=http://127.0.0.1:1
}
