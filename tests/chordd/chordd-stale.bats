# chordd, chordctl: two rings behind one URL, and nodes that return after more than a day.
# shellcheck disable=SC2030,SC2031,SC2154 # bats runs each test in a subshell, and sets $stderr
bats_require_minimum_version 1.5.0

load "$(dirname "$(realpath "$BATS_TEST_FILENAME")")/lib/chordd"

setup() { chordd_setup; }
teardown() { chordd_teardown; }

# Moves the times in the histories of stopped nodes into the past, as if that many hours had passed.
age_history() {
	local hours=$1 i
	for i in "${@:2}"; do
		awk -v ms=$((hours * 3600000)) '
		    $1 == "synced" && $2 > 0 { $2 = sprintf("%.0f", $2 - ms) }
		    $1 == "ran" { $2 = sprintf("%.0f", $2 - ms) }
		    $1 == "ran" || $1 == "missed" { $3 = sprintf("%.0f", $3 - ms) }
		    1' "d$i/ring-history" >aged
		mv aged "d$i/ring-history"
		awk -v ms=$((hours * 3600000)) 'NR > 1 { $2 = sprintf("%.0f", $2 - ms) } 1' \
		    "d$i/ring-roster" >aged
		mv aged "d$i/ring-roster"
	done
}

# Like kill_nodes, but the nodes keep their addresses for the next start.
crash_nodes() {
	local i all=()
	for i; do all+=("${pid[i]}"); done
	kill -9 "${all[@]}"
	for i; do
		wait "${pid[i]}" || :
		unset "pid[i]"
	done
}

has_history() { grep -qs '^synced [1-9]' "d$1/ring-history" && [ -e "d$1/peers" ]; }
misses_a_node() { node_says "$1" /v1/node | jq -e '.absent != []' >/dev/null; }
is_refused() {
	local status=0
	chordctl "$@" </dev/null >out 2>err || status=$?
	[ "$status" = 78 ] && [ ! -s out ] && grep -q 'different rings' err
}

start_ring_with_names() {
	local i
	start_ring 3
	chordctl put --w 3 kept 1
	chordctl put --w 3 deleted 2
	for i in 1 2 3; do wait_for 60 has_history "$i"; done
}

@test "chordctl commands refuse a URL whose hosts belong to two different rings" {
	local verb
	start_node 1 --dev
	start_node 2 --dev
	for verb in 1 2; do chordctl -s "http://${address[verb]}" put a b --timeout 60s; done
	use_all
	# A host that is too slow on a loaded machine is skipped, so a verb may need several tries.
	for verb in export ls ring check 'check --forget' import 'get a' 'trace a' 'put a b' \
	    'add /dev/null' 'del none' "cat $(printf %064d 0)"; do
		# shellcheck disable=SC2086 # a verb and its arguments
		wait_for 60 is_refused $verb
	done
	grep -F "${address[1]}" err | grep -qF "${address[2]}"
	use_node 1
	[ "$(chordctl get a)" = b ]
}

@test "ls exits with status 75 on a node that has not joined a ring yet" {
	start_node 1 --join "127.0.0.2:$(free_port)"
	use_all
	run -75 chordctl ls
	[[ $output == *"has not joined a ring"* ]]
}

@test "export refuses two parts of one ring that do not know each other" {
	start_ring 2 --replicas 1
	crash_nodes 1 2
	rm -f d1/peers d2/peers
	start_node 1 --replicas 1 --bootstrap-expect 1 --join "${address[1]}"
	start_node 2 --replicas 1 --bootstrap-expect 1 --join "${address[2]}"
	chordctl -s "http://${address[1]}" check -q -w 60s
	chordctl -s "http://${address[2]}" check -q -w 60s
	run -75 chordctl export
	[[ $output == *"the ring is split"* ]]
}

@test "a node that missed a deletion 50 hours ago exits 78 until its records are moved away" {
	start_ring_with_names
	wait_for_neighbours
	crash_nodes 3
	wait_for 60 misses_a_node 1
	use_node 1 2
	chordctl del deleted --timeout 60s
	crash_nodes 1 2
	age_history 50 1 2 3
	start_node 1 --bootstrap-expect 1
	start_node 2
	run -78 timeout 120 chordd --data d3 --listen "${address[3]}" --join "${address[1]}"
	[[ $output == *"away from its ring for 50 hours"*"move 'd3/records' away"* ]]
	run -78 timeout 120 chordd --data d3 --listen "${address[3]}" --join "${address[1]}"
	mv d3/records old-records
	start_node 3
	chordctl check -q -w 60s --nodes 3
	[ "$(chordctl ls)" = kept ]
}

# stop_node SIGNAL N: the node keeps its address for the next start.
stop_node() {
	kill "-$1" "${pid[$2]}"
	wait "${pid[$2]}" || :
	unset "pid[$2]"
}

miss_deletion_after() {
	start_ring_with_names
	use_node 1 2
	stop_node "$1" 3
	chordctl del deleted --timeout 60s
	wait_for 60 grep -q ^missed d1/ring-history d2/ring-history
	crash_nodes 1 2
	age_history 216 1 2 3
	start_node 1
	start_node 2
	run -78 timeout 60 chordd --data d3 --listen "${address[3]}" --join "${address[1]}"
	wait_for 60 has_members 2
	[ "$(chordctl ls --timeout 60s)" = kept ]
}

@test "a node that was stopped and missed a deletion exits 78 when restarted nine days later" {
	miss_deletion_after TERM
}

