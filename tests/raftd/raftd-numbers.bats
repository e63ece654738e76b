# Numbers that clients remember (fencing tokens, modify indexes and the indexes of blocking queries)
# keep increasing when a restored or new store replaces the old store.
# shellcheck disable=SC2030,SC2031 # each test has its own store
bats_require_minimum_version 1.5.0

load lib/raftd
load ../lib/faults

setup() {
	raftd_setup
	start_raftd
	export DLOCK_STORE=$RAFTD_STORE
}

teardown() {
	raftd_teardown
}

# Switches to a new, empty store.
start_another() {
	start_raftd
	export DLOCK_STORE=$RAFTD_STORE
}

token() { dlock "$1" sh -c 'echo $DLOCK_TOKEN'; }

@test "dlock fence accepts the tokens of a new store after those of an older store" {
	for i in 1 2 3; do dlock f true; done
	dlock f dlock fence res true
	before=$(token f)
	start_another
	[ "$(token f)" -gt "$before" ]
	dlock f dlock fence res true
}

@test "a restore into an older store yields indexes above those of the backup's source store" {
	older=$RAFTD_STORE
	start_another
	raftctl put a 1
	dlock f dlock fence res true
	raftctl snapshot save kv.snap
	for i in 1 2 3; do raftctl put a "later $i"; done
	dlock f dlock fence res true
	fence=$(token f)
	index=$(raftctl get --json a | jq -r .index)
	export RAFTD_STORE=$older DLOCK_STORE=$older url=$older
	raftctl snapshot restore kv.snap
	[ "$(raftctl get a)" = 1 ]
	[ "$(raftctl get --json a | jq -r .index)" -gt "$index" ]
	[ "$(raftctl snapshot verify kv.snap | jq -r .index)" -lt "$(raftctl get --json a |
	    jq -r .index)" ]
	dlock f dlock fence res true
	[ "$(token f)" -gt "$fence" ]
}

@test "a backup from an old release is restored with indexes above its original indexes" {
	raftctl snapshot restore "$BATS_TEST_DIRNAME/../released/cc249fb.snap"
	[ "$(raftctl get --json a | jq -r .index)" -gt 43 ]
	[ "$(raftctl get a)" = 40 ]
}

@test "after a restore, cas and blocking queries treat earlier indexes as outdated" {
	raftctl put a 1
	old=$(raftctl get --json a | jq -r .index)
	raftctl snapshot save kv.snap
	raftctl snapshot restore kv.snap
	answer GET /v1/kv/a 200 >a.json
	now=$(jq '.[0].ModifyIndex' a.json)
	[ "$(header X-Consul-Index)" = "$now" ]
	[ "$(answer GET '/v1/kv/?recurse' 200)" = "$(<a.json)" ]
	# An index from before the restore never matches, nor does the key's internal log index.
	for n in "$old" 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16; do
		[ "$(answer PUT "/v1/kv/a?cas=$n" 200 -d x)" = false ]
	done
	check() { echo "{\"KV\":{\"Verb\":\"check-index\",\"Key\":\"a\",\"Index\":$1}}"; }
	answer PUT /v1/txn 409 -d "[$(check "$old")]" | grep -q "modify index $now != $old"
	answer PUT /v1/txn 200 -d "[$(check "$now"), {\"KV\":{\"Verb\":\"get\",\"Key\":\"a\"}}]" |
	    jq -e ".Results[-1].KV.ModifyIndex == $now"
	# A blocking query with an index from before the restore returns at once.
	answer GET "/v1/kv/a?index=$old&wait=10m" 200
	answer GET "/v1/kv/nosuch?index=$old&wait=10m" 404
	answer GET "/v1/session/list?index=$old&wait=10m" 200
	[ "$(header X-Consul-Index)" -gt "$old" ]
	answer GET "/v1/catalog/nodes?index=$old&wait=10m" 200
	# A blocking query with the current index waits for its timeout.
	answer GET "/v1/kv/a?index=$now&wait=10ms" 200
	[ "$(header X-Consul-Index)" = "$now" ]
	[ "$(answer PUT "/v1/kv/a?cas=$now" 200 -d 2)" = true ]
	[ "$(answer PUT '/v1/kv/new?cas=0' 200 -d 2)" = true ]
	[ "$(answer PUT '/v1/kv/a?cas=0' 200 -d 2)" = false ]
	id=$(answer PUT /v1/session/create 200 | jq -r .ID)
	answer GET "/v1/session/info/$id" 200 | jq -e ".[0].CreateIndex > $now"
}

