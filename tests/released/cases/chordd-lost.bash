# The directories of the two survivors of a chordd ring of five nodes, written by f3ce62b.  The file
# "ranges" lists their lost ranges, and "backup" has all 200 records.
# shellcheck disable=SC2154 # lib/chordd.bash defines the arrays.
# shellcheck source=tests/chordd/lib/chordd.bash
source "${sample%/released/*}/chordd/lib/chordd.bash"
BATS_TEST_TMPDIR=$PWD chordd_setup
for i in {1..5}; do
	start_node "$i" --listen "127.0.0.$i:0"
	daemons+=($!)
done
use_all
wait_for_ring -q
seq 200 | jq -c '{name: tostring, value: "v"}' >backup
chordctl import backup
wait_for_ring -q
wait_for_neighbours
mapfile -t order < <(in_order)
kill_nodes "${order[@]::3}"
has_settled() { [ "$(chordctl check | cut -c1-4 | uniq | paste -sd ,)" = 'lost,too ' ]; }
wait_for 60 has_settled
chordctl check | grep -o 'from id [0-9a-f]* to [0-9a-f]*' | sort -u >ranges
kill_nodes "${order[@]:3}"
for i in "${order[@]::3}"; do rm -r "d$i"; done
rm log? port?
