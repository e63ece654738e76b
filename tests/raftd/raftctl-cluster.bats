# raftctl: cluster membership, leadership, and the messages when there is no leader.
# shellcheck disable=SC2030,SC2031 # bats runs each test in a subshell
bats_require_minimum_version 1.5.0

load lib/raftd

setup() { raftd_setup; }
teardown() { raftd_teardown; }

# use NAME...: points RAFTD_STORE at these nodes.
use() {
	local name list=
	for name in "$@"; do
		list+=${list:+,}${address[$name]}
	done
	export RAFTD_STORE=http://$list
}

# ask FILTER: prints the output of `raftctl status --json` through a jq filter.
ask() { raftctl status --json | jq -r "$1"; }
has_voters() { [ "$(ask '[.members[] | select(.voter)] | length')" = "$1" ]; }

# bats test_tags=quick
@test "status prints a table of the members, or a single line" {
	start_cluster 3
	use a b c
	run -0 raftctl status
	[[ ${lines[0]} =~ ^NAME\ +ADDRESS\ +ROLE\ +INDEX\ +LINK$ ]]
	[ "$(grep -c ' leader ' <<<"$output")" = 1 ]
	[ "$(grep -c ' voter ' <<<"$output")" = 2 ]
	[[ ${lines[4]} =~ ^leader\ [abc]$ ]]
	[[ ${lines[5]} =~ ^term\ [1-9] ]]
	run -0 raftctl status --json
	jq -e '(.leader | IN("a", "b", "c")) and (.commit | tonumber) > 0 and .why == "" and
	    ([.members[].name] | sort) == ["a", "b", "c"]' <<<"$output"
}

@test "without a leader status exits 1 and names the cause" {
	start_cluster 3
	kill_node b
	kill_node c
	use a
	no_leader() { exits_with 1 raftctl status >said; }
	wait_for 60 no_leader
	named() { raftctl status >said; grep -q "no leader: 1 of 3 voters reachable, need 2" said; }
	wait_for 60 named
	grep -q "b at ${address[b]}: " said
	[ "$(ask .leader)" = null ]
	# Status 75 means that the write has definitely not been applied.
	run -75 --separate-stderr raftctl put k v --timeout 5s
	[[ $stderr == *"No cluster leader"* ]]
}

# bats test_tags=quick
@test "raftctl fails over when the leader dies, and nothing is lost" {
	start_cluster 3
	use a b c
	raftctl put k 1
	kill_node "$(leader)"
	raftctl put k 2 --timeout 60s
	[ "$(raftctl get k --timeout 60s)" = 2 ]
}

# bats test_tags=quick
@test "member add adds a new node, and member rm removes it" {
	start_cluster 1
	start_node new --bootstrap-expect 3
	use new
	run -1 raftctl status
	[[ $output == "no leader: "* ]]
	use a
	raftctl member add "${address[new]}" --timeout 60s
	raftctl member add "${address[new]}" --timeout 60s
	[ "$(ask '[.members[].name] | sort | join(" ")')" = 'a new' ]
	wait_for 60 has_voters 2
	raftctl member rm new --timeout 60s
	[ "$(ask '.members | length')" = 1 ]
	run -1 raftctl member rm new
	run -1 raftctl member promote nobody
	raftctl put k v
}

@test "member rm refuses a name that two members have, and lists their ids" {
	start_cluster 1
	use a
	mkdir other
	cd other
	local first=${address[a]} at id
	start_node a --join "$first"
	wait_for 60 has_voters 2
	run -65 --separate-stderr raftctl member rm a --timeout 60s
	[[ $stderr == *"several members are called 'a'; specify one by its id"* ]]
	for at in "$first" "${address[a]}"; do
		id=$(ask ".members[] | select(.address == \"$at\").id")
		[[ -n $id && $stderr == *"$id at $at"* ]]
	done
}

# bats test_tags=quick
@test "transfer moves leadership to another member" {
	start_cluster 3
	use a b c
	local was to
	was=$(leader)
	for to in a b c; do [ "$to" = "$was" ] || break; done
	raftctl transfer "$to" --timeout 60s
	raftctl transfer "$to" --timeout 60s # The target is already the leader.
	leads() { [ "$(ask .leader)" = "$1" ]; }
	wait_for 60 leads "$to"
	raftctl transfer --timeout 60s
	another() { [[ $(ask .leader) == [abc] && $(ask .leader) != "$1" ]]; }
	wait_for 60 another "$to"
	run -1 raftctl transfer nobody
}