@test "a node that was killed and missed a deletion exits 78 when restarted nine days later" {
	miss_deletion_after KILL
}

@test "a stopped ring resumes only when a majority of its former members has restarted" {
	local i
	start_ring_with_names
	for i in 2 1 3; do stop_node TERM "$i"; done
	start_node 2
	wait_for 60 grep -q 'waits for 1 more of its 3 former members' log2
	use_node 2
	run -1 chordctl check
	[[ $output == *"waits for 1 more of its 3 former members"*"${address[3]}"* ]]
	start_node 3 --bootstrap-expect 3
	[ "$(chordctl get kept --timeout 60s)" = 1 ]
	chordctl put new 3 --timeout 60s
	start_node 1
	wait_for_ring -q
}

remembers() { grep -qxF "${address[$2]}" "d$1/peers"; }
has_members() { [ "$(chordctl ring -o json | wc -l)" = "$1" ]; }
has_returned() {
	awk '$1 == "synced" { synced = $2 } $1 == "away" { away = $2 }
	    END { exit !(away && synced > away) }' "d$1/ring-history"
}

@test "a restarted node rejoins through recently added members if its --join address is dead" {
	start_ring 2 --replicas 2
	wait_for 60 remembers 2 1
	start_node 3 --replicas 2
	start_node 4 --replicas 2
	use_all
	chordctl check -q -w 60s --nodes 4
	crash_nodes 1 2
	use_node 3 4
	chordctl check --forget -q -w 60s
	start_node 2 --replicas 2 --join "${address[1]}"
	wait_for 60 has_members 3
}

@test "two nodes that were down for days exit 78 when a peer with newer data contacts them" {
	local i status
	# The nodes are empty: such a node could still copy old records from the other stale node.
	start_ring 3
	for i in 1 2 3; do wait_for 60 has_history "$i"; done
	for i in 2 3; do wait_for 60 remembers "$i" 1; done
	crash_nodes 1 2 3
	# Node 1 ran for a day longer than the others, and has forgotten their addresses.
	age_history 50 1
	age_history 74 2 3
	rm d1/peers
	start_node 2 --bootstrap-expect 1
	start_node 3 --join "${address[2]}"
	for i in 2 3; do wait_for 60 has_returned "$i"; done
	# A restart in between must not lose the absence or the address.
	crash_nodes 3
	start_node 3 --join "${address[2]}"
	start_node 1 --bootstrap-expect 1 --join "${address[1]}"
	for i in 2 3; do
		wait_for 60 gone "${pid[i]}"
		status=0
		wait "${pid[i]}" || status=$?
		unset "pid[i]"
		[ "$status" = 78 ]
		grep -q 'away from its ring for 74 hours' "log$i"
	done
	run -78 timeout 120 chordd --data d3 --listen "${address[3]}" --join "${address[1]}"
}

@test "after all nodes were off for weeks, the first node starts alone and the others rejoin" {
	start_ring_with_names
	chordctl del deleted
	crash_nodes 1 2 3
	age_history 500 1 2 3
	start_node 1 --bootstrap-expect 1
	wait_for 60 curl -fsS -o /dev/null "http://${address[1]}/v1/kv/kept?r=1"
	start_node 2
	start_node 3
	chordctl check -q -w 60s --nodes 3
	[ "$(chordctl ls)" = kept ]
}

@test "recovery deletes neither unrelated files nor a record file with a damaged header" {
	start_ring 1 --replicas 1
	chordctl put a precious
	echo mine | tee d1/history d1/records/notes >d1/records/old.records
	crash_nodes 1
	printf XXXX | dd of=d1/records/0000000000000001.records conv=notrunc status=none
	start_node 1 --replicas 1 --bootstrap-expect 1
	chordctl check -q -w 60s
	grep -q damaged log1
	grep -q precious d1/records/*.damaged-*
	[ "$(cat d1/history d1/records/notes d1/records/old.records | grep -c mine)" = 3 ]
}

@test "check warns if a host in the store URL has not joined the ring" {
	start_ring 1 --replicas 1
	start_node 2 --replicas 1 --join "127.0.0.3:$(free_port)"
	use_all
	# Each check starts at a random host.
	for _ in {1..8}; do
		chordctl check >summary 2>warnings
		[[ $(<summary) == "1 node, "* ]]
		[[ $(<warnings) == *"${address[2]} is in the URL, but has not joined the ring"* ]]
	done
	run -1 chordctl check -q --nodes 2
	[[ $output == *"${address[2]} is in the URL"* ]]
	chordctl check -q 2>warnings
	[ ! -s warnings ]
}

@test "a node exits 78 on a segment file of another node, and starts once that file is removed" {
	local stray=d1/records/0000000000000002.records
	start_ring 1 --replicas 1
	chordctl put a precious
	start_node 2 --replicas 1 --join "127.0.0.3:$(free_port)"
	crash_nodes 1
	cp d2/records/0000000000000001.records "$stray"
	sha256sum d1/records/* >before
	run -78 timeout 30 chordd --data d1 --replicas 1 --listen "${address[1]}"
	[[ $output == *"'0000000000000001.records' and '${stray##*/}'"*"move"* ]]
	sha256sum d1/records/* | cmp - before
	rm "$stray"
	start_node 1 --replicas 1 --bootstrap-expect 1
	chordctl check -q -w 60s
	[ "$(chordctl get a)" = precious ]
}
