# In a fleet, the loss of a host with a vigil server is one alert.
# shellcheck disable=SC2030,SC2031 # bats runs each test in a subshell
bats_require_minimum_version 1.5.0

load lib/host
load lib/server

setup() { server_setup; }
teardown() {
	server_teardown
	host_teardown
}

gone_hosts() { json '[.gone[].host] | sort | join(" ")'; }
reports_until_gone() { word alive | report && [ "$(gone_hosts)" = "$1" ]; }
is_peer_muted() { [ "$(json '.mutes.hosts | keys | join(" ")' /v1/problems)" = "$1" ]; }

@test "a silent peer is reported on its own only if its host still reports" {
	serve --silence 2s
	for host in alive vigil@alive lost vigil@lost vigil@unknown; do word $host | report; done
	word v4 '"source":"1","uid":0,"resync":true,"addresses":"10.0.0.4"' | report
	word v6 '"source":"2","uid":0,"resync":true,"addresses":"fd00::6"' | report
	for host in vigil@10.0.0.4 vigil@fd00--6; do word $host | report; done
	wait_for 60 reports_until_gone 'lost v4 v6 vigil@alive vigil@unknown'
}

@test "a mute of the server's host reaches the peer" {
	serve --silence 3s
	first=$at
	word "$(uname -n)" | report
	VIGIL_STORE=$PWD/other serve --peer "$first" --silence 3s
	vigil mute -s "$first" --host "$(uname -n)" 1h
	wait_for 60 is_peer_muted vigil@127.0.0.1
	vigil mute -s "$first" --host "$(uname -n)" 0
	wait_for 60 is_peer_muted ''
}

are_muted() {
	[ "$(json '[.list[] | select(.muted) | .host + ":" + .job] | sort | join(" ")')" = "$*" ]
}
# The mute of a job ends by the clock of its host.
is_muted_after_reports() { word h1 | report && word h2 | report && are_muted "$@"; }

@test "on the server, a job's name mutes it on all hosts, but forgets it only if it is unique" {
	serve --silence 24h
	for host in h1 h2; do
		{
			word $host
			for job in nightly nightly2; do ended $host $job -60 1 1; done
		} | report
	done
	vigil mute -s "$at" nightly 1h
	are_muted h1:nightly h2:nightly
	vigil mute -s "$at" h1:root:nightly 0
	wait_for 60 is_muted_after_reports h2:nightly
	run -64 vigil forget -s "$at" nightly

	{ word h3 && ended h3 nightly -60 1 1 | with '{user: "ann"}'; } | report
	run -64 vigil mute -s "$at" nightly 0
	vigil mute -s "$at" root:nightly 0
	wait_for 60 is_muted_after_reports
}

# check_at MINUTES: runs root's check, whose server is down in a network of its own.
check_at() {
	ahead=+$1m as root unshare -n vigil check --no-host --server http://127.0.0.1:8520 2>&1
}

@test "a fleet's host sends its job alerts once both servers have been down for five minutes" {
	host_setup
	needs_clock
	mkdir etc/shoal
	run -1 as root vigil run payroll 1d -- false
	[ -z "$(check_at 0)" ]
	[ -z "$(check_at 6)" ]
	printf '%s\n' 'shoal-fleet 1' 'serial 1' 'host 127.0.0.'{1,2,3} end >etc/shoal/fleet
	[ -z "$(check_at 7)" ]
	run -0 check_at 13
	[[ $output == 'payroll on db1 failed'* && $output != *server* ]]
	[ -z "$(check_at 70)" ]
}

# copy: sends stdin to the standby, as a host of a fleet does.
copy() { curl -fsS -m 60 --data-binary @- "$at/v1/copy"; }
to_both() { tee body | at=$primary report && copy <body; }
is_recorded() {
	[ "$(json '[.problems[] | select(.told).job // empty] | join(" ")' /v1/problems)" = "$*" ]
}
standby_sends() { word h2 | copy && grep "$1" standby; }

@test "a standby alerts only while the primary is down, keeps its mutes, and resolves its alerts" {
	local first
	touch standby
	serve --notify 'cat >>primary' --silence 24h
	primary=$at first=$server
	VIGIL_STORE=$PWD/other serve --peer "$primary" --notify 'cat >>standby' --silence 8s
	{ word h2 && ended h2 early -90 1 1 && ended h2 quiet -90 1 0; } | to_both
	wait_for 60 grep -q '^early on h2 failed' primary
	run -77 vigil mute -s "$at" --host h2 1h
	vigil mute -s "$primary" h2:root:quiet 1h
	wait_for 60 are_muted h2:quiet
	wait_for 60 is_recorded early
	[ ! -s standby ]

	stop "$first"
	{ word h2 && ended h2 early -60 1 0 && ended h2 quiet -60 1 1; } | copy
	{ word h2 && ended h2 late -60 1 1; } | copy
	wait_for 60 standby_sends '^late on h2 failed'
	grep '^early on h2 recovered' standby
	run ! grep 'quiet\|early on h2 failed' standby

	vigil serve --listen "${primary#http://}" --notify 'cat >>primary' 2>>log 3>&- &
	servers+=($!)
	wait_for 60 standby_sends 'vigil@127.0.0.1 came back'
	{ word h2 && ended h2 late -30 1 0; } | to_both
	wait_for 60 standby_sends '^late on h2 recovered'
}

# h2 PROBLEM RECORD...: prints a report of h2, with a problem of the host unless PROBLEM is empty.
h2() {
	word h2 '"notes":[{"name":"'"$1"'","text":"full"}]'
	printf '%s\n' "${@:2}"
}
has_sent() { h2 "$1" | copy && grep "$2" sent; }
count_sent() { grep -c "$1" sent; }
is_sent_twice() { [ "$(count_sent "$1")" = 2 ]; }
is_idle() { [ "$(json .untold)" = 0 ]; }

