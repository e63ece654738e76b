# The man pages list exactly the JSON keys that raftctl prints, and the metrics that raftd serves.
bats_require_minimum_version 1.5.0

load lib/raftd

setup() { raftd_setup; }
teardown() { raftd_teardown; }

# documented PAGE SECTION [VERB]: prints the names that are marked with Va in the section, or in the
# section's item for the verb.
documented() {
	awk -v section=".Sh $2" -v item="^[.]It Cm ${3-}" '
	    /^\.Sh / { in_section = $0 == section }
	    /^\.It Cm / { skips = $0 !~ item }
	    in_section && !skips && /^\.Va /' "$BATS_TEST_DIRNAME/../../man/$1" |
	    grep -oE ' [a-z][a-z0-9_]*' | tr -d ' ' | sort -u
}

# has_keys PAGE VERB: compares the page with the keys of all objects on standard input.
has_keys() {
	jq -r '.. | objects | keys[]' | sort -u >printed
	[ -s printed ] && documented "$1" JSON "$2" | diff - printed
}

put_keys() {
	raftctl put plain v
	raftctl put expiring v --ttl 1h
	raftctl put $'\xff' $'\xff'
}

@test "raftctl(1) lists the JSON keys of entries, events and sessions" {
	start_raftd
	put_keys
	{
		raftctl get expiring --json
		raftctl ls --json
		raftctl txn <<<'[{"KV":{"Verb":"get","Key":"plain"}}]'
		raftctl txn <<<'[{"KV":{"Verb":"get","Key":"missing"}}]' 2>&1 || :
	} | has_keys raftctl.1 get
	raftctl watch --prefix '' --since 0 --synced --batch --once >events
	jq --rawfile known printed -c 'delpaths($known | split("\n") | map([.]))' events >added
	has_keys raftctl.1 watch <added
	raftctl session ls --json | has_keys raftctl.1 session
	raftctl session info "$(raftctl session ls)" | has_keys raftctl.1 session
}

@test "raftctl-admin(1) lists the JSON keys of the verbs for data, tokens and directories" {
	start_raftd --data node
	put_keys
	raftctl export | has_keys raftctl-admin.1 export
	raftctl snapshot save backup
	raftctl snapshot verify backup | has_keys raftctl-admin.1 snapshot
	raftctl bench -n 1 --json | has_keys raftctl-admin.1 bench
	raftctl token add ci --write shop/ >ci.token
	raftctl token ls --json | has_keys raftctl-admin.1 token
	kill "$raftd"
	wait "$raftd"
	raftctl wal check node | has_keys raftctl-admin.1 wal
}

doctor_finds() {
	raftctl doctor --json >found || :
	cat found >>findings
	jq -se "any($1)" found
}

@test "raftctl-admin(1) lists the JSON keys of status, doctor and key status" {
	raftctl keygen key
	export SHOAL_KEY_FILE=$PWD/key
	start_cluster 3
	export RAFTD_STORE=http://${address[a]}
	raftctl doctor -w 1m
	run -0 raftctl status --json
	has_keys raftctl-admin.1 status <<<"$output"
	kill_node c
	wait_for 60 doctor_finds .node
	run -1 raftctl key status --json --timeout 1s
	has_keys raftctl-admin.1 key <<<"$output"
	kill_node b
	wait_for 60 doctor_finds .partial
	has_keys raftctl-admin.1 doctor <findings
}

@test "raftd(8) lists all metrics" {
	raftctl keygen --tls 127.0.0.1
	start_raftd --tls-cert 127.0.0.1.pem --tls-key 127.0.0.1.key
	answer GET /metrics 200 | awk '$2 == "TYPE" && $3 !~ /^process_/ { print $3 }' |
	    sort >served
	documented raftd.8 MONITORING | sed 's/^/raftd_/' | diff - served
}
