# The status page of raftd in a browser.  Screenshots for manual review go to $B/screenshots.
bats_require_minimum_version 1.5.0

load ../lib/raftd
load ../../lib/browser

setup() {
	browser_setup
	raftd_setup
}

teardown() {
	raftd_teardown
}

@test "the page names the leader and all members, with rates that update" {
	start_cluster 3
	for i in {1..50}; do
		answer_of a PUT "/v1/kv/$i" 200 -d "$i"
	done
	lead=$(leader)
	read_page "http://${address[$lead]}" >text
	grep -qx "$lead is the leader" text
	grep -qx 'All 3 voters are up. The cluster tolerates 1 failure.' text
	for name in a b c; do
		grep -qx "$name" text
		grep -qx "${address[$name]}" text
	done
	grep -A 1 -x Keys text | grep -qx 50
	grep -qx "$lead was elected in term [0-9]*" text
	grep -qx 'writes: .* since the start' text
	run -1 grep -i 'does not respond\|NaN\|undefined' text
	take_screenshot raftd-healthy-light "http://${address[$lead]}" light 1100,900
	take_screenshot raftd-healthy-dark "http://${address[$lead]}" dark 1100,900
	take_screenshot raftd-healthy-phone "http://${address[$lead]}" light 390,1500
	cmp -s "$B/screenshots/raftd-healthy-light.png" "$B/screenshots/raftd-healthy-dark.png" &&
	    return 1
	true
}

@test "the page of a follower links to the leader's page, which has more detail" {
	start_cluster 3
	local lead other
	lead=$(leader)
	[ "$lead" = a ] && other=b || other=a
	browse "http://${address[$other]}" --dump-dom >dom
	grep -q "on the page of the leader: <a href=\"http://${address[$lead]}/\">$lead</a>" dom
	browse "http://${address[$lead]}" --dump-dom >dom
	run -1 grep -q 'on the page of the leader: <a' dom
}

@test "a new leader does not show the killed leader as the whole log behind" {
	start_cluster 3
	local old other
	old=$(leader)
	[ "$old" = a ] && other=b || other=a
	kill_node "$old"
	has_new_leader() { [[ $(status_of "$other" .LeaderName) == [!"$old"] ]]; }
	wait_for 60 has_new_leader
	local page=http://${address[$(status_of "$other" .LeaderName)]}
	read_page "$page" >text
	[ "$(grep -A 3 -x "${address[$old]}" text | tail -n 1)" = – ]
	take_screenshot raftd-killed "$page" light 1366,800
	take_screenshot raftd-killed-phone "$page" dark 390,1000
}

is_without_leader() { [ "$(status_of a .Leader)" = '' ]; }

@test "the page reports that there is no leader, and why" {
	start_cluster 3
	kill_node b
	kill_node c
	wait_for 60 is_without_leader
	read_page "http://${address[a]}" >text
	grep -qx 'No leader: nothing can be written' text
	grep -q '^1 of 3 voters reachable, need 2; .*refused' text
	take_screenshot raftd-lost-light "http://${address[a]}" light 1100,900
	take_screenshot raftd-lost-phone "http://${address[a]}" dark 390,1500
}

@test "the status page escapes HTML in a node name" {
	name=$'<img src=x onerror=alert(1)>\xe2\x80\xae'
	start_raftd --name "$name"
	browse "$url" --dump-dom >dom
	run -1 grep -q '<img' dom
	grep -qF '&lt;img src=x onerror=alert(1)&gt;?' dom
	printf 'read %s r\n' "$(printf r | b2sum -l 256 | cut -d ' ' -f 1)" >tokens
	start_raftd --token-file tokens
	read_page "$url" | grep -qx 'A token is needed'
}