@test "transfer exits with status 1 in a single-node cluster" {
	start_cluster 1
	use a
	run -1 --separate-stderr raftctl transfer
	[[ $stderr == *"no other member"* ]]
}

# Starts two nodes that each create their own cluster, as a node does after losing its directory.
two_clusters() {
	start_node a "$@"
	start_node b "$@"
	use a b
	both=$RAFTD_STORE
	id=$(raftctl -s "http://${address[a]}" status --json | jq -r .cluster)
}
# is_refused COMMAND...: checks that the command reports two clusters, and runs nothing.
is_refused() {
	local i
	for i in 1 2 3 4; do # Repeat, because each call starts with a random host.
		until_refused "$@"
		[[ -z $output && $stderr == *"two clusters replied"*"belongs to"*"$id"* ]]
		[ ! -e ran ]
	done
}

@test "raftctl and dlock refuse a URL whose hosts belong to two different clusters" {
	local i before
	two_clusters
	is_refused raftctl put k v
	is_refused raftctl get k
	is_refused timeout 20 raftctl get k --wait
	is_refused raftctl export
	is_refused dlock --store "$both" job touch ran
	is_refused timeout 20 dlock --restart --store "$both" job touch ran
	before=$(raftctl -s "http://${address[b]}" ls)
	for i in 1 2 3 4; do
		raftctl -s "$both?cluster=$id" put "k$i" v
		dlock --store "$both?cluster=$id" -n job sh -c 'echo $DLOCK_TOKEN' >>tokens
	done
	sort -n -u tokens | cmp - tokens
	[ "$(raftctl -s "http://${address[a]}" ls | grep -c '^k[1-4]')" = 4 ]
	[ "$(raftctl -s "http://${address[b]}" ls)" = "$before" ]
	run -78 --separate-stderr raftctl -s "http://${address[b]}?cluster=$id" put k v
	[[ $stderr == *"belongs to cluster "*", not '$id'" ]]
	run -78 dlock --store "http://${address[b]}?cluster=$id" job touch ran
	run -78 raftctl -s "$both?cluster=" get k
	run -78 raftctl -s "$both?cluste=$id" get k
	run -78 dlock --store "$both?cluster=" job touch ran
	[ ! -e ran ]
}

@test "a URL with hosts of two clusters is refused even if both use the same cluster key" {
	raftctl keygen key
	export SHOAL_KEY_FILE=$PWD/key
	two_clusters
	is_refused raftctl put k v
	is_refused dlock --store "$both" job touch ran
	raftctl -s "$both?cluster=$id" put k v
	[ ! -e ran ]
}

@test "status and doctor report hosts of two clusters" {
	two_clusters --cluster prod
	until_refused raftctl status
	[[ $stderr == "raftctl: '127.0.0.1:"*"' belongs to another cluster: "*" prod" ]]
	[[ ${lines[-1]} == "cluster "*" prod" ]]
	until_refused raftctl status --json
	jq -e '.others | length == 1 and .[0].cluster_name == "prod"' <<<"$output"
	run -1 raftctl doctor
	[[ $output == *" belongs to cluster "* ]]
	until_refused dlock doctor --store "$both" -q
	[[ $output$stderr == *"two clusters replied"* ]]
	is_refused raftctl -s "$both?cluster=prod" get k
	use a
	run -0 --separate-stderr raftctl status
	[ -z "$stderr" ]
	raftctl -s "http://${address[a]}?cluster=prod" put k v
	run -78 raftctl -s "http://${address[a]}?cluster=test" put k v
}

@test "an unreachable host is not mistaken for another cluster" {
	start_node a
	start_node b
	kill -STOP "${pid_of[b]}"
	use a b
	raftctl put k v --timeout 60s
	[ "$(raftctl get k --timeout 60s)" = v ]
	kill -CONT "${pid_of[b]}"
}

# Replaces a node with a new, empty cluster at the same address.
replace() {
	kill_node "$1"
	rm -r "$1"
	start_node "$1" --listen "${address[$1]}"
}

@test "dlock does not fail over to a host that belongs to a different cluster" {
	local status=0
	start_node a --session-ttl-min 1s
	start_node b
	kill_node b
	use a b
	export DLOCK_STORE=$RAFTD_STORE
	use_short_ttl
	dlock --ttl "$ttl" job sh -c 'echo $$ >pid; exec sleep 1000' 2>job.err 3>&- &
	holder=$!
	wait_for 60 test -s pid
	dlock --status-fd 4 job touch ran 4>status 2>err.2 3>&- &
	waiter=$!
	wait_for 60 grep -qs held status
	start_node b --listen "${address[b]}"
	[ ! -e ran ]
	expect_expiry
	kill_node a
	# The waiting client keeps waiting for the original cluster to return.
	wait_for 60 grep -q 'belongs to cluster .* which replied first' err.2
	kill $waiter
	wait $waiter || :
	wait $holder || status=$?
	[ "$status" -eq 70 ]
	[ ! -e ran ]
}

@test "dlock --restart does not restart its command while its hosts are in two clusters" {
	start_node a
	start_node b
	kill_node b
	use a b
	dlock --restart --store "$RAFTD_STORE" job sh -c 'echo >>runs; exit 1' 2>err 3>&- &
	dlock=$!
	wait_for 60 test -e runs
	start_node b --listen "${address[b]}"
	wait_for 120 grep -q 'two clusters replied' err
	kill_node b
	rm runs
	wait_for 120 test -e runs
	kill $dlock
	wait $dlock || :
}

@test "a watch continues on a cluster that has replaced the old cluster" {
	start_node a
	use a
	raftctl put old 1
	raftctl watch --prefix '' --since 0 >told 2>err 3>&- &
	watch=$!
	wait_for 60 grep -q old told
	replace a
	raftctl put new 1 --timeout 60s
	wait_for 60 grep -q new told
	grep -q 'starting over with the new cluster' err
	kill $watch
	wait $watch || :
}

index_of() { raftctl get "$1" --json | jq -r .index; }

# put_at_index INDEX KEY VALUE: a new cluster writes entries of its own, before or after the first
# write of a client, so other writes fill the log up to that index.
put_at_index() {
	raftctl put filler x --timeout 60s
	while [ "$(index_of filler)" -lt $(($1 - 1)) ]; do raftctl put filler "$RANDOM$RANDOM"; done
	raftctl put "$2" "$3"
	[ "$(index_of "$2")" -eq "$1" ]
}

@test "after the cluster is replaced, watch reports a new value that has the old value's index" {
	start_node a
	use a
	put_at_index 16 k old
	raftctl watch k --since 0 >told 2>err 3>&- &
	watch=$!
	wait_for 60 grep -q old told
	kill -STOP $watch
	replace a
	put_at_index 16 k new
	kill -CONT $watch
	wait_for 60 grep -q new told
	kill $watch
	wait $watch || :
}

@test "usage errors of the cluster verbs exit with status 64" {
	assert_usage_errors raftctl <<-'END'
		member
		member add
		member make x
		member rm ''
		member rm a b
		transfer a b
	END
}

has_no_leader() { ! has_leader "$1"; }

@test "doctor does not report an election as a problem" {
	local leads follower wait
	start_cluster 2 --election-timeout 1s
	for wait in '' 1ms; do
		leads=$(leader) follower=a
		[ "$leads" != a ] || follower=b
		use "$leads"
		raftctl doctor --json >before || :
		[ "$(jq -r .id before)" = even-voters ]
		kill -STOP "${pid_of[$follower]}"
		wait_for 60 has_no_leader "${address[$leads]}"
		kill -CONT "${pid_of[$follower]}"
		raftctl doctor --json ${wait:+-w "$wait"} >after || :
		diff <(jq .id before) <(jq .id after)
	done
}

count_requests() {
	curl -fsS "http://${address[$1]}/metrics" | sed -n 's/^raftd_http_requests_total //p'
}

@test "doctor waits for an election no longer than --timeout" {
	local name before
	start_cluster 3
	for name in a b c; do kill_node "$name"; done
	for name in a b c; do
		start_node "$name" --listen "${address[$name]}" --election-timeout 60s
	done
	use a
	before=$(count_requests a)
	run -1 raftctl doctor --json --timeout 1s
	[[ $output == *'"no-leader"'* ]]
	# Doctor sends two requests ten times a second, so five seconds would take about 100.
	[ $(($(count_requests a) - before)) -le 40 ]
}
