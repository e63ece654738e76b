# shoal doctor: each problem has an id that lasts as long as it does, and vigil gets the whole list.
# shellcheck disable=SC2030,SC2031 # bats runs each test in a subshell

load ../raftd/lib/raftd
load ../lib/faults
load lib/doctor

setup() {
	raftd_setup
	doctor_setup
}
teardown() { raftd_teardown; }

@test "ids differ between problems, and stay the same while counts change" {
	local all='evlog/lag/slow evlog/parked/bad sagarun/stuck/x sagarun/stuck/y'
	all+=" vigil/job/db1:$(id -un):broken"
	seq 1002 | evlog append -q s -t T
	evlog cursor set slow 1
	echo 1 | evlog append -q other -t T
	exits_with 65 evlog consume bad other -- sh -c 'exit 65' 2>/dev/null
	stuck_saga x
	stuck_saga y
	vigil run broken -- false || :
	ids_are "$all"
	shoal doctor >before || :
	echo 2 | evlog append -q other -t T
	exits_with 65 evlog consume bad other -- sh -c 'exit 65' 2>/dev/null
	vigil run broken -- sh -c 'exit 2' || :
	ids_are "$all"
	run -1 shoal doctor
	[ "$output" != "$(<before)" ]
	[ "$(shoal doctor --json | jq -r '.part + ": " + .text')" = "$output" ]
}

@test "long names that differ only at their end have different ids" {
	local long
	printf -v long '%0110d' 0
	stuck_saga "${long}a"
	stuck_saga "${long}b"
	[ "$(shoal doctor --json | jq -r .id | cut -c -120 | sort -u | wc -l)" -eq 2 ]
	[ "$(sent)" = "$(shoal doctor --json | jq -r .id | paste -sd ' ')" ]
}

@test "the problem id of an unreachable store stays the same when the connection error changes" {
	export DLOCK_STORE=unix:$PWD/socket RAFTD_STORE=unix:$PWD/socket
	export CHORDD_STORE=unix:$PWD/socket
	ids_are chordd/unavailable dlock/unavailable raftd/no-leader
	shoal doctor >before || :
	touch socket
	ids_are chordd/unavailable dlock/unavailable raftd/no-leader
	run -1 shoal doctor
	[ "$output" != "$(<before)" ]
	[ "$(shoal doctor --json | jq .partial | xargs)" = 'true true true' ]
	run -69 dlock doctor -q --json
	[ "$(jq -r '"\(.id) \(.partial)"' <<<"$output")" = 'unavailable true' ]
	unset CHORDD_STORE
	use_state_dir_for_locks
	RAFTD_STORE=redis://127.0.0.1:1 ids_are raftd/config
}

@test "a leaderless cluster that is also the lock store is reported to vigil as one problem" {
	export DLOCK_STORE=unix:$PWD/socket RAFTD_STORE=unix:$PWD/socket
	[ "$(sent)" = raftd/no-leader ]
	[ "$(DLOCK_STORE=unix:$PWD/other sent)" = 'raftd/no-leader dlock/unavailable' ]
}

@test "doctor reports a breaker under the same problem id from when it opens until it closes" {
	breaker -N fine -- true
	shoal doctor
	shoal status | grep ' breaker  *1 breaker, 0 open '
	breaker -N api --in-a-row 1 --open 1ms -- false || :
	is_half_open() { [ "$(breaker status api --json | jq -r .state)" = half-open ]; }
	wait_for 60 is_half_open
	ids_are breaker/open/api
	breaker -N api --open 1h --open-max 1h -- false || :
	[ "$(breaker status api --json | jq -r .state)" = open ]
	run -1 shoal doctor
	[ "$output" = \
	    "breaker: breaker api is open until a call succeeds, or until 'breaker reset api'" ]
	ids_are breaker/open/api
	breaker trip api
	ids_are breaker/open/api
	breaker reset api
	shoal doctor
}

@test "status omits breakers while the default store contains only locks" {
	unset BREAKER_STORE
	use_state_dir_for_locks
	dlock job true
	[[ $(shoal status --json) != *breaker* ]]
	breaker trip api
	ids_are breaker/open/api
}

@test "doctor omits muted vigil jobs, and omits all vigil jobs when vigil runs it" {
	vigil run certs 24h -- false || :
	run -1 shoal doctor
	run -0 vigil run shoal-doctor 5m -- sh -c 'shoal doctor'
	run -0 vigil run shoal-doctor 5m -- sh -c "$(type -P shoal) doctor"
	[ -z "$output" ]
	vigil mute certs 7d
	shoal doctor
}

