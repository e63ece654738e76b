# A job is not "ok" without evidence; see the rules in docs/vigil/design.md.

load lib/vigil

setup() {
	vigil_setup
	needs_faketime
	export DLOCK_STORE=$PWD/locks
}

states() { later "$1" vigil ls --json | jq -r .state | xargs; }
check_at() { later "$1" vigil check --no-host; }

# bats test_tags=quick
@test "when cron has stopped, the table and doctor show the late job and the missing check" {
	later +0 vigil run backup 10m -- true
	check_at +0
	for time in +30m +2h +30d; do [ "$(states $time)" = LATE ]; done
	[[ $(later +30d vigil 2>&1) == *'no check since '* ]]
	run -1 later +30d shoal doctor
	[[ $output == *'backup on '*': LATE'*'no check since '* ]]
	[[ $(check_at +30d) == 'backup on '*' is late: '* ]]
}

@test "a run or ping without a schedule argument keeps the job's previous schedule" {
	for job in a b; do later '@2027-01-08 09:00:00' vigil ping $job '0 9-17 * * 1-5'; done
	later '@2027-01-08 11:30:00' vigil run a -- true
	later '@2027-01-08 11:30:00' vigil ping b
	[ "$(states '@2027-01-08 12:30:00')" = 'LATE LATE' ]
	[ -z "$(check_at '@2027-01-08 11:31:00')" ]
	rm store/table
	[ "$(states '@2027-01-08 12:05:00') $(states '@2027-01-08 12:07:00')" = 'ok ok LATE LATE' ]
}

@test "forget removes the schedule" {
	vigil run a 1h -- true
	check_at +0
	later +1m vigil forget a
	later +2m vigil run a -- true
	[ -z "$(check_at +9h)" ]
}

@test "after a host is renamed, the alert about the old name suggests vigil adopt" {
	VIGIL_HOST=old vigil run a 24h -- true
	VIGIL_HOST=old check_at +0
	[ "$(states +10m)" = GONE ]
	[[ $(later +10m shoal doctor) == *'job a on old: GONE'* ]]
	[[ $(check_at +10m) == 'old is gone: '*"'vigil adopt old'"* ]]
}

@test "adopt does not replace a job's recent failure with a success of the old host name" {
	VIGIL_HOST=old vigil run backup 24h -- true
	VIGIL_HOST=old check_at +0
	run -1 vigil run backup -- false
	[[ $(check_at +0) == 'backup on '*' failed: '* ]]
	vigil adopt old
	[ -z "$(check_at +1m)" ]
	[ "$(later +1m vigil ls --json | jq -r '.state, .every' | xargs)" = 'FAILED 24h' ]
	[ "$(vigil log backup | wc -l)" = 2 ]
	rm store/table
	[ "$(states +1m)" = FAILED ]
}

@test "a run file that arrives late does not resolve a newer failure" {
	vigil run -s other a 24h -- true
	run -1 later +1m vigil run a 24h -- false
	check_at +2m
	mv other/runs/*/* "store/runs/$(id -u)"
	[ "$(states +3m)$(check_at +3m)" = FAILED ]
}

@test "a job without EVERY that only exits with status 75 is reported after a day" {
	for hour in 0 12 24 36; do
		run -75 later "+${hour}h" vigil run a -- sh -c 'exit 75'
		check_at "+${hour}h" | sed "s/^/$hour /" >>mail
	done
	[[ $(<mail) == '24 a on '*' is late: '*'status 75' && $(wc -l <mail) = 1 ]]
}

@test "status 75 is a failure once backoff has given up, unless the job expects it" {
	local retry=(backoff -n 2 --delay 0 -- sh -c 'exit 75')
	run -75 vigil run a -- "${retry[@]}"
	run -75 vigil run b -- dlock b -- "${retry[@]}"
	run -75 vigil run c --shared -- "${retry[@]}"
	run -0 vigil run d -- sh -c '"$@" || true' sh "${retry[@]}"
	[ "$(states +0)" = 'FAILED FAILED ok ok' ]
}

@test "--ok also applies to the earlier run's exit status when dlock --once skips a job" {
	run -24 dlock --once=3650d r sh -c 'exit 24'
	run -24 vigil run a 24h --ok 24 -- dlock --once=3650d r true
	run -24 vigil run b 24h --ok 2 -- dlock --once=3650d r true
	[ "$(last a .skipped) $(last b .skipped)" = 'slot-done slot-failed' ]
}

@test "shoal doctor shows failed jobs when it is called from a script under vigil run" {
	run -1 vigil run broken -- false
	run vigil run bare -- timeout 60 shoal doctor
	[[ $output != *broken* ]]
	run -0 vigil run deploy -- sh -c 'if shoal doctor; then echo DEPLOY; fi'
	[[ $output == *'job broken on '* && $output != *DEPLOY* ]]
	[ "$(check | grep -c broken)" = 1 ]
}

@test "a manual run without --max does not resolve the alert for an exceeded --max" {
	vigil run q 5m --max 100 -- echo 150
	vigil run q -- echo 150
	[ "$(states +0)" = FAILED ]
	[[ $(check_at +0) != *'recovered'* ]]
	vigil run q --max 100 -- echo 50
	[[ $(check_at +0) == *'recovered'* ]]
}

@test "log --output prints the output of stored and new runs in order, as plain text" {
	vigil run job -- printf 'one\ntwo\n'
	vigil run job -- printf '\033[2Jthree\n'
	vigil check
	vigil run job -- printf 'four\nfive\n'
	[ "$(vigil log --output job | sed 's/^[0-9].*exit 0.*/run/' | xargs)" = \
	    'run one two run three run four five' ]
	[ "$(vigil log --output -n 1 job | wc -l)" -eq 3 ]
}
