# The shipped cron line for shoal doctor: vigil check reports and resolves each problem once.
# shellcheck disable=SC2030,SC2031 # bats runs each test in a subshell

load ../raftd/lib/raftd
load lib/doctor

setup() {
	raftd_setup
	doctor_setup
}
teardown() { raftd_teardown; }

# expect PATTERN...: the next check prints a line for each pattern and no other, and the check after
# it prints nothing.
expect() {
	local found i patterns=("$@")
	mapfile -t found < <(alerts)
	printf 'alert: %s\n' "${found[@]}"
	[ ${#found[@]} -eq $# ]
	for i in "${!found[@]}"; do
		# shellcheck disable=SC2053 # it is a pattern
		[[ ${found[i]} == ${patterns[i]} ]]
	done
	[ -z "$(alerts | tee /dev/stderr)" ]
}

@test "a cluster that loses its leader raises one alert, and further node failures raise no more" {
	use_cluster
	expect
	stuck_saga x
	expect 'db1: sagarun: saga x is stuck: sagarun status x'
	stop_node c
	cluster_settles raftd/member/c sagarun/stuck/x
	expect 'db1: raftd: c at * cannot be reached*'
	stop_node b
	stuck_saga y
	cluster_settles raftd/no-leader sagarun/stuck/{x,y}
	expect 'db1: raftd: there is no leader*' 'db1: sagarun: saga y is stuck*'
	stop_node a
	expect
	resolve_saga x
	expect 'db1: resolved: sagarun: saga x is stuck*'
	restart_node a
	expect
	restart_node b
	cluster_settles raftd/member/c sagarun/stuck/y
	expect 'db1: resolved: raftd: there is no leader*'
	restart_node c
	resolve_saga y
	cluster_settles
	expect 'db1: resolved: raftd: c at *' 'db1: resolved: sagarun: saga y is stuck*'
}

@test "a stuck saga's alert is not resolved while its store cannot be read" {
	stuck_saga x
	expect 'db1: sagarun: saga x is stuck*'
	mv sagas elsewhere
	touch sagas
	expect 'db1: sagarun: *Not a directory*'
	rm sagas
	mv elsewhere sagas
	expect 'db1: resolved: sagarun: *Not a directory*'
}

@test "at most ten stuck sagas have their own alerts at a time" {
	for i in {10..21}; do stuck_saga "s$i"; done
	alerts >mail
	[ "$(grep -c 'saga s1. is stuck' mail)" -eq 10 ]
	grep -x "db1: sagarun: 2 more problems: run 'shoal doctor' to list all" mail
	stuck_saga a-newer-one
	expect
	resolve_saga s10
	expect 'db1: resolved: sagarun: saga s10 is stuck*' 'db1: sagarun: saga s20 is stuck*'
}

@test "alerts stay open while their store is missing" {
	stuck_saga x
	expect 'db1: sagarun: saga x is stuck*'
	mv sagas unmounted
	expect
	mv unmounted sagas
	expect
	resolve_saga x
	expect 'db1: resolved: sagarun: saga x is stuck*'
}

@test "a failed vigil job raises one alert, and doctor ignores the job after vigil mute" {
	vigil run certs 24h -- false || :
	expect 'certs on db1 failed*'
	vigil mute certs 7d
	expect
	shoal doctor
}

@test "doctor does not list the vigil job that reports doctor's own problems" {
	stuck_saga x
	expect 'db1: sagarun: saga x is stuck*'
	ids_are sagarun/stuck/x
	resolve_saga x
	shoal doctor
}
