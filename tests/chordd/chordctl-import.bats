# chordctl import: batches, and the restoration of lost records.
bats_require_minimum_version 1.5.0

load lib/chordd

setup() { chordd_setup; }
teardown() { chordd_teardown; }

# records COUNT VALUE: prints records with the names 1 to COUNT.
records() { seq "$1" | jq -c --arg value "$2" '{name: tostring, $value}'; }
ring_contains() { diff <(chordctl export | sort) <(sort "$1"); }

# Writes a backup and newer values to five nodes.  Sets `holders` to the three holders of the
# largest arc, `survivors` to the other nodes, and `names` to the names in that arc.
prepare_loss() {
	local order i arc own
	start_ring 5
	records 200 old >backup
	records 200 new | chordctl import
	wait_for_ring -q
	wait_for_neighbours
	mapfile -t order < <(in_order)
	order+=("${order[@]}") names=()
	for i in {0..4}; do
		arc=$(node_says "${order[i]}" /v1/node |
		    jq -r '"from=\(.predecessor.id)&to=\(.node.id)"')
		mapfile -t own < <(node_says "${order[i]}" "/v1/names?$arc" | jq -r .name)
		[ ${#own[@]} -gt ${#names[@]} ] || continue
		names=("${own[@]}") holders=("${order[@]:i:3}") survivors=("${order[@]:i+3:2}")
	done
}

# Two nodes are too few for three copies, which is the only other problem to expect.
has_settled_after_loss() {
	[ "$(chordctl check | cut -c1-4 | uniq | paste -sd ,)" = 'lost,too ' ]
}

@test "the last line for a name wins, within a batch and across batches" {
	start_ring 3
	{ records 600 first; for i in {1..30}; do records 3 "$i"; done; records 600 last; } >input
	chordctl import input
	records 600 last >expected
	ring_contains expected
}

@test "import stops at an invalid line, and writes only the records before that line" {
	local line
	start_ring 1 --replicas 1
	for line in '{' '{"name":"a\nb","value":""}' \
	    "$(jq -nc '{name: "big", value: ("x" * 1048577)}')"; do
		records 300 "${#line}" >expected
		{ cat expected; echo "$line"; records 400 later; } >input
		run -65 chordctl import input
		[[ $output == *'line 301: '*'300 earlier records were imported' ]]
		ring_contains expected
	done
	http POST /v1/records 400 -d garbage
	http POST /v1/records 400 -d ''
}

@test "records from a pipe are written before the input ends" {
	start_ring 1 --replicas 1
	{ records 2 value; wait_for 60 chordctl get 2 >seen; } | chordctl import
	[ "$(<seen)" = value ]
}

@test "import into a single node that needs three replicas fails and suggests --replicas 1" {
	start_node 1 --bootstrap-expect 1
	use_all
	wait_for 60 grep -q 'has all records' log1
	grep -e '--replicas 1' log1
	run -76 chordctl import --timeout 6s < <(records 2 value)
	[[ $output == *'line 1: '*'--replicas 1'*'0 earlier records'* ]]
}

@test "import --lost exits with status 1 if the ring reports no lost records" {
	start_ring 3
	run -1 chordctl import --lost < <(records 5 old)
	[[ $output == *'reports no lost records'* ]]
	ring_contains /dev/null
}

@test "import --lost does not undo writes and deletions made after the records were lost" {
	prepare_loss
	jq -nc --arg name "${names[3]}" '{$name, value: ("x" * 1048576)}' >large
	kill_nodes "${holders[@]}"
	run -75 chordctl get "${names[0]}" --timeout 1s
	wait_for 60 has_settled_after_loss
	run -75 chordctl del "${names[0]}" --timeout 2s
	[[ $output == *'may be lost'* ]]
	run -75 chordctl put "${names[0]}" value --if-version none --timeout 2s
	chordctl put "${names[1]}" newest
	chordctl put "${names[2]}" deleted
	chordctl del "${names[2]}"
	[ "$(chordctl import --lost large)" = 'restored 1 record' ]
	[ "$(chordctl import --lost backup 2>err)" = "restored $((${#names[@]} - 3)) records" ]
	grep 'keep their current value or deletion: 3' err
	[ "$(chordctl get "${names[0]}"),$(chordctl get "${names[1]}")" = old,newest ]
	run -1 chordctl get "${names[2]}"
}

# Prints the ranges that check or check --forget names in its input.
lost_ranges() { grep -o 'from id [0-9a-f]* to [0-9a-f]*' | sort -u; }

# Kills the holders of an arc, saves the lost ranges in the file "ranges", and runs check --forget.
lose_and_forget() {
	kill_nodes "${holders[@]}"
	wait_for 60 has_settled_after_loss
	chordctl check | lost_ranges >ranges
	[ -s ranges ]
	exits_with 1 chordctl check --forget -q >out 2>err
	diff ranges <(lost_ranges <err)
	run ! grep lost out
}

restart_survivors() {
	local i
	kill_nodes "${survivors[@]}"
	for i in "${survivors[@]}"; do start_node "$i"; done
	use_all
	wait_for 60 has_only_too_few_nodes
}
has_only_too_few_nodes() { [ "$(chordctl check)" = 'too few nodes for 3 copies: the ring has 2' ]; }
restores_all() { [ "$(chordctl import --lost backup)" = "restored ${#names[@]} records" ]; }

@test "check --forget names each lost range, and import --lost works for a day afterwards" {
	local file
	prepare_loss
	lose_and_forget
	grep "import --lost FILE' within a day" err
	run -1 chordctl get "${names[0]}"
	run -1 chordctl check --forget
	[[ $output != *lost* ]]
	restart_survivors
	wait_for 60 restores_all
	[ "$(chordctl export | grep -c '"old"')" = ${#names[@]} ]
	[ "$(chordctl export | wc -l)" = 200 ]

	for file in d*/forgotten; do
		(($(head -n 1 "$file") / 1000 > EPOCHSECONDS + 23 * 3600))
		sed -i "1c ${EPOCHSECONDS}000" "$file"
	done
	restart_survivors
	run -1 chordctl import --lost backup
}

@test "a loss is still reported after the node that has noticed it has left" {
	local reporter
	prepare_loss
	kill_nodes "${holders[@]}"
	wait_for 60 has_settled_after_loss
	chordctl check | lost_ranges >ranges
	reporter=$(chordctl check | sed -n 's/.*reported by \([0-9.:]*\).*/\1/p' | head -n 1)
	chordctl leave "$reporter"
	wait_for 60 has_settled_after_loss
	diff ranges <(chordctl check | lost_ranges)
	run -75 chordctl get "${names[0]}" --timeout 1s
	start_node 6 --join "${address[survivors[0]]}" --join "${address[survivors[1]]}"
	use_all
	wait_for 60 restores_all
}

@test "import --lost has nothing to restore after the nodes of a forgotten range have returned" {
	local i
	prepare_loss
	lose_and_forget
	for i in "${holders[@]}"; do start_node "$i"; done
	use_all
	wait_for_ring -q
	run -1 chordctl import --lost backup
}

@test "check --forget keeps the ranges of nodes that are missing after a whole-ring restart" {
	local i
	prepare_loss
	kill_nodes "${!pid[@]}"
	for i in "${survivors[@]}"; do start_node "$i"; done
	use_all
	awaits_holders() { [[ $(chordctl check) == *'have not returned'*'the ring has 2'* ]]; }
	wait_for 60 awaits_holders
	run -1 chordctl check --forget
	[[ $output == *'were lost'*'within a day'* ]]
	wait_for 60 restores_all
}

@test "when lost nodes return, their values and deletions override those of import --lost" {
	local i
	prepare_loss
	chordctl del "${names[0]}"
	chordctl export >expected
	for i in "${holders[@]}"; do kill -STOP "${pid[i]}"; done
	use_node "${survivors[@]}"
	wait_for 60 has_settled_after_loss
	chordctl import --lost backup
	[ "$(chordctl get "${names[0]}")" = old ]
	for i in "${holders[@]}"; do wake "${pid[i]}"; done
	use_all
	wait_for_ring -q
	ring_contains expected
}

@test "import --lost restores the records of nodes that are missing after a whole-ring restart" {
	local i
	prepare_loss
	kill_nodes "${!pid[@]}"
	for i in "${survivors[@]}"; do start_node "$i"; done
	use_all
	wait_for 60 restores_all
	[ "$(chordctl get "${names[0]}")" = old ]
}
