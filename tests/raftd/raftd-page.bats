# The status page of raftd, tested without a browser.  servers/raftd-page.bats uses a browser.
bats_require_minimum_version 1.5.0

load lib/raftd

setup() {
	raftd_setup
	start_raftd
	page=$PWD/page
}

teardown() {
	raftd_teardown
}

# hash_of ELEMENT: prints the element's hash, as a browser computes it for the security policy.
hash_of() {
	perl -0777 -ne "print \$1 if m{<$1>(.*?)</$1>}s" "$page" | sha256sum | head -c 64 |
	    sed 's/../\\x&/g' | tr -d '\n' | xargs -0 printf '%b' | base64
}

@test "a browser gets the status page, and other clients get Consul's text" {
	[ "$(answer GET / 200)" = 'Consul Agent' ]
	[ "$(answer GET / 200 -H 'Accept: application/json')" = 'Consul Agent' ]
	answer GET / 200 -H 'Accept: text/html,application/xhtml+xml,*/*;q=0.8' >"$page"
	# The page contains all of its source, and the shared parts replace their placeholders.
	grep -v '^<!-- lib/' "$BATS_TEST_DIRNAME/../../cmd/raftd/page.html" >source
	[ "$(diff source "$page" | grep -c '^<')" = 0 ]
	run -1 grep '^\(/\*\|<!--\) lib/\|@NAME@' "$page"
	[ "$(header Content-Type)" = 'text/html; charset=utf-8' ]
	[ "$(header Vary)" = Accept ]
}

@test "the page's content security policy allows only its own style and script" {
	answer GET / 200 -H 'Accept: text/html' >"$page"
	policy=$(header Content-Security-Policy)
	[[ $policy == "default-src 'none'; connect-src 'self';"* ]]
	[[ $policy == *"style-src 'sha256-$(hash_of style)'"* ]]
	[[ $policy == *"script-src 'sha256-$(hash_of script)'"* ]]
	[[ $policy != *unsafe* ]]
	# There is one style and one script, and no inline handlers or external files.
	[ "$(grep -c '<style\|<script' "$page")" = 2 ]
	run -1 grep -Ei ' (on[a-z]+|style|src)=|innerHTML|@import|url\(' "$page"
}

is_led_by_another() { [[ $(leader) != "$1" ]]; }

@test "a node reports the recent elections, newest first" {
	start_cluster 3
	before=$(leader)
	kill_node "$before"
	for name in a b c; do
		[ "$name" = "$before" ] || rest=$name
	done
	wait_for 60 is_led_by_another "$before"
	wait_for 60 has_leader "${address[$rest]}"
	status_of "$rest" '.Elections[] | [.LeaderName, .Term, .Time] | @tsv' >elections
	[ "$(head -n 1 elections | cut -f 1)" = "$(status_of "$rest" .LeaderName)" ]
	[ "$(head -n 1 elections | cut -f 2)" = "$(status_of "$rest" .Term)" ]
	cut -f 1 elections | tail -n +2 | grep -qx "$before"
	cut -f 3 elections | sort -r | cmp - <(cut -f 3 elections)
}
