# A host that is lost or muted causes no alerts for its raftd member and its ring node.
# shellcheck disable=SC2034,SC2154 # The libraries share the variables.

load ../raftd/lib/raftd
load ../vigil/lib/server
load lib/doctor

setup() {
	raftd_setup
	server_setup
	doctor_setup
	touch mail
}
teardown() {
	server_teardown
	raftd_teardown
}

start_server() { VIGIL_STORE=$PWD/mon serve --notify 'cat >>mail' "$@"; }

# reports HOST: runs the host's doctor and check.
reports() {
	VIGIL_HOST=$1 VIGIL_STORE=$PWD/jobs-$1 cron_line
	VIGIL_HOST=$1 VIGIL_STORE=$PWD/jobs-$1 vigil check --no-host --server "$at"
}

# A further alert shows that the server has sent all earlier alerts.
flush_alerts() {
	{ word other && ended other flush -1 1 1; } | report
	wait_for 60 grep -q flush mail
}

@test "a muted host's member causes no alert, but the loss of the quorum does" {
	start_server
	use_cluster
	reports a
	reports c
	vigil mute -s "$at" --host c 1h
	kill_node c
	cluster_settles raftd/member/c
	reports a
	flush_alerts
	run ! grep raftd mail
	[ "$(json '.problems[] | select(.muted).id' /v1/problems)" = raftd/member/c ]
	kill_node b
	wait_for 60 ids_are raftd/no-leader
	reports a
	wait_for 60 grep -q 'there is no leader' mail
}

c_is_gone() { reports a && grep -q 'c is gone' mail; }

@test "a lost host is one alert and one problem on the page" {
	start_server --silence 20s
	use_cluster
	reports c
	kill_node c
	cluster_settles raftd/member/c
	wait_for 90 c_is_gone
	reports a
	[ "$(json '[.problems[].kind] | join(" ")' /v1/problems)" = gone ]
	flush_alerts
	run ! grep raftd mail
}

@test "a member that was down together with the server causes no alert after both return" {
	use_cluster
	kill_node c
	cluster_settles raftd/member/c
	VIGIL_HOST=a VIGIL_STORE=$PWD/jobs-a cron_line
	start_server
	VIGIL_HOST=a VIGIL_STORE=$PWD/jobs-a vigil check --no-host --server "$at"
	flush_alerts
	run ! grep raftd mail
	reports a
	wait_for 60 grep -q 'raftd: c' mail
}

@test "removing a lost host sends no alert for the problems that it has covered" {
	start_server --silence 20s
	use_cluster
	reports c
	kill_node c
	cluster_settles raftd/member/c
	wait_for 90 c_is_gone
	reports a
	vigil forget -s "$at" --host c
	flush_alerts
	run ! grep raftd mail
	member_is_reported() { reports a && grep -q 'raftd: c' mail; }
	wait_for 90 member_is_reported
}

@test "a loss of the quorum that was found before the server started must be found again" {
	use_cluster
	kill_node b
	kill_node c
	wait_for 60 ids_are raftd/no-leader
	VIGIL_HOST=a VIGIL_STORE=$PWD/jobs-a cron_line
	start_server
	VIGIL_HOST=a VIGIL_STORE=$PWD/jobs-a vigil check --no-host --server "$at"
	flush_alerts
	run ! grep raftd mail
	reports a
	wait_for 60 grep -q 'there is no leader' mail
}
