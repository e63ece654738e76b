# Requests for very many keys: replies are complete, other requests are served in the meantime, and
# the leader does not change.
bats_require_minimum_version 1.5.0

load lib/raftd

setup() {
	raftd_setup
}

teardown() {
	raftd_teardown
}

# random_keys N: prints N lines for import.  Some keys occur more than once.
random_keys() {
	echo "SEED=${SEED:=$RANDOM}" >&3
	awk -v seed="$SEED" -v n="$1" 'BEGIN {
		srand(seed)
		while (n-- > 0)
			printf "{\"key\":\"k/%x/%x\",\"value\":\"v%0*d\"}\n", 40 * rand(),
			    n * 2 * rand(), 1 + 60 * rand(), n
	}'
}

# Converts JSON lines to "KEY VALUE" lines, with the last value of each key, in byte order.
written() {
	jq -r '"\(.key) \(.value)"' | awk '{ v[$1] = $2 } END { for (k in v) print k, v[k] }' |
	    LC_ALL=C sort
}
told() { jq -r '.[] | "\(.Key) \(.Value | @base64d)"'; }

# read_all ADDRESS: reads all keys under k/ in four ways, and compares each result with the file
# "all".
read_all() {
	curl -sS -m 60 "http://$1/v1/kv/k/?recurse" | told | cmp - all
	curl -sS -m 60 "http://$1/v1/kv/?recurse&stale&pretty" | jq -c '.[] | select(.Key < "l")' |
	    jq -s . | told | cmp - all
	curl -sS -m 60 "http://$1/v1/kv/k/?keys" | jq -r '.[]' | cmp - <(cut -d ' ' -f 1 all)
	raftctl -s "http://$1" export k/ | written | cmp - all
}

# Prints the distinct indexes of the prefix, according to a stale read on each node.
prefix_indexes() {
	local name
	for name in a b c; do
		curl -s -m 60 -o /dev/null -D - "http://${address[$name]}/v1/kv/k/?keys&stale" |
		    tr -d '\r' | sed -n 's/^X-Consul-Index: //p'
	done | sort -u
}
indexes_agree() { [ "$(prefix_indexes | wc -l)" -eq 1 ]; }

@test "reading, deleting and restoring very many keys fails no write and causes no election" {
	start_cluster 3 --election-timeout 4s
	leads=${address[$(leader)]}
	term=$(status_of a .Term)
	random_keys "$(rounds 30000)" >lines
	written <lines >all
	raftctl -s "http://$leads" import lines
	curl -s --rate 50/s -X PUT -d x "http://${address[b]}/v1/kv/w/[1-100000]" >written-beside &
	writer=$!

	read_all "$leads"
	raftctl -s "http://$leads" snapshot save backup
	index=$(prefix_indexes)
	curl -s -m 60 "http://$leads/v1/kv/k/?keys&index=$index" >woken &
	waits=$!
	raftctl -s "http://$leads" del --recurse k/
	wait "$waits"
	answer_of a GET '/v1/kv/k/?keys' 404
	answer_of a GET '/v1/kv/w/1' 200 >/dev/null
	wait_for 60 indexes_agree
	raftctl -s "http://$leads" snapshot restore backup
	read_all "$leads"

	kill "$writer"
	wait "$writer" || true
	[ -z "$(tr -d true <written-beside)" ]
	[ "$(status_of a .Term)" = "$term" ]
}

# txn_body VERB KEY...: prints a JSON transaction with one operation for each pair of verb and key.
txn_body() {
	local ops
	printf -v ops '{"KV":{"Verb":"%s","Key":"%s"}},' "$@"
	echo "[${ops%,}]"
}

# read_and_delete_tree NODE: imports the file "lines", and checks the streamed results of
# transactions that read and delete its keys.
read_and_delete_tree() {
	local url=http://${address[$1]}
	raftctl -s "$url" import lines
	answer GET '/v1/kv/k/?recurse' 200 |
	    jq --indent 4 '{Results: map({KV: .}), Errors: null}' >want
	answer PUT '/v1/txn?pretty' 200 -d "$(txn_body get-tree k/)" | cmp - want
	[ "$(header Transfer-Encoding)" = chunked ]
	[ "$(header X-Consul-KnownLeader)" = true ]
	answer PUT /v1/txn 200 -d "$(txn_body get-tree k/ delete-tree k/ get-tree k/)" |
	    jq --indent 4 . | cmp - want
	answer GET '/v1/kv/k/?keys' 404
}

@test "every node streams a transaction's result that is larger than a frame" {
	start_cluster 3 --election-timeout 4s
	seq 1000 1999 | awk '{ printf "{\"key\":\"k/%d\",\"value\":\"%05000d\"}\n", $1, $1 }' >lines
	for name in a b c; do
		read_and_delete_tree "$name"
	done
}

@test "a transaction takes effect although its client reads only part of the result" {
	start_raftd
	head -c 500000 /dev/zero | answer PUT /v1/kv/k 200 --data-binary @-
	reads=()
	for _ in {1..30}; do reads+=(get k); done
	curl -s -X PUT -d "$(txn_body "${reads[@]}" delete k)" "$url/v1/txn" | head -c 11 >start
	[ "$(<start)" = '{"Results":' ]
	answer GET /v1/kv/k 404
}

@test "raftd finishes sending a large reply after it receives SIGTERM" {
	local i
	start_raftd
	for i in {1..40}; do head -c 500000 /dev/zero | raftctl put "k/$i" - >/dev/null; done
	is_refused() { ! curl -s -m 60 -o /dev/null "$url/v1/status/leader"; }
	curl -sS "$url/v1/kv/k/?recurse" | {
		dd bs=1 count=1 status=none
		kill "$raftd"
		wait_for 60 is_refused
		cat
	} >reply
	[ "$(jq length reply)" = 40 ]
	wait "$raftd"
}

@test "raftctl txn exits with status 65 if the result is too large" {
	start_raftd
	head -c 500000 /dev/zero | answer PUT /v1/kv/k 200 --data-binary @-
	reads=()
	for _ in {1..40}; do reads+=(get k); done
	txn_body "${reads[@]}" | exits_with 65 raftctl -s "$url" txn
	txn_body "${reads[@]}" delete k | exits_with 65 raftctl -s "$url" txn
	[ "$(answer GET '/v1/kv/k?raw' 200 | wc -c)" -eq 500000 ]
}

@test "a raftctl txn that times out exits 76 if it writes, and 75 if it only reads" {
	start_raftd
	kill -STOP "$raftd"
	txn_body get k | exits_with 75 raftctl -s "$url" --timeout 500ms txn
	txn_body get k delete k | exits_with 76 raftctl -s "$url" --timeout 500ms txn
	wake "$raftd"
}

@test "a long list of sessions is streamed" {
	start_raftd --name here
	curl -sS -X PUT "$url/v1/session/create?n=[1-500]" | jq -r .ID | LC_ALL=C sort >want
	for list in list 'list?pretty' node/here; do
		answer GET "/v1/session/$list" 200 | jq -r '.[].ID' | cmp - want
		[ "$(header Transfer-Encoding)" = chunked ]
	done
	[ "$(answer GET /v1/session/node/elsewhere 200)" = '[]' ]
}
