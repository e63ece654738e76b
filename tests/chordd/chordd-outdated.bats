# chordd: a former holder's copies of a lost arc are never served as current records.
bats_require_minimum_version 1.5.0

load lib/chordd

teardown() { chordd_teardown; }

records() { seq 300 | jq -c --arg value "$1" '{name: tostring, $value}'; }
count_records() { node_says "$1" "/v1/names?$2" | wc -l; }
arc_of() { node_says "$1" /v1/node | jq -r '"from=\(.predecessor.id)&to=\(.node.id)"'; }

# Grows a ring from three nodes to six, and then overwrites all names.  Chooses the arc with the
# most old copies, and sets `lost_arc`, its `names`, and its `holders` and `survivors` in
# ring order.
setup() {
	local order i k arc copies most=0
	chordd_setup
	start_ring 3
	records old | chordctl import
	wait_for_ring -q
	for i in 4 5 6; do start_node "$i"; done
	use_all
	wait_for_ring -q
	records new | chordctl import
	wait_for_ring -q
	wait_for_neighbours
	mapfile -t order < <(in_order)
	order+=("${order[@]}")
	for i in {0..5}; do
		arc=$(arc_of "${order[i]}") copies=0
		for k in "${order[@]:i+3:3}"; do
			copies=$((copies + $(count_records "$k" "$arc")))
		done
		((copies > most)) || continue
		most=$copies lost_arc=$arc
		holders=("${order[@]:i:3}") survivors=("${order[@]:i+3:3}")
		mapfile -t names < <(node_says "${order[i]}" "/v1/names?$arc" | jq -r .name)
	done
	((most > 0))
}

# replies_are TEXT: succeeds if reading any name of the lost arc has this result, which is a value
# or an HTTP status.  The file "seen" collects the results of all calls.
replies_are() {
	local name urls=()
	for name in "${names[@]}"; do
		urls+=(-o "reply.$name" "http://$(first_address)/v1/kv/$name")
	done
	curl -sSZ -w '%{http_code} %{filename_effective}\n' "${urls[@]}" 2>/dev/null |
	    awk '$1 == 200 { getline $1 <$2 } { print $1 }' | sort -u | tee -a seen >replies
	[ "$(<replies)" = "$1" ]
}

never_saw_old() { ! grep -x old seen; }
has_only_loss() { [ "$(chordctl check | cut -c1-4 | uniq)" = lost ]; }

lose_arc() {
	kill_nodes "${holders[@]}"
	replies_are 503
	wait_for 60 has_only_loss
}

# Until then, a restart would find the loss again, and the test would not depend on the saved time.
has_saved_only_survivors() {
	local i k
	for i in "${survivors[@]}"; do
		for k in "${holders[@]}"; do
			! grep -qF "127.0.0.$k:" "d$i/successors" || return
		done
	done
}

restart_survivors() {
	local i
	kill_nodes "${!pid[@]}"
	start_node "${survivors[0]}" --bootstrap-expect 1
	for i in "${survivors[@]:1}"; do start_node "$i"; done
	use_all
}

@test "old copies count as lost, also after a restart, and import --lost replaces them" {
	lose_arc
	run -75 chordctl export
	chordctl export --partial | grep -q '"old"'
	wait_for 60 has_saved_only_survivors
	restart_survivors
	wait_for 60 has_only_loss
	replies_are 503
	chordctl put "${names[0]}" saved
	[ "$(records saved | chordctl import --lost | tr -dc 0-9)" = $((${#names[@]} - 1)) ]
	replies_are saved
	wait_for_ring -q --forget
	restart_survivors
	wait_for_ring -q
	replies_are saved
	[ "$(chordctl export | grep -vc '"old"')" = 300 ]
}

@test "old copies count as lost after the node that has noticed the loss has failed too" {
	lose_arc
	kill_nodes "${survivors[0]}"
	replies_are 503
	run -75 chordctl export
}

@test "check --forget drops the old copies on all nodes, and makes listings complete again" {
	local i
	lose_arc
	wait_for_ring -q --forget
	replies_are 404
	[ "$(chordctl ls | wc -l)" = $((300 - ${#names[@]})) ]
	for i in "${survivors[@]}"; do [ "$(count_records "$i" "$lost_arc")" = 0 ]; done
	kill_nodes "${survivors[0]}"
	wait_for 60 replies_are 404
	never_saw_old
}

@test "old copies count as lost if their holders do not return after a whole-ring restart" {
	wait_for 60 has_saved_all_successors
	restart_survivors
	wait_for 60 reports_loss
	replies_are 503
	wait_for_ring -q --forget
	replies_are 404
}
reports_loss() { [[ $(chordctl check) == *'lost: '* ]]; }
has_saved_all_successors() {
	local i j
	for i in "${!pid[@]}"; do
		grep -q '^synced [1-9]' "d$i/ring-history" || return
		for j in "${!pid[@]}"; do
			[ "$i" = "$j" ] || grep -qF "${address[j]}" "d$i/successors" || return
		done
	done
}

@test "the loss ends when the second of the three holders returns" {
	lose_arc
	start_node "${holders[1]}"
	use_all
	wait_for_ring -q
	replies_are new
}

@test "a holder that had failed before the loss does not end it with its old copies" {
	local early=${holders[1]}
	kill_nodes "$early"
	wait_for_ring -q --forget
	records newer | chordctl import
	wait_for_ring -q
	kill_nodes "${holders[0]}" "${holders[2]}" "${survivors[0]}"
	wait_for 60 reports_loss
	start_node "$early"
	use_all
	wait_for 60 has_only_loss
	replies_are 503
	records newer | chordctl import --lost
	wait_for_ring -q --forget
	replies_are newer
}

@test "an owner that had failed long before the loss does not serve its old copies" {
	kill_nodes "${holders[0]}"
	wait_for_ring -q --forget
	records newer | chordctl import
	wait_for_ring -q
	kill_nodes "${holders[@]:1}" "${survivors[0]}"
	wait_for 60 reports_loss
	sed -i "s/^synced .*/synced $(((EPOCHSECONDS - 600) * 1000))/" "d${holders[0]}/ring-history"
	start_node "${holders[0]}"
	use_all
	wait_for 60 has_only_loss
	replies_are 503
}

@test "a holder that returns after check --forget wins over the backup, even if it fails again" {
	lose_arc
	records saved | chordctl import --lost
	wait_for_ring -q --forget
	start_node "${holders[1]}"
	use_all
	wait_for_ring -q
	wait_for 60 is_copied "${holders[1]}"
	kill_nodes "${holders[1]}"
	wait_for_ring -q
	replies_are new
}
is_copied() { node_says "$1" /v1/node | jq -e .copied >/dev/null; }
