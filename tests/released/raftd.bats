# A cluster with released and current raftd nodes.  It is upgraded and downgraded node by node under
# load, and no data may be lost.
# shellcheck disable=SC2034,SC2155,SC2317 # callbacks of wait_for, and round counters
bats_require_minimum_version 1.5.0

load ../raftd/lib/raftd_load
load ../lib/released

setup() { raftd_setup; }
teardown() {
	end_faults
	raftd_teardown
}

# change NAME [with_old]: restarts the member with the current or the released program.
change() {
	local name=$1
	shift
	stop_node "$name"
	works "$(other_than "$name")"
	"$@" up "$name"
	works "$name"
}

upgrade_and_back() {
	with_old begin_cluster 3
	for name in "${members[@]}"; do change "$name"; done
	with_old works_for_clients
	for name in "${members[@]}"; do change "$name" with_old; done
	works_for_clients
	change b
	end_cluster
	raftd_teardown
	raftd_setup
}

# Checks that the clients of one version work with the nodes of the other version.
works_for_clients() {
	export RAFTD_STORE=http://${address[a]},${address[b]},${address[c]}
	raftctl put "by/$(realpath "$(command -v raftctl)")" x
	[ "$(raftctl ls by/ | wc -l)" -ge 1 ]
	DLOCK_STORE=$RAFTD_STORE dlock -w 60s job true
	raftctl status >/dev/null
	raftctl snapshot save kv.snap
	raftctl snapshot verify kv.snap >/dev/null
}

@test "a cluster is upgraded and downgraded node by node under load" {
	each_old_in_soak upgrade_and_back
}

long_results_cross_versions() {
	local name leads
	with_old start_cluster 2
	stop_node b
	start_node b --listen "${address[b]}"
	wait_for 60 has_leader "${address[b]}"
	head -c 300000 /dev/zero >value
	raftctl -s "http://${address[b]}" put k - <value
	for leads in a b; do
		[ "$(leader)" = "$leads" ] ||
		    answer_of b POST /v1/operator/raft/transfer-leader 200
		for name in a b; do
			answer_of "$name" PUT /v1/txn 200 \
			    -d '[{"KV":{"Verb":"get-tree","Key":"k"}},
			        {"KV":{"Verb":"set","Key":"x"}}]' |
			    jq -r '.Results[0].KV.Value' | base64 -d | cmp - value
		done
	done
	raftd_teardown
	raftd_setup
}

@test "a large transaction result arrives intact if leader and follower differ in version" {
	each_old_in_soak long_results_cross_versions
}

# A leader of one version must send entries and snapshots to followers of the other version.
mixed_members_fail() {
	with_old begin_cluster 3
	change c
	for round in 1 2 3; do
		old=$(leader)
		runs_old=()
		[ "$old" = c ] || runs_old=(with_old)
		down "$old" KILL
		works "$(other_than "$old")" 300
		"${runs_old[@]}" up "$old"
		works "$old"
	done
	end_cluster
	raftd_teardown
	raftd_setup
}

@test "a mixed-version cluster survives when its leader is killed" {
	each_old_in_soak mixed_members_fail
}