@test "doctor run as a vigil job does not report a full disk that vigil check already monitors" {
	unshare -r -m mount -t tmpfs none "$PWD" 2>/dev/null ||
	    skip 'by design: no disk can be mounted here'
	mkdir small
	cat >fill <<-'END'
	mount -t tmpfs -o size=4m none small
	export EVLOG_STORE=$PWD/small/events
	echo 1 | evlog append -q s -t T
	vigil run -s small/jobs first -- true
	cat /dev/zero >small/zero 2>/dev/null || :
	vigil run shoal-doctor -- shoal doctor --json >unwatched || :
	export VIGIL_STORE=$PWD/small/jobs
	vigil run shoal-doctor -- shoal doctor --json >watched || :
	shoal doctor --json >alone || :
	END
	unshare -r -m sh -e fill
	grep '"evlog/disk-space"' unwatched
	grep '"evlog/disk-space"' alone
	run ! grep disk-space watched
}

@test "500 stuck sagas are reported as the ten oldest and a summary, and hide no open breaker" {
	local oldest
	mkdir bin sagas
	touch sagas/FORMAT
	cp "$B"/bin/{shoal,vigil,breaker} bin
	printf '#!/bin/sh\nexec cat %q\n' "$PWD/list" >bin/sagarun
	chmod +x bin/sagarun
	PATH=$PWD/bin:$PATH
	jq -nc 'range(500) | {id: "s\(.)", state: "stuck", since: (1e9 - . | todate)}' >list
	breaker trip api
	oldest=$(seq -f 'sagarun/stuck/s%g' -s ' ' 499 -1 490)
	[ "$(sent)" = "$oldest sagarun/more breaker/open/api" ]
	echo '{"id":"a","state":"stuck","since":"2026-01-01T00:00:00Z"}' >>list
	[ "$(sent)" = "$oldest sagarun/more breaker/open/api" ]
	[ "$(sent 'select(.id == "sagarun/more") | .text, .partial')" = \
	    "sagarun: 491 more problems: run 'shoal doctor' to list all null" ]
	[ "$(shoal doctor | wc -l)" -eq 502 ]
}

@test "doctor lists ten open breakers, and summarizes the rest in a problem marked as partial" {
	for name in {a..l}; do breaker trip "$name"; done
	[ "$(sent)" = "$(echo breaker/open/{a..j}) breaker/more" ]
	[ "$(sent 'select(.partial).id')" = breaker/more ]
}

@test "raftctl doctor gives all symptoms of a problem the same id" {
	use_cluster
	raftctl doctor --json
	stop_node c
	cluster_settles raftd/member/c
	run -1 raftctl doctor --json
	[ "$(jq -r .id <<<"$output" | xargs)" = 'member/c member/c' ]
	[ "$(jq -r '.text + "\n\t" + .remedy' <<<"$output" | tail -n 2)" = \
	    "$(raftctl doctor | tail -n 2)" ]
	[ "$(shoal doctor | wc -l)" -eq 2 ]
	stop_node b
	cluster_settles raftd/no-leader
	[ "$(shoal doctor --json | jq .partial)" = true ]
}

@test "doctor reports a cluster member's full disk regardless of which member replies first" {
	start_node a --bootstrap-expect 3
	start_node b --bootstrap-expect 3 --join "${address[a]}"
	with_faulty_disk c start_node c --bootstrap-expect 3 --join "${address[a]}"
	export RAFTD_STORE=http://${address[a]},${address[b]},${address[c]}
	cluster_settles
	[ "$(leader)" != c ] || raftctl transfer a
	set_disk_faults c "full 20000"
	head -c 400000 /dev/urandom | raftctl -s "http://${address[a]}" put big - --timeout 60s
	has_full_disk() { [[ " $(ids) " == *" raftd/disk/c "* ]]; }
	RAFTD_STORE=http://${address[c]} wait_for 60 has_full_disk
	for _ in {1..10}; do has_full_disk; done
	set_disk_faults c
	cluster_settles
}

@test "a service that keeps failing under dlock --restart gives an alert and a resolution" {
	local as=()
	[ "$(id -u)" != 0 ] || as=(unshare --user --map-user=1000 --map-group=1000)
	"${as[@]}" true || skip 'needs user namespaces'
	unset STATE_DIRECTORY
	# crash NAME TIMES: runs a service under dlock --restart that crashes TIMES times, and then
	# succeeds.
	crash() {
		"${as[@]}" dlock --restart "$1" \
		    sh -c 'echo >>"$0"; [ "$(wc -l <"$0")" -gt "$1" ] || kill -9 $$' "$@" 2>err
	}
	check() {
		"${as[@]}" vigil run shoal-doctor 5m -- shoal doctor >/dev/null || :
		"${as[@]}" vigil check --no-host
	}
	crash once 1
	grep "'sh' was killed by signal 9; restarting in " err
	[ -z "$(check)" ]
	crash web 3
	[ "$("${as[@]}" shoal doctor --json | jq -r .id)" = dlock/service/web ]
	"${as[@]}" dlock doctor -q
	check | grep "'web' has failed repeatedly"
	[ -z "$(check)" ]
	touch -d '-11 minutes' .local/state/shoal/dlock-crashes/*
	check | grep resolved
}
