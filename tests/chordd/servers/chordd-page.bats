# chordd's status page in a browser.  Screenshots for manual review are saved in $B/screenshots.
bats_require_minimum_version 1.5.0

load ../lib/chordd
load ../../lib/browser

setup() {
	browser_setup
	chordd_setup
}

teardown() { chordd_teardown; }

# bats test_tags=quick
@test "the status page draws the ring and lists all nodes" {
	start_ring 5
	export CHORDD_STORE=http://${address[1]}
	for i in {1..20}; do chordctl put "$i" "$i"; done
	read_page "http://${address[1]}" >text
	grep -qx 'This node is healthy' text
	grep -qx 'This node knows 5 nodes and owns [0-9.]*% of the ring' text
	for i in {1..5}; do grep -qx "${address[i]}" text; done
	[ "$(grep -c 'holds replicas' text)" = 2 ]
	run -1 grep -i 'does not respond\|NaN\|undefined' text
	browse "http://${address[1]}" --dump-dom | grep -o '<circle[^>]*class="node[^"]*"' >nodes
	[ "$(wc -l <nodes)" = 5 ]
	take_screenshot chordd-light "http://${address[1]}" light 1100,1400
	take_screenshot chordd-phone "http://${address[1]}" dark 390,1800
}

@test "the page reports an unreachable node even if copies of records are missing too" {
	start_ring 3
	wait_for_neighbours
	local killed=${address[3]}
	kill_nodes 3
	has_absent() { node_says 1 /metrics | grep -qx 'chordd_absent_nodes 1'; }
	wait_for 60 has_absent
	read_page "http://${address[1]}" >text
	grep -qx 'A node is unreachable' text
	grep -A 1 -x "$killed" text | grep -q '^unreachable'
	browse "http://${address[1]}" --dump-dom | grep -q '<circle[^>]*class="node absent"'
	take_screenshot chordd-absent "http://${address[1]}" light 1366,1100
	take_screenshot chordd-absent-phone "http://${address[1]}" dark 390,1300
}

@test "a client that is not a browser gets plain text" {
	start_node 1 --dev
	[[ $(curl -sS "http://${address[1]}/") == chordd:* ]]
	curl -sSi -H 'Accept: text/html' "http://${address[1]}/" >page
	grep -qi '^content-security-policy:' page
	grep -q '<title>chordd' page
}