@test "a primary that returns repeats neither the alerts nor the resolutions of its standby" {
	local first missed pattern
	touch sent
	serve --notify 'cat >>sent' --silence 24h
	primary=$at first=$server
	VIGIL_STORE=$PWD/other serve --peer "$primary" --notify 'cat >>sent' --silence 8s
	h2 '' "$(ended h2 early -90 1 1)" | to_both
	wait_for 60 grep -q '^early on h2 failed' sent
	wait_for 60 is_recorded early

	stop "$first"
	missed=$(ended h2 early 0 1 0 && ended h2 late -60 1 1 && ended h2 brief -60 1 1)
	h2 disk "$missed" | copy
	wait_for 60 has_sent disk '^late on h2 failed'
	missed+=$'\n'$(ended h2 brief -50 1 0)
	h2 disk "$missed" | copy
	wait_for 60 has_sent disk '^brief on h2 recovered'

	vigil serve --listen "${primary#http://}" --notify 'cat >>sent' --gather 3s 2>>log 3>&- &
	first=$!
	servers+=("$first")
	wait_for 60 has_sent disk 'vigil@127.0.0.1 came back'
	h2 disk "$missed" "$(ended h2 new -40 1 1)" | to_both
	wait_for 60 has_sent disk '^new on h2 failed'
	h2 '' "$(ended h2 late 0 1 0)" "$(ended h2 new 0 1 0)" | to_both
	wait_for 60 has_sent '' '^new on h2 recovered'
	wait_for 60 has_sent '' '^late on h2 recovered'
	wait_for 60 is_idle
	at=$primary wait_for 60 is_idle
	cat sent
	for pattern in ^{early,late,brief,new}' on h2 '{failed,recovered}; do
		[ "$(count_sent "$pattern")" = 1 ]
	done
	[ "$(count_sent disk)" = 2 ]

	# The primary is in charge of the next incidents of the same jobs.
	h2 '' "$(ended h2 late 0 1 1)" "$(ended h2 early -2 1 1)" "$(ended h2 early 0 1 0)" |
	    to_both
	wait_for 60 is_sent_twice '^late on h2 failed'
	wait_for 60 is_sent_twice '^early on h2.*recovered'
}

has_queued() { h2 '' | copy && is_recorded "$1"; }

@test "a primary that returns sends the alerts that its standby could not deliver" {
	local failure
	serve --silence 24h
	primary=$at
	stop "$server"
	VIGIL_STORE=$PWD/other serve --peer "$primary" --notify false --silence 3s
	failure=$(ended h2 late -60 1 1)
	h2 '' "$failure" | copy
	wait_for 60 has_queued late
	vigil serve --listen "${primary#http://}" --notify 'cat >>sent' --gather 3s 2>>log 3>&- &
	servers+=($!)
	wait_for 60 curl -fs "$primary/readyz"
	h2 '' "$failure" | to_both
	wait_for 60 has_sent '' '^late on h2 failed'
}

# shared_run HOST JOB BEGIN STATUS: prints a report with a run of a shared job.
shared_run() { word "$1" && ended "$1" "$2" "$3" 1 "$4" | with '{share: "shared"}'; }

@test "a standby keeps the mute of a shared job, and resolves its alert from another host" {
	local first job
	touch standby
	serve --notify 'cat >>primary' --silence 24h
	primary=$at first=$server
	VIGIL_STORE=$PWD/other serve --peer "$primary" --notify 'cat >>standby' --silence 8s
	for job in etl quiet; do shared_run h2 $job -95 0 | to_both; done
	shared_run h3 etl -90 1 | to_both
	wait_for 60 grep -q '^etl on h3 failed' primary
	vigil mute -s "$primary" quiet 1h
	wait_for 60 are_muted h2:quiet
	wait_for 60 is_recorded etl

	stop "$first"
	shared_run h3 quiet -60 1 | copy
	shared_run h2 etl -60 0 | copy
	wait_for 60 standby_sends '^etl on h3 recovered.*another host'
	run ! grep 'quiet\|etl on h3 failed' standby
}

has_no_hosts() { ! curl -fsS "$at/metrics" | grep 'host="h3"'; }

@test "a new standby gets the primary's earlier mutes, and its removals" {
	serve --notify true
	primary=$at
	{ word h3 && ended h3 job -90 1 0; } | report
	word elsewhere | report
	vigil mute -s "$at" h3:root:job 1h
	vigil mute -s "$at" --host elsewhere 1h
	VIGIL_STORE=$PWD/other serve --peer "$primary" --notify true
	{ word h3 && ended h3 job -90 1 0; } | copy
	wait_for 60 are_muted h3:job
	is_peer_muted ''
	vigil forget -s "$primary" --host h3
	wait_for 60 has_no_hosts
}

@test "an interrupted run is resolved if a host that shares the job has completed it" {
	local job
	serve --silence 24h
	{
		word h3
		{
			ended h3 crash -301 250 0 | jq -c 'del(.data.status) | .data.lost = true'
			ended h3 reboot -301 20 143
		} | with '{share: "shared"}'
		ended h3 separate -301 20 143
	} | report | jq -e '.refused == 0'
	{
		word h2
		for job in crash reboot separate; do ended h2 "$job" -300 100 0; done |
		    with '{share: "shared"}'
	} | report
	[ "$(json '[.problems[].job] | sort | join(" ")' /v1/problems)" = separate ]
}
