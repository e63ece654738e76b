# A cluster of hosts in network namespaces, with faults and checks: load ../lib/cluster
#
# Its hosts are two PostgreSQL servers, 16 writers, 4 workers, a submitter, a follower and an
# operator.  A bridge in another namespace connects them, so the machine's network is not changed.
# The hosts share the test's directory; cluster_client.sh describes the files in it.
# shellcheck disable=SC2034,SC2153 # The POSTGRES_ variables belong to postgres.bash.

# shellcheck disable=SC1091 # Those files are checked separately.
source "${BASH_SOURCE[0]%/*}/hosts.bash"

cluster_client=${BASH_SOURCE[0]%/*}/cluster_client.sh
writers=(writer{1..16})
workers=(worker{1..4})
lease=4s
patience=180 # The longest wait for any condition, in seconds.

# ---- The network.

# add_namespace NAME SCRIPT [ARGUMENT]...: creates a network namespace, and runs the script in it.
# A sleeping process keeps the namespace alive.
add_namespace() {
	on network unshare -n sh -ec "$2"'
	    echo $$ >"$0.pid"; exec sleep infinity' "$1" "${@:3}" 3>&- &
	disown
}

namespace_of() { echo "/proc/$(<"$1.pid")/ns/net"; }

# at HOST COMMAND...: runs a program in the network of a host.
at() { on "$1" nsenter "--net=$(namespace_of "$1")" "${@:2}"; }

# create_network HOST...: the hosts get the addresses 192.0.2.1, 192.0.2.2 and so on.
create_network() {
	local host number=0
	add_namespace switch 'ip link add name lan up type bridge'
	wait_for "$patience" test -s switch.pid
	for host; do
		add_namespace "$host" 'ip link add name eth0 type veth peer name "$0" netns "$1"
		    ip address add "$2/24" dev eth0
		    ip link set dev eth0 up
		    ip link set dev lo up' "$(<switch.pid)" "192.0.2.$((++number))"
	done
	for host; do wait_for "$patience" test -s "$host.pid"; done
	connect_links "$@"
}

connect_links() { printf 'link set dev %s master lan up\n' "$@" | at switch ip -batch -; }

# cut_links HOST...: drops all packets of the hosts.  Neither end of a connection is notified.
cut_links() {
	local host
	printf 'link set dev %s nomaster\n' "$@" | at switch ip -batch -
	for host; do
		[[ $(at switch ip -o link show dev "$host") != *' master lan '* ]]
		echo "$host" >>cuts
	done
}

# ---- The servers.

# use_server HOST: selects the server for postgres_ctl and admin_sql.
use_server() {
	POSTGRES_DIR=${server_dirs[$1]}
	POSTGRES_NETNS=$(namespace_of "$1")
}

has_rows() { [ -n "$(admin_sql -c "select 1 from $1")" ]; }

start_servers() {
	POSTGRES_NETNS=$(namespace_of primary)
	postgres_start "listen_addresses='*'" wal_keep_size=1GB wal_retrieve_retry_interval=100ms
	server_dirs=([primary]=$POSTGRES_DIR [standby]=$POSTGRES_DIR/standby)
	printf 'host %s all 192.0.2.0/24 trust\n' all replication >>"$POSTGRES_DIR/data/pg_hba.conf"
	postgres_ctl restart

	use_server standby
	as_postgres "$POSTGRES_BIN/pg_basebackup" -h 192.0.2.1 -p "$POSTGRES_PORT" -U postgres \
	    -D "$POSTGRES_DIR/data" -R -c fast --no-sync
	echo "unix_socket_directories=''" >>"$POSTGRES_DIR/data/postgresql.conf"
	postgres_ctl start

	use_server primary
	admin_sql -c "alter system set synchronous_standby_names = '*'"
	postgres_ctl restart
	wait_for "$patience" has_rows "pg_stat_replication where sync_state = 'sync'"

	local url=postgresql://shoal@192.0.2.1:$POSTGRES_PORT,192.0.2.2:$POSTGRES_PORT/shop
	export EVLOG_STORE="$url?store=events" SAGARUN_STORE="$url?store=jobs"
}

count_recoveries() { grep -c 'automatic recovery in progress' "$POSTGRES_DIR/log"; }

crash_server() {
	local before
	before=$(count_recoveries) || :
	postgres_ctl restart
	[ "$(count_recoveries)" -gt "$before" ]
	echo "$POSTGRES_DIR" >>crashes
}

# Promotes the standby at the worst time: a commit on the primary is waiting for it.
fail_over() {
	cut_links standby
	wait_for "$patience" has_rows "pg_stat_activity where wait_event = 'SyncRep'"
	postgres_ctl stop
	use_server standby
	postgres_ctl promote
	connect_links standby
}

# ---- The clients.

# start_client HOST ARGUMENT...: runs cluster_client.sh in the background.
start_client() {
	at "$1" "$cluster_client" "${@:2}" >>"$1.err" 2>&1 3>&- &
	disown
}

# start_follower NAME URL: copies the log of a store to the file NAME.followed.
start_follower() {
	at follower evlog -s "$2" tail --all -f --after 0 -o tsv \
	    >"$1.followed" 2>>follower.err 3>&- &
	disown
}

start_clients() {
	local host
	jq -n --arg client "$cluster_client" '{saga: "job", steps: [("first", "second") |
	    {id: ., run: [$client, "step"], retry: {max: 0, delay: "10ms"}}]}' >job.json
	at operator evlog init
	at operator evlog init "$SAGARUN_STORE"
	start_follower events "$EVLOG_STORE"
	start_follower jobs "$SAGARUN_STORE"
	for host in "${workers[@]}"; do start_client "$host" work "$lease"; done
	for host in "${writers[@]}"; do start_client "$host" write; done
	start_client submitter submit
	start_client operator retry_stuck
	# A follower survives faults only after its first connection.
	await_lines 1 events.followed
	await_lines 1 jobs.followed
}

lines() { wc -l <"$1"; }

# An error of a client also ends the wait, so that the test fails early.
has_lines_or_error() { [[ -s errors || $(lines "$2") -ge $1 ]]; }

# await_lines COUNT FILE: waits until the file has COUNT lines.  Fails if a client reports an error.
await_lines() {
	wait_for "$patience" has_lines_or_error "$@"
	is_empty errors
}

# await_more COUNT FILE: waits until the file has grown by COUNT lines.
await_more() { await_lines $(($(lines "$2") + $1)) "$2"; }

# kill_process HOST NAME: kills a random process with this name.  Fails if there is no such process.
kill_process() {
	local pid
	pid=$(host_processes "$@" | shuf -n 1)
	[ -n "$pid" ] && kill -KILL "$pid" 2>/dev/null && echo "$2" >>worker-kills
}

kill_on_any_worker() { kill_process "${workers[RANDOM % ${#workers[@]}]}" "$1"; }

# Unlike kill_host, this does not freeze the host first, since a frozen step would keep its file
# lock while its lease expires.
power_off() { wait_for "$patience" is_off_after_kill "$1"; }
is_off_after_kill() {
	signal_host KILL "$1"
	has_no_process "$1"
}

# Makes the next attempt run until release_step.  Sets $held_step, $held_token and $held_host.
hold_step() {
	mkdir hold
	wait_for "$patience" test -L hold/attempt
	read -r held_step held_token held_host <<<"$(readlink hold/attempt)"
}

# The directory is renamed, because another attempt could claim it while rm empties it.
release_step() { [ ! -d hold ] || mv hold "released-$held_token"; }

# Prints the host of the attempt that follows the held attempt.  Fails if none has started.
next_attempt_host() {
	awk -v step="$held_step" -v token="$held_token" '
	    $1 == step && $2 > token { print $3; found = 1; exit } END { exit !found }' attempts
}

# force_takeover cut|power: takes away the host of a running step, until the step starts again.  On
# a slow machine the attempt can lose its lease before the fault, and restart on the same host.
# This function then tries again.
force_takeover() {
	local next
	for _ in {1..10}; do
		hold_step
		if [ "$1" = cut ]; then cut_links "$held_host"; else power_off "$held_host"; fi
		next=$(wait_for "$patience" next_attempt_host)
		release_step
		if [ "$1" = cut ]; then
			connect_links "$held_host"
		else
			start_client "$held_host" work "$lease"
		fi
		[ "$next" != "$held_host" ] || continue
		echo "$1" >>takeovers
		return
	done
	return 1
}

# Lets the clients finish their requests and jobs, and saves the logs as events.log and jobs.log.
finish_work() {
	local host
	touch stop-input
	for host in "${writers[@]}" submitter; do wait_for "$patience" has_no_process "$host"; done
	wait_for "$patience" at operator sagarun wait -q -w "${patience}s"
	at operator sagarun wait -w "${patience}s" - <submitted
	touch stop
	for host in "${workers[@]}"; do power_off "$host"; done
	at operator evlog read --all -o tsv >events.log
	at operator evlog -s "$SAGARUN_STORE" read --all -o tsv >jobs.log
}

# ---- The checks.

is_empty() { [ ! -s "$1" ] || ! head -v "$1"; }

# has_no_gaps FILE: the sequences of the log, and the versions of each stream, are consecutive.
has_no_gaps() {
	awk -F '\t' '
	$1 + 0 != NR || $3 != versions[$2]++ { print FILENAME ":" NR ": unexpected: " $0; exit 1 }
	' "$1"
}

# follower_saw_log NAME: the follower has printed the final log, and no event that was rolled back.
follower_saw_log() {
	await_lines "$(lines "$1.log")" "$1.followed"
	diff "$1.followed" "$1.log"
}

# Each writer has repeated its last append until it got a receipt, so the log must have exactly the
# acknowledged events, each at the sequence of its receipt.
log_matches_receipts() {
	diff <(sort -k 2n acknowledged) <(awk -F '\t' '{ print $5, $1 + 0 }' events.log)
}

jobs_ran_once() {
	local type
	for type in SagaSubmitted SagaEnded; do
		diff <(sed 's/^/saga-/' submitted | sort) \
		    <(awk -F '\t' -v type="$type" '$4 == type { print $2 }' jobs.log | sort)
	done
}

# Compares the journals with the attempts that really ran.  A token is the sequence of the record
# that started the attempt.
attempts_match_journals() {
	awk -v jobs="$(lines submitted)" '
	function fail(message) { print FILENAME ": " message ": " $0; failed = 1 }
	FILENAME == "jobs.log" && match($0, /"step":"[a-z]+"/) {
		step = substr($2, 6) ":" substr($0, RSTART + 8, RLENGTH - 9)
		if (step in succeeded) fail("the step had already succeeded")
		if ($4 == "StepStarted") started[step, last[step] = $1 + 0]
		if ($4 == "StepEnded" && /"result":"ok"/) succeeded[step] = last[step]
	}
	FILENAME == "attempts" && !(($1, $2) in started) { fail("the start is not recorded") }
	FILENAME == "attempts" && runs[$2]++ { fail("the attempt ran twice") }
	FILENAME == "finished" && succeeded[$1] == $2 { complete++ }
	END {
		if (complete != 2 * jobs) fail(complete " steps of " jobs " jobs ran to their end")
		exit failed
	}' jobs.log attempts finished
}

print_counts() {
	echo "$(lines acknowledged) events, $(lines submitted) jobs," \
	    "$(lines attempts) attempts, $(lines retried) stuck jobs retried"
	echo "$(lines kills) kills of writers and the submitter," \
	    "$(lines duplicates) repeats of a written commit"
	echo "$(lines worker-kills) kills of worker processes, $(lines takeovers) forced takeovers"
	echo "$(lines cuts) cut links, $(lines crashes) server crashes"
}

# ---- Setup and teardown.

cluster_setup() {
	unshare -n true 2>/dev/null || skip 'by design: only root can create network namespaces'
	needs ip nsenter
	cd "$BATS_TEST_TMPDIR" || return
	declare -gA server_dirs=()
	hosts=(primary standby "${writers[@]}" "${workers[@]}" submitter follower operator)
	mkdir locks
	touch acknowledged duplicates submitted kills attempts finished retried worker-kills \
	    takeovers cuts crashes {events,jobs}.followed
	create_network "${hosts[@]}"
	start_servers
	start_clients
}

cluster_teardown() {
	local host
	[ -n "${hosts-}" ] || return 0
	touch stop stop-input
	if [ -z "${BATS_TEST_COMPLETED-}" ]; then
		print_counts
		tail -n 5 ./*.err "${POSTGRES_DIR-.}/log" || :
	fi
	for host in "${hosts[@]}"; do power_off "$host"; done
	# A signal may have ended the namespaces' processes, and pg_ctl needs no network.
	unset POSTGRES_NETNS
	for host in standby primary; do
		POSTGRES_DIR=${server_dirs[$host]-${POSTGRES_DIR-}} postgres_stop
	done
	power_off network
}
