# Uses wrk to open ten thousand concurrent blocking queries on one key.
bats_require_minimum_version 1.5.0

load ../lib/raftd

setup() {
	needs wrk
	raftd_setup
	client=
}

teardown() {
	[ -z "$client" ] || stop "$client"
	raftd_teardown
}

waiting() {
	[ "$(answer GET /metrics 200 | awk '$1 == "raftd_waiting_watches" { print $2 }')" = "$1" ]
}
resident_kib() { awk '$1 == "VmRSS:" { print $2 }' "/proc/$raftd/status"; }

@test "10,000 blocking queries use little memory, ignore other writes, and are cleaned up" {
	ulimit -n 12000 2>/dev/null || skip "by design: so many files are not permitted here"
	start_raftd
	answer PUT /v1/kv/k 200 -d x
	index=$(answer GET /v1/kv/k 200 | jq '.[0].ModifyIndex')
	before=$(resident_kib)
	wrk -t 1 -c 10000 -d 600s "$url/v1/kv/k?wait=10m&index=$index" >wrk.out 3>&- &
	client=$!
	wait_for 100 waiting 10000
	[ -n "${SHOAL_SAN-}" ] || [ $(($(resident_kib) - before)) -lt 50000 ]
	answer PUT /v1/kv/other 200 -d x
	waiting 10000
	stop "$client"
	client=
	wait_for 60 waiting 0
}
