# chordd: the directories of rings that past releases wrote (tests/released/cases).
# shellcheck disable=SC2154 # The arrays belong to lib/chordd.bash.
bats_require_minimum_version 1.5.0

load lib/chordd
load ../lib/faults
load ../lib/released_stores

setup() { chordd_setup; }
teardown() { chordd_teardown; }

# unpack_ring CASE: unpacks the directories, and replaces the saved ports with free ports.
unpack_ring() {
	local i
	unpack_case "$1"
	for i in {1..5}; do
		set_address "$i" "127.0.0.$i:$(free_port)"
		find d? -maxdepth 1 -type f \
		    -exec sed -i -E "s/127\.0\.0\.$i:[0-9]+/${address[i]}/" {} +
	done
}

restart_ring() {
	local i
	for i in 2 3 4 1; do start_node "$i" --join "${address[2]}"; done
	use_node 1 2 3 4
	wait_for_ring -q
	use_node 1
	for i in {1..50}; do [ "$(chordctl get "name-$i")" = "value-$i" ]; done
}

@test "a ring of version 0.1.0 restarts, also with a node that had not saved its peers" {
	unpack_ring chordd-ring
	soon_after_writing restart_ring
}

reports_ranges() {
	chordctl check | grep -o 'from id [0-9a-f]* to [0-9a-f]*' | sort -u | diff ranges -
}

restore_lost_ranges() {
	local survivors=(d?) i
	# By default, the nodes would wait for a majority of the five former members.
	for i in "${survivors[@]#d}"; do start_node "$i" --bootstrap-expect 2; done
	use_node "${survivors[@]#d}"
	wait_for 60 reports_ranges
	wait_for 60 chordctl import --lost backup
	exits_with 1 chordctl check --forget
	diff <(sort backup) <(chordctl export | jq -c '{name, value}' | sort)
}

@test "the lost ranges that version 0.4.0 has saved are reported, and can be restored" {
	unpack_ring chordd-lost
	soon_after_writing restore_lost_ranges
}
