# The JSON keys in chordctl(1) and the metrics in chordd(8) are those that the programs print.
# shellcheck disable=SC2154 # The arrays belong to lib/chordd.bash.
bats_require_minimum_version 1.5.0

load lib/chordd

setup() {
	man=$BATS_TEST_DIRNAME/../../man
	chordd_setup
}
teardown() { chordd_teardown; }

# keys_match VERB: the keys in the JSON on standard input are those in the verb's entry of the page.
keys_match() {
	jq -r '.. | objects | keys[]' | sort -u >printed
	sed -n '/^\.Sh JSON/,/^\.El/p' "$man/chordctl.1" |
	    awk -v verb="$1" '$1 == ".It" { on = $3 == verb } on && $1 == ".Va"' |
	    cut -c 4- | grep -oE '[a-z0-9_]+' | sort -u | diff printed -
}

@test "chordctl(1) names exactly the JSON keys of the verbs that read records" {
	start_ring 1 --replicas 1
	chordctl put text a --ttl 1h
	printf '\377' | chordctl put binary
	head -c 2M /dev/zero | chordctl put large
	chordctl add - <<<value
	for name in text binary large; do chordctl get "$name" --json; done | keys_match get
	chordctl ls --json | keys_match ls
	chordctl export | keys_match export
}

@test "chordctl(1) names exactly the JSON keys of the verbs that inspect the ring" {
	start_ring 3
	chordctl ring --json >rows
	chordctl ring --json --fingers "${address[1]}" >>rows
	keys_match ring <rows
	# A lookup has no steps if it starts at the owner.
	for i in 1 2; do chordctl -s "http://${address[i]}" trace a --json; done | keys_match trace
	chordctl check -w 60s --json >findings
	use_node 1
	wait_for 60 has_finding_about_stopped_node
	keys_match check <findings
}

# The ring soon drops a node that does not reply, so an attempt can come too late.
has_finding_about_stopped_node() {
	wait_for_ring -q || return
	kill -STOP "${pid[3]}"
	chordctl check --json >>findings
	kill -CONT "${pid[3]}"
	grep -q '"partial"' findings
}

@test "chordd(8) names exactly the metrics of a node" {
	chordctl keygen --tls 127.0.0.1
	start_node 1 --dev --tls-cert 127.0.0.1.pem --tls-key 127.0.0.1.key
	curl -sS --cacert ca.pem "https://${address[1]}/metrics" |
	    awk '$2 == "TYPE" && $3 !~ /^process_/ { print $3 }' | sort >printed
	sed -n '/^\.Sh METRICS/,/^\.El/s/^\.It Li //p' "$man/chordd.8" | grep -oE '[a-z_]+' |
	    sed 's/^/chordd_/' | sort | diff printed -
}
