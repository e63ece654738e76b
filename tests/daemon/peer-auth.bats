# Which local users a daemon with access tokens but no cluster key accepts as peers.
bats_require_minimum_version 1.5.0

load ../raftd/lib/raftd

setup() { raftd_setup; }
teardown() { raftd_teardown; }

# link_as UID: prints the reply to a link request that offers a proof, and its status.
link_as() {
	# shellcheck disable=SC2154 # set by start_node
	setpriv --reuid "$1" curl -s -m 5 -w ' %{http_code}' -H 'Connection: Upgrade' \
	    -H 'Upgrade: raftd/1' -H 'X-Raftd-Cluster: none' -H 'X-Raftd-To: any' \
	    -H 'X-Raftd-From: 00000000000000aa' -H 'X-Raftd-Name: x' -H 'X-Raftd-Expect: 0' \
	    -H 'X-Raftd-Address: 127.0.0.1:1' -H 'X-Shoal-Proof: ready' \
	    "http://${address[a]}/v1/raft/link"
}
is_challenged() { [[ $(link_as "$1") == *' 401' ]]; }

@test "another user's node is refused while every user can read the token file" {
	[ "$(id -u)" -eq 0 ] || skip 'by design: only root can be two users'
	printf 'write %s x\n' "$(printf secret | b2sum -l 256 | cut -d ' ' -f 1)" >tokens
	chmod 644 tokens
	start_node a --token-file tokens
	wait_for 60 is_challenged 0
	[[ $(link_as 4321) == *'chmod o-r'*' 403' ]]
	chmod o-r tokens
	wait_for 60 is_challenged 4321
}
