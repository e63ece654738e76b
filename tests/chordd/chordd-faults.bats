# chordd: nodes die, pause, join and leave, one or many at a time, while clients write.
#
# `make soak` uses 20 nodes and enough rounds to hit every phase of a write.  It also prints how
# long each recovery took.
# shellcheck disable=SC2030,SC2031 # bats runs each test in a subshell
bats_require_minimum_version 1.5.0

load lib/chordd
load ../lib/faults

setup() { chordd_setup; }
teardown() { chordd_teardown; }

nodes() { [ -n "${SOAK-}" ] && echo 20 || echo 5; }

begin_writing() {
	local i
	rm -f stop
	for i in 1 2 3; do
		write_until_stopped "$1.$i" 3>&- &
		writers[i]=$!
	done
	wait_for 60 acked_more 30
}
end_writing() {
	touch stop
	wait "${writers[@]}"
}
# acked_more N: succeeds if N more writes were acknowledged since this function last succeeded.
acked_more() {
	acked_at_least $((${seen:-0} + $1)) || return
	seen=$(count_acked)
}

# clean_after WHAT [COMMAND...]: waits until the command succeeds; by default, until the ring is
# healthy again.
clean_after() {
	local began=$EPOCHREALTIME what=$1
	shift
	[ $# -gt 0 ] || set -- chordctl check --nodes ${#pid[@]}
	wait_for 60 "$@"
	[ -z "${SOAK-}" ] || awk -v what="$what" -v from="$began" -v to="$EPOCHREALTIME" \
	    'BEGIN { printf "# after %s: clean again in %.1f s\n", what, to - from }' >&3
}

# put_keys N: writes k/1 to k/N, and records them as acknowledged.
put_keys() {
	local i
	for ((i = 1; i <= $1; i++)); do
		chordctl put "k/$i" "v$i"
		echo "k/$i v$i" >>acked.k
	done
}

@test "no acknowledged write is lost when a node is killed at any moment" {
	local writers=() round dead all
	start_ring "$(nodes)"
	for ((round = 1; round <= $(rounds 1); round++)); do
		begin_writing "$round"
		wait_for 60 acked_more $((RANDOM % 30))
		all=("${!pid[@]}")
		dead=${all[RANDOM % ${#all[@]}]}
		kill_nodes "$dead"
		# The writers must keep making progress.
		wait_for 60 acked_more 40
		end_writing
		clean_after "the death of node $dead"
		nothing_lost
		start_node "$dead"
		use_all
		clean_after 'its return'
	done
}

@test "when two adjacent nodes die, replicated records survive and are replicated again" {
	local order
	start_ring "$(nodes)"
	put_keys 60
	wait_for_ring
	mapfile -t order < <(in_order)
	kill_nodes "${order[1]}" "${order[2]}"
	nothing_lost
	clean_after 'the death of two neighbours'
	[ "$(chordctl ls k/ | wc -l)" -eq 60 ]
}

# who_dies PLACE...: marks these ring positions in `dies`, and adds random positions until 30 % of
# the nodes are marked.
who_dies() {
	local place left
	declare -gA dies=()
	for place; do dies[$place]=1; done
	left=$((${#order[@]} * 3 / 10))
	while [ ${#dies[@]} -lt "$left" ]; do dies[$((RANDOM % ${#order[@]}))]=1; done
	echo "these places of ${#order[@]} die: ${!dies[*]}"
}

# look_up N: writes the id and the owner's number of k/1 to k/N to the file keys, one key per line.
look_up() {
	local i
	for ((i = 1; i <= $1; i++)); do chordctl trace "k/$i" --json; done |
	    jq -r '[.id, (.owner.address | split(":")[0] | split(".")[3])] | join(" ")' >keys
}

# has_no_holder OWNER: succeeds if all three nodes that hold OWNER's keys are marked in `dies`.
has_no_holder() {
	local i=0 n=${#order[@]}
	while [ "${order[i]}" -ne "$1" ]; do i=$((i + 1)); done
	[ -n "${dies[$i]-}" ] && [ -n "${dies[$(((i + 1) % n))]-}" ] &&
		[ -n "${dies[$(((i + 2) % n))]-}" ]
}

# is_named ID: succeeds if the id is in an arc that check reported as lost.
is_named() {
	local from to
	while read -r from to; do
		if [[ $from < $to ]]; then
			[[ $1 > $from && ! ${1::8} > $to ]] && return
		else
			[[ $1 > $from || ! ${1::8} > $to ]] && return
		fi
	done <lost
	return 1
}
# Succeeds if check reports lost arcs and no other problem.  Writes the arcs to the file lost.
check_names_lost() {
	chordctl check >found || :
	sed -n 's/^lost: all nodes that held .* from id \([0-9a-f]*\) to \([0-9a-f]*\) .*/\1 \2/p' \
	    found >lost
	[ -s lost ] && [ "$(wc -l <found)" -eq "$(wc -l <lost)" ]
}

# restart_node N: kills node N, and starts it again at the same address.
restart_node() {
	local at=${address[$1]}
	kill_nodes "$1"
	set_address "$1" "$at"
	start_node "$1"
	use_all
}

# lost_arcs N: prints the number of lost arcs that node N reports.
lost_arcs() { curl -fsS "http://${address[$1]}/v1/node" | jq '.lost | length'; }

@test "when 30 % of the nodes die, only the records without a surviving copy are lost" {
	local order i=0 id owner dead=() doomed=0 keys=40 n=7
	[ -z "${SOAK-}" ] || keys=400 n=20
	start_ring "$n"
	mapfile -t order < <(in_order)
	who_dies 1 2 3
	put_keys "$keys"
	wait_for_ring
	look_up "$keys"
	for i in "${!dies[@]}"; do dead+=("${order[i]}"); done
	kill_nodes "${dead[@]}"
	clean_after 'the death of 30 %, but for what is lost' check_names_lost
	i=0
	while read -r id owner; do
		i=$((i + 1))
		if has_no_holder "$owner"; then
			exits_with 75 chordctl get "k/$i" --timeout 200ms
			is_named "$id"
			doomed=$((doomed + 1))
		else
			[ "$(chordctl get "k/$i")" = "v$i" ]
			exits_with 1 is_named "$id"
		fi
	done <keys
	[ "$(chordctl ls k/ --partial | wc -l)" -eq $((keys - doomed)) ]
	exits_with 75 chordctl ls --timeout 1s
	exits_with 75 chordctl export
	# Nodes remember the lost arcs across a restart, until an operator runs check --forget.
	cp lost lost.before
	for i in "${!pid[@]}"; do
		[ "$(lost_arcs "$i")" -eq 0 ] || restart_node "$i"
	done
	clean_after 'a restart, but for what is lost' check_names_lost
	diff <(sort lost.before) <(sort lost)
	wait_for_ring -q --forget
	[ "$(chordctl export | wc -l)" -eq $((keys - doomed)) ]
}

@test "lost records are recovered when their owner restarts, although its replicas stay down" {
	local order i dead=()
	start_ring 5
	put_keys 20
	wait_for_ring
	mapfile -t order < <(in_order)
	for i in "${order[@]:2:2}"; do dead+=("${address[i]}"); done
	wait_for_neighbours
	kill_nodes "${order[@]:1:3}"
	wait_for 60 has_lost "${order[4]}"
	start_node "${order[1]}"
	use_all
	clean_after 'the return of one'
	nothing_lost
	for i in "${dead[@]}"; do wait_for 60 names "$i"; done
}

@test "a node that was paused returns the values written in the meantime" {
	local i
	start_ring "$(nodes)"
	for i in $(seq 30); do chordctl put "k/$i" old; done
	kill -STOP "${pid[2]}"
	use_node 1 3
	for i in $(seq 30); do chordctl put "k/$i" new --timeout 30s; done
	[ -z "${SOAK-}" ] || hold_fault_for 5
	kill -CONT "${pid[2]}"
	use_node 2
	for i in $(seq 30); do [ "$(chordctl get "k/$i" --timeout 30s)" = new ]; done
	clean_after 'a pause'
	for i in $(seq 30); do [ "$(chordctl get "k/$i")" = new ]; done
}

@test "no acknowledged write is lost while nodes join, leave, pause and die" {
	local writers=() n
	n=$(nodes)
	start_ring "$n"
	use_node 1 5 # a request to a paused node would block
	begin_writing w
	start_node $((n + 1))
	wait_for 60 node_says $((n + 1)) /readyz
	kill -STOP "${pid[2]}"
	chordctl leave "${address[3]}" --timeout 60s
	wait "${pid[3]}"
	forget_nodes 3
	wait_for 60 acked_more 30
	[ -z "${SOAK-}" ] || hold_fault_for 5
	kill -CONT "${pid[2]}"
	kill_nodes 4
	wait_for 60 acked_more 30
	end_writing
	clean_after 'a join, a leave, a pause and a death'
	nothing_lost
}

# has_lost N: succeeds if node N reports lost arcs.
has_lost() { [ "$(lost_arcs "$1")" -gt 0 ]; }

@test "an isolated node stops reporting lost records when its peers are reachable again" {
	local i
	start_ring 5
	put_keys 40
	for i in 2 3 4 5; do kill -STOP "${pid[i]}"; done
	use_node 1
	wait_for 60 has_lost 1
	for i in 2 3 4 5; do wake "${pid[i]}"; done
	use_all
	clean_after 'a cut link'
	nothing_lost
	[ "$(chordctl check 2>&1)" = "5 nodes, 40 records, 3 copies of each" ]
}

@test "check reports a killed node as unreachable until check --forget is run" {
	local gone
	start_ring 5
	put_keys 5
	gone=${address[5]}
	wait_for 60 all_noted appeared 1 1 2 3 4
	chordctl leave "$gone" --timeout 60s
	wait "${pid[5]}"
	forget_nodes 5
	wait_for_ring -q
	wait_for 60 all_noted disappeared 1 1 2 3 4
	run chordctl check
	[[ $status -eq 0 && $output != *"has been unreachable"* && $output != *lost* ]]

	# The node rejoins, and is then killed.
	set_address 5 "$gone"
	start_node 5
	use_all
	wait_for_ring -q
	wait_for 60 all_noted appeared 2 1 2 3 4
	kill_nodes 5
	wait_for_ring -q
	wait_for 60 names "$gone"
	exits_with 1 chordctl check --nodes 5
	run -1 shoal doctor
	[[ $output == *"chordd: $gone has been unreachable"* ]]
	chordctl check --forget
	shoal doctor
	run chordctl check
	[[ $status -eq 0 && $output != *"$gone"* ]]

	# --forget also covers a death that the ring has not noticed yet.
	gone=${address[4]}
	kill_nodes 4
	chordctl check --forget -q -w 60s
	wait_for 60 all_noted disappeared 1 1 2 3
	shoal doctor
}
# all_noted appeared|disappeared TIMES M...: succeeds if each node M has logged this event for $gone
# at least TIMES times.
all_noted() {
	local i what=$1 times=$2
	shift 2
	for i; do
		[ "$(grep -c "a neighbour has $what.*$gone" "log$i")" -ge "$times" ] || return
	done
}
names() { chordctl check -q 2>&1 | grep -q "$1 has been unreachable since 20"; }

@test "with one copy of each record, no record is lost when a node leaves" {
	start_ring 2 --replicas 1 --write-quorum 1
	put_keys 20
	chordctl leave "${address[2]}" --timeout 60s
	wait "${pid[2]}"
	forget_nodes 2
	wait_for_ring
	nothing_lost
}

@test "a read fails while the owner's disk is too full to store the newest version" {
	local owner
	start_ring 3 --compare-every 1h
	chordctl put --w 3 x old --timeout 60s
	owner=$(chordctl trace x | sed -n 's/^owner .* 127.0.0.\([0-9]\):.*/\1/p')
	kill_nodes "$owner"
	wait_for 60 chordctl put x new
	# Only the record files are affected, so that the node can start.
	mkdir "faults-of-d$owner"
	set_disk_faults "d$owner/records" 'full 0'
	with_faulty_disk "d$owner/records" start_node "$owner" --compare-every 1h
	is_refused() {
		exits_with 75 chordctl get x --timeout 1s 2>err && grep -q "owner is full" err
	}
	wait_for 60 is_refused
	set_disk_faults "d$owner/records"
	wait_for 60 chordctl get x >value
	[ "$(<value)" = new ]
}

# damage_owners_copy KEY TEXT: overwrites the text in the record files of the key's owner.
damage_owners_copy() {
	local owner file
	owner=$(chordctl trace "$1" | sed -n 's/^owner .* 127.0.0.\([0-9]\):.*/\1/p')
	file=$(grep -l "$2" "d$owner"/records/*)
	printf XXXX | dd of="$file" bs=1 seek="$(grep -abo "$2" "$file" | cut -d : -f 1)" \
	    conv=notrunc status=none
}

@test "reads and conditional writes use another copy if the owner's copy is damaged" {
	start_ring 3 --compare-every 1h
	for key in a b; do chordctl put --w 3 "$key" "value of $key" --timeout 60s; done
	damage_owners_copy a 'value of a'
	[ "$(chordctl get a --timeout 60s)" = 'value of a' ]
	damage_owners_copy b 'value of b'
	run ! chordctl put b new --if-version none --timeout 60s
	[ "$(chordctl get b --timeout 60s)" = 'value of b' ]
}
