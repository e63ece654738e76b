# chordsim: the behaviour that chordsim(1) documents.
bats_require_minimum_version 1.5.0

load ../lib/examples

setup() {
	cd "$BATS_TEST_TMPDIR" || exit
}

# field NAME JQ-CONDITION: fails unless this field of the last JSON line in the file "out" satisfies
# the condition.
field() {
	tail -n 1 out | jq -e ".$1 | $2" >/dev/null || {
		cat out
		return 1
	}
}

@test "the examples of chordsim(1) do what they say" {
	run_examples "$BATS_TEST_DIRNAME/../../man/chordsim.1"
}

# bats test_tags=quick
@test "the same seed gives the same run, and a different seed a different run" {
	chordsim path --n 100 --seed 5 >a
	chordsim path --n 100 --seed 5 >b
	chordsim path --n 100 --seed 6 >c
	cmp a b
	run ! cmp -s a c
}

@test "a run without a seed prints a seed that reproduces it" {
	chordsim path --n 100 --json >a
	chordsim path --n 100 --seed "$(jq .seed a)" --json >b
	cmp a b
}

@test "simulated lookups reach the key's owner in as many hops as the Chord papers report" {
	chordsim path --n 1024 --seed 1 --json >out
	field n '. == 1024'
	field lookups '. == 102400'
	field mean '. > 4.829 and . < 4.949'
	field p1 '. == 1 or . == 2'
	field p99 '. == 8'
	field wrong '. == 0'
}

@test "more successors make lookup paths shorter" {
	chordsim path --n 1000 --seed 1 --successors 20 --lookups 5000 --json >out
	field mean '. > 2.6 and . < 3'
	field wrong '. == 0'
}

# bats test_tags=quick
@test "a run with fewer than 16 lookups counts only those lookups" {
	for lookups in 1 5 15; do
		chordsim path --n 64 --seed 1 --lookups $lookups --json >out
		field wrong '. == 0'
		field p1 '. > 0'
	done
}

# bats test_tags=quick
@test "a ring of one or two nodes works" {
	for n in 1 2; do
		chordsim path --n $n --json >out
		field wrong '. == 0'
		field p99 '. == 0'
	done
}

# bats test_tags=quick
@test "each key is assigned to exactly one node" {
	chordsim load --n 1000 --keys 50000 --places 3 --json >out
	field mean '. == 50'
	chordsim load --n 1 --keys 70 --json >out
	field max '. == 70'
}

# bats test_tags=quick
@test "each key is found with half of the nodes dead" {
	chordsim fail --share .5 --seed 2 --lookups 2000 --json >out
	field wrong '. == 0'
	field timeouts '. > 3'
	field lost '. > .4 and . < .6'
}

@test "a ring repairs itself after a fifth of its nodes has died" {
	chordsim fail --repaired --n 500 --successors 8 --seed 3 --lookups 2000 --json >out
	field wrong '. == 0'
	field timeouts '. == 0'
	field lost '. > .1 and . < .3'
	field lost_all '. < .03'
}

# bats test_tags=quick
@test "no lookup returns a wrong result while nodes join and die" {
	chordsim churn --rate .2 --n 300 --seed 4 --lookups 1500 --abrupt --json >out
	field wrong '. == 0'
	field unanswered '. == 0'
	field named_wrong '. > 0'
	field timeouts '. > 0'
}

@test "with --believe, which skips the owner's confirmation, some lookups fail under churn" {
	chordsim churn --rate .5 --n 300 --seed 1 --lookups 5000 --believe --json >out
	field wrong '. > 0 and . < 100'
}

@test "without joins and leaves, no lookup is wrong and timeouts are rare" {
	chordsim churn --rate 0 --n 100 --seed 1 --lookups 500 --json >out
	field named_wrong '. < 10'
	field timeouts '. < .05'
	field wrong '. == 0'
}

@test "the model checker finds no violation in a small ring for any order of events" {
	chordsim model --states 15000 --json >out
	field states '. == 15000'
}

# bats test_tags=quick
@test "the model checker reports when it has explored all states" {
	chordsim model --n 3 --deaths 0 --json >out
	field all '. == 1'
}

@test "the model checker finds the fault in a ring that starts with too few nodes" {
	run -1 chordsim model --begin 1 --n 3
	[[ ${lines[0]} == "a member has no live successor" ]]
	run -1 chordsim model --begin 2 --n 4
}

@test "an out-of-range number exits 64, and the error gives the range" {
	local wrong
	for wrong in "path --n 0" "path --n 3000000" "path --successors 33" "path --lookups x" \
	    "fail --share 1" "fail --share 0x1" "fail --share ." "churn --rate -1" \
	    "churn --n 20" "churn --round 1ms" "paper --n 5" "model --n 7" "model --n 2" \
	    "load --places 0" "load --seed -1" "load more"; do
		# shellcheck disable=SC2086 # split into words on purpose
		run -64 --separate-stderr chordsim $wrong
		[[ $stderr == "chordsim: "* && ${#stderr_lines[@]} -eq 1 ]]
	done
}

@test "in a simulated ring of 1,000 nodes, load --choose spreads the keys more evenly" {
	local ring=(--n 1000 --keys 2000000 --replicas 3 --seed 1 --json)
	chordsim load "${ring[@]}" | jq -e '.mean == 6000 and .p99 > 2 * .mean'
	chordsim load "${ring[@]}" --choose | jq -e '.mean == 6000 and .max < 1.4 * .mean'
	run -64 chordsim load --n 5000 --choose
	run -64 chordsim load --replicas 3 --places 2
}
