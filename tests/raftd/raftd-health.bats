# The monitoring endpoints of raftd: /metrics, /healthz and /readyz.
bats_require_minimum_version 1.5.0

load lib/raftd

setup() {
	raftd_setup
	start_raftd
}

teardown() {
	raftd_teardown
}

# value NAME: prints the value of a sample in the file "metrics".
value() { awk -v name="$1" '$1 == name { print $2 }' metrics; }

@test "metrics have valid names and consistent histograms" {
	for i in 1 2 3; do
		answer PUT "/v1/kv/a$i" 200 -d v
		answer GET "/v1/kv/a$i" 200
	done
	answer GET /metrics 200 >metrics
	[ "$(header Content-Type)" = 'text/plain; version=0.0.4; charset=utf-8' ]
	lint_metrics metrics
	for times in raftd_disk_sync raftd_write raftd_read; do
		count=$(value "${times}_duration_seconds_count")
		[ "$count" -ge 3 ]
		[ "$(value "${times}_duration_seconds_bucket{le=\"+Inf\"}")" = "$count" ]
		awk -v name="${times}_duration_seconds_bucket" 'index($1, name) == 1 {
			if ($2 < last) exit 1
			last = $2; n++
		} END { exit n != 18 }' metrics
		[[ $(value "${times}_duration_seconds_sum") =~ ^[0-9]+\.[0-9]{9}$ ]]
	done
}

@test "metrics count error replies by status, and report free disk space" {
	answer GET /v1/kv/missing 404
	answer GET /v1/kv/missing 404
	answer GET /metrics 200 >metrics
	[ "$(value 'raftd_http_errors_total{status="404"}')" = 2 ]
	[ "$(value 'raftd_http_errors_total{status="403"}')" = 0 ]
	[ "$(value raftd_disk_free_bytes)" -gt 0 ]
	[ "$(value raftd_disk_free_bytes)" -le "$(value raftd_disk_size_bytes)" ]
}

# leader_has PATTERN: the metrics of the current leader have such a line.
leader_has() { answer_of "$(leader)" GET /metrics 200 | grep -Ex "$1"; }

@test "the leader's metrics show a member that is down, and its lag" {
	start_cluster 3
	wait_for 60 leader_has 'raftd_raft_members_up 3'
	kill_node c
	RAFTD_STORE=http://${address[a]},${address[b]} wait_for 60 raftctl put key value
	wait_for 60 leader_has 'raftd_raft_members_up 2'
	wait_for 60 leader_has 'raftd_raft_member_up\{member="c",.*\} 0'
	wait_for 60 leader_has 'raftd_raft_member_lag_entries\{member="c",.*\} [1-9][0-9]{0,2}'
	wait_for 60 leader_has 'raftd_raft_member_lag_entries\{member="a",.*\} 0'
}

@test "metrics report the process's memory, time and descriptors" {
	answer GET /metrics 200 >metrics
	# The count includes the connection of this request, which may be closed by now.
	fds=$(find "/proc/$raftd/fd" -type l | wc -l)
	open=$(value process_open_fds)
	[ "$open" -eq "$fds" ] || [ "$open" -eq $((fds + 1)) ]
	most=$(awk '/^Max open files/ { print $4 }' "/proc/$raftd/limits")
	[ "$(value process_max_fds)" = "$most" ]
	[ "$(value process_resident_memory_bytes)" -gt 1000000 ]
	[ "$(value process_virtual_memory_bytes)" -gt "$(value process_resident_memory_bytes)" ]
	[[ $(value process_cpu_seconds_total) == *.* ]]
	now=$(date +%s)
	started=$(value process_start_time_seconds)
	[ "${started%.*}" -le "$now" ]
	[ "${started%.*}" -gt $((now - 3600)) ]
}

@test "healthz and readyz reply ok, and ?verbose lists each check by name" {
	[ "$(answer GET /healthz 200)" = ok ]
	[ "$(answer GET /healthz?verbose 200)" = ok ]
	[ "$(answer GET /readyz 200)" = ok ]
	printf '[+] %s: ok\n' process leader disk >want
	printf ok >>want
	answer GET /readyz?verbose 200 | diff - want
	answer PUT /readyz 405
}