# A restore raises the indexes of locks and keys only if all members run the current version.  An
# old member could not report the raised indexes, and the members must agree.
restore_in_between() {
	with_old found_cluster 3
	change_alone c
	export RAFTD_STORE=http://${address[a]},${address[b]},${address[c]}
	raftctl put a 1 --timeout 60s
	raftctl snapshot save kv.snap
	for name in a b c; do
		raftctl -s "http://${address[$name]}" snapshot restore kv.snap
		with_old raftctl -s "http://${address[$name]}" snapshot restore kv.snap
	done
	[ "$(raftctl get --json a | jq -r .index)" -lt 1000000 ]
	change_alone a
	change_alone b
	raftctl -s "http://${address[a]}" snapshot restore kv.snap
	[ "$(raftctl -s "http://${address[a]}" get --json a | jq -r .index)" -gt 1000000 ]
	# A downgraded member keeps the same data, but reports the raw indexes of its log.
	change_alone b with_old
	[ "$(raftctl -s "http://${address[b]}" get a --timeout 60s)" = 1 ]
	raftctl -s "http://${address[b]}" put a 2
	wait_for 60 are_equal a b c
	raftd_teardown
	raftd_setup
}

# change_alone NAME [with_old]: restarts the member with the current or the released program, while
# no client is writing.
change_alone() {
	local name=$1
	shift
	stop_node "$name"
	"$@" up "$name"
	wait_for 60 has_leader "${address[$name]}"
	export RAFTD_STORE=http://${address[a]},${address[b]},${address[c]}
}

@test "a backup is restored in a mixed-version cluster" {
	with_release cc249fb restore_in_between
}

# A watch must report the keys that a restore has removed, for each version of client and server.
# The old client compares listings, and the current client gets the deletions from the server.
watch_through_restore() {
	local store v
	for store in '' with_old; do
		$store start_raftd
		raftctl put p/kept 1
		raftctl snapshot save backup
		raftctl put p/removed 1
		raftctl put other 1
		watchers=()
		# Without exec, $! would be a subshell, and raftctl would survive the kill below.
		with_old exec raftctl watch --prefix p/ --since 0 >told.old 3>&- &
		watchers+=("$!")
		raftctl watch --prefix p/ --since 0 >told.new 3>&- &
		watchers+=("$!")
		for v in old new; do wait_for 60 grep -q '"key":"p/removed"' "told.$v"; done
		raftctl snapshot restore backup
		for v in old new; do
			wait_for 60 grep -q '"event":"delete"' "told.$v"
			jq -r '.event + " " + .key' "told.$v" >"events.$v"
		done
		kill "${watchers[@]}"
		wait "${watchers[@]}" || :
		diff events.old events.new
		stop "$raftd"
		nodes=()
	done
}

@test "released and current raftctl watch report the same deletions after a snapshot restore" {
	each_old_in_soak watch_through_restore
}

# The old program silently recreates a missing log.  A current leader must not count such a member,
# and must report it.
lost_log_is_named() {
	start_cluster 3
	answer_of a PUT /v1/kv/k 200 -d v
	local n
	for n in a b c; do [ "$n" = "$(leader)" ] || break; done
	stop_node "$n"
	with_old start_node "$n" --listen "$(address_of "$n")"
	has_all() { [ "$(status_of "$n" .Applied)" = "$(status_of "$(leader)" .Commit)" ]; }
	wait_for 60 has_all
	stop_node "$n"
	rm -r "$n/log"
	with_old start_node "$n" --listen "$(address_of "$n")"
	export RAFTD_STORE=http://$(address_of "$(leader)")
	is_named() { raftctl doctor | grep -q "^$n at .* acknowledged entry .* and has lost it"; }
	wait_for 60 is_named
	raftctl status | grep -q 'has lost entries that it acknowledged'
	raftd_teardown
	raftd_setup
}

@test "raftctl doctor reports a member that runs version 0.1.0 and has lost its log" {
	with_release cc249fb lost_log_is_named
}

# Old nodes do not present a token to their peers, but must remain members during the upgrade.  The
# cluster must also admit a current node.
tokens_in_between() {
	local n
	printf 'write %s x\n' "$(printf secret | b2sum -l 256 | cut -d ' ' -f 1)" >tokens
	with_old start_cluster 2 --token-file tokens
	start_node c --token-file tokens --join "${address[a]}"
	wait_for 60 has_voters 3
	for n in a b; do
		stop_node "$n"
		start_node "$n" --listen "${address[$n]}" --token-file tokens
		wait_for 60 takes_writes "$n"
		wait_for 60 takes_writes c
		[ -z "$(grep -ho 'it is already known.*' log.c | sort | uniq -d)" ]
	done
	grep -q 'it is already known' log.c
	# An old node that is not yet a member is refused.
	with_old start_node d --token-file tokens --join "${address[a]}"
	wait_for 60 grep -q 'a node was refused: it presented no shared' log.a log.b log.c
	has_voters 3
	raftd_teardown
	raftd_setup
}
has_voters() {
	[ "$(curl -s "http://${address[c]}/v1/status/raft?token=secret" |
	    jq '[.Members[] | select(.Voter)] | length')" = "$1" ]
}
takes_writes() {
	[ "$(curl -s -m 5 -X PUT -d v "http://${address[$1]}/v1/kv/by-$1?token=secret")" = true ]
}

@test "a cluster with tokens is upgraded node by node" {
	with_release cc249fb tokens_in_between
}

# `raftctl key change` names a node that is too old to support it, and that node remains a member.
old_node_keeps_its_key() {
	local name old=()
	raftctl keygen own.key
	export SHOAL_KEY_FILE=$PWD/own.key
	for name in a b c; do
		cp own.key "$name.key"
		[ "$name" != c ] || old=(with_old)
		"${old[@]}" start_node "$name" --key-file "$name.key" --bootstrap-expect 3 \
		    ${address[a]+--join "${address[a]}"}
	done
	export RAFTD_STORE=http://${address[a]},${address[b]},${address[c]}
	raftctl put k 1 --timeout 60s
	exits_with 75 raftctl key change >said 2>&1
	grep -q 'c at .* has not confirmed the new key: .* version does not support this' said
	run ! grep -q 'uses the new key' said
	stop_node c
	start_node c --key-file c.key --listen "${address[c]}"
	raftctl key change --timeout 60s
	cmp own.key c.key
	raftctl put k 2 --timeout 60s
	unset SHOAL_KEY_FILE
	raftd_teardown
	raftd_setup
}

@test "raftctl key change exits with status 75 while a node still runs version 0.1.0" {
	with_release cc249fb old_node_keeps_its_key
}

has_stale_value() { [ "$(answer_of "$1" GET '/v1/kv/k?raw&stale' 200)" = v ]; }

stale_reads_follow_old_leader() {
	local name
	with_old start_cluster 3
	answer_of a PUT /v1/kv/k 200 -d v
	for name in a b c; do kill_node "$name"; done
	start_node c --listen "${address[c]}" --election-timeout 1m
	answer_of c GET '/v1/kv/k?stale' 500
	for name in a b; do with_old start_node "$name" --listen "${address[$name]}"; done
	wait_for 60 has_stale_value c
	[ "$(leader)" != c ]
	for name in a b; do kill_node "$name"; done
	has_stale_value c
	raftd_teardown
	raftd_setup
}

@test "a restarted node serves stale reads once it has caught up with a released leader" {
	each_old stale_reads_follow_old_leader
}
