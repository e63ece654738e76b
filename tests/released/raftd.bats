# A raftd cluster of the previous release is upgraded one node at a time under load.  end_cluster
# fails if an acknowledged write is lost.
# shellcheck disable=SC2154 # The helpers set the variables.
bats_require_minimum_version 1.5.0

load ../raftd/lib/raftd_load
load ../lib/released

setup() {
	use_previous_release
	raftd_setup
}

teardown() {
	end_faults
	stop_started
	raftd_teardown
}

# upgrade_node NAME [OPTION...]: restarts the member with the current program.
upgrade_node() {
	stop_node "$1"
	works "$(other_than "$1")"
	up "$@"
	works "$1"
}

use_cluster() { export RAFTD_STORE=http://${address[a]},${address[b]},${address[c]}; }

clients_work() {
	use_cluster
	raftctl put client x
	[ "$(raftctl get client)" = x ]
	DLOCK_STORE=$RAFTD_STORE dlock -w 60s job true
	raftctl status >/dev/null
	raftctl snapshot save kv.snap
	raftctl snapshot verify kv.snap >/dev/null
}

@test "a cluster is upgraded under load, and serves the clients of both releases" {
	with_old begin_cluster 3
	for name in a b c; do
		upgrade_node "$name"
		clients_work
		with_old clients_work
	done
	end_cluster
}

write_until_stopped() {
	local i=0
	until [ -e stop ]; do
		i=$((i + 1))
		! raftctl put "k/$i" v --timeout 5s || echo "k/$i"
	done >acknowledged 2>writer.log
}

has_more_writes_than() { [ "$(wc -l <acknowledged)" -gt "$1" ]; }

# The load program has neither a token nor a key, so raftctl provides the load.
upgrade_protected_cluster() {
	local name writer
	for name in a b c; do
		with_old start_node "$name" --bootstrap-expect 3 \
		    ${address[a]+--join "${address[a]}"} "$@"
	done
	use_cluster
	touch acknowledged
	write_until_stopped 3>&- &
	writer=$!
	started "$writer"
	for name in a b c; do
		wait_for 60 has_more_writes_than $(($(wc -l <acknowledged) + 20))
		stop_node "$name"
		start_node "$name" --listen "${address[$name]}" "$@"
		raftctl -s "http://${address[$name]}" put "through/$name" v --timeout 60s
	done
	touch stop
	wait "$writer"
	raftctl ls k/ >present
	run -1 grep -vxFf present acknowledged
	run -1 grep 'presented no shared access token' log.*
}

@test "a cluster with tokens is upgraded under load" {
	printf 'write %s x\n' "$(printf secret | b2sum -l 256 | cut -d ' ' -f 1)" >tokens
	(umask 077 && printf secret >token)
	SHOAL_TOKEN_FILE=$PWD/token upgrade_protected_cluster --token-file tokens
}

@test "a cluster with a key is upgraded under load" {
	raftctl keygen key
	SHOAL_KEY_FILE=$PWD/key upgrade_protected_cluster --key-file key
}

# The killed node needs a snapshot to catch up, which it gets from a node of either release.
@test "a mixed cluster survives the kill of a leader of each release" {
	with_old begin_cluster 3
	upgrade_node c
	for name in a c; do
		use_cluster
		[ "$(leader)" = "$name" ] || raftctl transfer "$name" --timeout 60s
		down "$name" KILL
		works b 300
		if [ "$name" = c ]; then up c; else with_old up a; fi
		works "$name"
	done
	end_cluster
}

start_mixed_pair() {
	with_old start_cluster 2
	stop_node b
	start_node b --listen "${address[b]}"
	wait_for 60 has_leader "${address[b]}"
}

# The result is larger than a frame, so it arrives only if the leader sends it in parts.
@test "a large transaction result passes between a leader and a follower of different releases" {
	start_mixed_pair
	head -c 500000 /dev/zero >value
	for i in {1..20}; do raftctl -s "http://${address[b]}" put "k/$i" - <value; done
	for leads in a b; do
		[ "$(leader)" = "$leads" ] ||
		    answer_of b POST /v1/operator/raft/transfer-leader 200
		for name in a b; do
			answer_of "$name" PUT /v1/txn 200 \
			    -d '[{"KV":{"Verb":"get-tree","Key":"k/"}},
			        {"KV":{"Verb":"set","Key":"x"}}]' |
			    jq -r '.Results[19].KV.Value' | base64 -d | cmp - value
		done
	done
}

@test "a restore raises the indexes through a node and a client of either release" {
	start_mixed_pair
	export RAFTD_STORE=http://${address[a]}
	raftctl put k v
	raftctl snapshot save kv.snap
	[ -z "$(raftctl snapshot restore kv.snap 2>&1)" ]
	[ -z "$(with_old raftctl -s "http://${address[b]}" snapshot restore kv.snap 2>&1)" ]
	[ "$(raftctl get --json k | jq -r .index)" -gt 1000000 ]
}

@test "del --all and a restore work through either node of a mixed cluster, with either leader" {
	local a b store
	start_mixed_pair
	a=http://${address[a]} b=http://${address[b]}
	raftctl -s "$a" put k v
	raftctl -s "$a" snapshot save kv.snap
	for leads in a b; do
		[ "$(leader)" = "$leads" ] ||
		    answer_of b POST /v1/operator/raft/transfer-leader 200
		for store in "$a" "$b"; do
			dlock --store "$store" job true
			raftctl -s "$store" del --all
			[ -z "$(raftctl -s "$a" ls && raftctl -s "$b" ls)" ]
			raftctl -s "$store" snapshot restore kv.snap
			[ "$(raftctl -s "$a" get k)$(raftctl -s "$b" get k)" = vv ]
		done
	done
}