@test "a watch that is waiting during a restore reports its key exactly once" {
	raftctl put a 1
	raftctl snapshot save kv.snap
	raftctl watch a >changes 3>&- &
	nodes+=("$!")
	waits() { curl -s "$url/metrics" | grep -q '^raftd_waiting_watches 1$'; }
	wait_for 60 waits
	raftctl snapshot restore kv.snap
	wait_for 60 test -s changes
	raftctl put a 2
	wait_for 60 grep -q '"value":"2"' changes
	[ "$(wc -l <changes)" -eq 2 ]
	kill "$!"
	wait "$!" || :
	nodes=("$raftd")
}

# bats test_tags=quick
@test "watch --since with an index of another store reports all current keys" {
	for i in $(seq 60); do raftctl put a "$i"; done
	since=$(raftctl get --json a | jq -r .index)
	start_another
	raftctl put b/1 x
	raftctl put b/2 x
	run --separate-stderr raftctl watch --prefix b/ --since "$since" --timeout 300ms
	[ "${#lines[@]}" -eq 2 ]
	[[ $stderr == *"the store has not reached index $since"* ]]
	since=$(raftctl get --json b/2 | jq -r .index)
	run -1 --separate-stderr raftctl watch --prefix b/ --since "$since" --timeout 300ms
	[ -z "$stderr" ]
}

@test "watch of a single key reports its value if the store has not reached the --since index" {
	raftctl put k v
	since=$(($(raftctl get --json k | jq -r .index) + 1000))
	run -0 --separate-stderr raftctl watch k --since "$since" --once --timeout 60s
	[ "$(jq -r '.event + " " + .value' <<<"$output")" = 'put v' ]
	[[ $stderr == *"the store has not reached index $since"* ]]
}

@test "import makes the store issue higher fencing tokens than before" {
	raftctl put a 1
	raftctl export >keys
	answer PUT /v1/snapshot/fences 200
	before=$(token f)
	raftctl import keys
	[ "$(token f)" -gt "$before" ]
	answer GET /v1/snapshot/fences 405
	answer PUT /v1/snapshot/other 404
}

@test "indexes and fencing tokens survive kill -9 and are passed to new members" {
	start_cluster 3
	export RAFTD_STORE=http://${address[a]}
	raftctl put a 1 --timeout 60s
	raftctl snapshot save kv.snap
	raftctl snapshot restore kv.snap
	index=$(raftctl get --json a | jq -r .index)
	[ "$index" -gt 1000000 ]
	index_at() { raftctl -s "http://${address[$1]}" get --json a | jq -r .index; }
	shows_it() { [ "$(index_at "$1")" = "$index" ]; }
	for name in a b c; do wait_for 60 shows_it "$name"; done
	kill_node a
	start_node a
	wait_for 60 shows_it a
}

# With a slow disk, the request for the lock arrives while the node is still writing the entry that
# raises its tokens.
@test "the fencing token of a new node's first lock does not change while the lock is held" {
	set_disk_faults new 'slow 200'
	with_faulty_disk new start_raftd --data new
	DLOCK_STORE=$RAFTD_STORE dlock f sh -c 'echo $DLOCK_TOKEN
	    dlock f printenv DLOCK_TOKEN' >tokens
	[ "$(uniq tokens | wc -l)" -eq 1 ]
	[ "$(head -n 1 tokens)" -gt 1000000 ]
}

@test "after a backup is imported, new fencing tokens exceed those of the source store" {
	answer PUT '/v1/snapshot/fences?above=x' 400
	answer PUT '/v1/snapshot/fences?above=9000000000000' 200
	printf 'a\0\377' | raftctl put a -
	before=$(token f)
	[ "$before" -gt 9000000000000 ]
	raftctl snapshot save backup
	start_another
	head -c -9 backup >truncated
	run -65 raftctl import truncated
	run -1 raftctl get a
	raftctl import backup
	raftctl get a | cmp - <(printf 'a\0\377')
	[ "$(token f)" -gt "$before" ]
	[ "$(raftctl get --json a | jq -r .index)" -gt "$before" ]
}
