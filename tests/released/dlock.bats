# The previous release and the current programs share locks and rate limits on each kind of store.
# shellcheck disable=SC2034 # lib/dlock reads $store

load ../dlock/lib/dlock
load ../guard/lib/rates
load ../lib/released

setup() {
	cd "$BATS_TEST_TMPDIR" || exit
	use_previous_release
	use_noon_zone
}
teardown() {
	dlock_teardown
	postgres_stop
}

with_new() { "$@"; }
start_file() { export DLOCK_STORE=$PWD/locks; }
start_postgres() {
	postgres_start
	export DLOCK_STORE=$POSTGRES_URL
}

# The command of a holder.  It logs its token, and fails if another holder is running.
log_token=(sh -ec 'mkdir inside; echo "${DLOCK_TOKEN-}" >>tokens; rmdir inside')

# Each check runs in both directions: one of $first and $second is with_old, the other with_new.

hands_over() {
	$first hold job
	jq -r 'select(.event == "taken").token' job.status >>tokens
	run -75 "$second" dlock -n job true
	run -75 "$second" dlock -n -s job true
	$second dlock -w 60 --status-fd 4 job "${log_token[@]}" 3>&- 4>"$second.status" &
	started $!
	wait_for 60 has_line "$second.status" '"event":"held"'
	[ "$store" = s3 ] || wait_for 60 waits 1 # A bucket lists only waiters with --fair.
	stop "$holder"
	wait "${children[-1]}"
}

admits_only_readers() {
	$first hold job -s
	$second dlock -n -s job "${log_token[@]}"
	run -75 "$second" dlock -n job true
	stop "$holder"
}

recognizes_enclosing_holder() {
	$first dlock job "$($second type -P dlock)" -n job "${log_token[@]}"
}

contends() {
	seq 6 | $first xargs -P 2 -I {} dlock -w 60 "$@" job "${log_token[@]}" 3>&- &
	started $!
	seq 6 | $second xargs -P 2 -I {} dlock -w 60 "$@" job "${log_token[@]}"
	wait "${children[-1]}"
}

runs_once() {
	local job=(sh -c 'echo >>"$0.runs"; [ -e "$0.fixed" ] || exit 3' "$first")
	run -3 "$first" dlock --once=365d "$first" "${job[@]}"
	run "$second" dlock --once=365d "$first" "${job[@]}"
	[ "$second" = with_old ] || [ "$status" -eq 3 ]
	touch "$first.fixed"
	$second dlock --once=365d --rerun-failed "$first" "${job[@]}"
	$first dlock --once=365d --rerun-failed "$first" "${job[@]}"
	[ "$(wc -l <"$first.runs")" -eq 2 ]
	[ "$($first dlock jobs --json --name "$first" | jq .status | paste -sd '')" = 30 ]
}

shares_rate_limit() {
	local -x RATELIMIT_STORE=$DLOCK_STORE
	$first ratelimit check -N api 1/h
	waits_minutes 30 "$second" ratelimit check -N api 2/h
	$second ratelimit check -N api --early 1h 2/h
	waits_minutes 90 "$first" ratelimit check -N api 1/h
	$first ratelimit check -N api --early 2h --burst 3 1/h
	waits_minutes 120 "$second" ratelimit check -N api 2/h
	$second ratelimit reset api
}

# shares STORE [CHECK...]: starts the store, and runs the common checks and the given ones.
shares() {
	local order first second check
	store=$1
	"start_$store"
	for order in 'with_old with_new' 'with_new with_old'; do
		read -r first second <<<"$order"
		for check in hands_over admits_only_readers recognizes_enclosing_holder contends \
		    "${@:2}"; do
			echo "$check: first $first, then $second"
			$check
		done
	done
	[ "$store" != quorum ] || return 0 # A quorum has neither an order nor tokens.
	contends --fair
	sort -c -n -u tokens
}

@test "both releases share a directory" { shares file runs_once shares_rate_limit; }
@test "both releases share raftd" { shares raftd runs_once shares_rate_limit; }
@test "both releases share Consul" { shares consul runs_once shares_rate_limit; }
@test "both releases share Redis" { shares redis runs_once shares_rate_limit; }
@test "both releases share Redis with Sentinel" { shares sentinel runs_once shares_rate_limit; }
@test "both releases share a Redis Cluster" { shares cluster runs_once shares_rate_limit; }
@test "both releases share a quorum of Redis servers" { shares quorum; }
@test "both releases share etcd" { shares etcd runs_once; }
@test "both releases share PostgreSQL" { shares postgres runs_once shares_rate_limit; }
@test "both releases share an S3 bucket" { shares s3 runs_once; }

@test "a name that is a path keeps its --once record and its rising tokens" {
	local name
	use_version_0_5
	start_file
	for name in ./job "$PWD/other"; do
		rm -f tokens
		with_old dlock --once=1d "$name" "${log_token[@]}"
		dlock --once=1d "$name" "${log_token[@]}"
		dlock "$name" "${log_token[@]}"
		[ "$(wc -l <tokens)" = 2 ]
		sort -c -n -u tokens
	done
}
