# The receivers file and the pending messages of vigil-notify(7).
# shellcheck disable=SC2030,SC2031 # bats runs each test in a subshell
bats_require_minimum_version 1.5.0

load lib/server

setup() {
	server_setup
	export VIGIL_HOST=db1 SHOAL_ENV=$PWD/env
	touch env
	install -m 600 /dev/null vigil-receivers
}
teardown() {
	touch "$BATS_TEST_TMPDIR/released"
	server_teardown
}

receivers() { printf '%s\n' "$@" >vigil-receivers; }
fail_job() { run -1 vigil run "$1" 24h -- false; }
check() { vigil check --no-host "$@"; }
# jobs_in FILE: prints the jobs that the messages in the file are about, in order.
jobs_in() { cut -d ' ' -f 1 "$1" | xargs; }

# bats test_tags=quick
@test "a plain check prints an alert and sends it once to each receiver of the default file" {
	receivers '# A comment.' '' 'command cat >>one' \
	    'command echo "$VIGIL_JOB $VIGIL_STATUS" >>two'
	fail_job backup
	check >printed
	check
	cmp printed one
	[ "$(<two)" = 'backup firing' ]
	[ "$(vigil notify)" = 'no messages are pending' ]
	fail_job other
	VIGIL_RECEIVERS='' check
	[ "$(jobs_in one)" = backup ]
}

@test "undelivered alerts are retried in order, and only for the receiver that failed" {
	receivers 'command test -e up && cat >>slow' 'command cat >>fast'
	fail_job one
	run -0 --separate-stderr check
	[[ $stderr == 'vigil: cannot deliver a message to command-1, and will retry: exit 1'* ]]
	fail_job two
	run -0 --separate-stderr check
	[ -z "$stderr" ]
	vigil ls | grep '^command-1: 2 messages are pending: exit 1'
	[ "$(vigil notify --json | jq -c '[.receiver, .pending]')" = '["command-1",2]' ]
	touch up
	check
	[ "$(jobs_in slow), $(jobs_in fast)" = 'one two, one two' ]
	[ "$(vigil notify --json)" = '' ]
}

@test "ls and shoal doctor show that the server is down, until a report succeeds" {
	export STATE_DIRECTORY=$PWD/state
	serve -s other
	check --server "$at"
	shoal doctor
	stop "$server"
	check --server "$at"
	vigil ls | grep "^the server does not accept this host's reports: .*refused"
	run -1 shoal doctor --json
	[ "$(jq -r .id <<<"$output")" = vigil/server ]
	# The check sends its own alert about a long outage.
	vigil run shoal-doctor 5m -- shoal doctor
	serve -s other
	check --server "$at"
	shoal doctor
	stop "$server"
	check --server "$at"
	check
	shoal doctor
}

@test "shoal doctor reports a message that has been pending for ten minutes" {
	local queue
	export STATE_DIRECTORY=$PWD/state
	receivers 'command test -e up || { echo down >&2; false; }'
	fail_job one
	check
	vigil forget one
	run -0 shoal doctor
	# The name of a message is the time at which it was queued.
	queue=$(echo store/pending/*)
	mv "$queue"/0* "$queue/$(printf %011d000000000 $((EPOCHSECONDS - 700)))"
	run -1 shoal doctor --json
	[ "$(jq -r .id <<<"$output")" = vigil/receiver/command-1 ]
	[[ $(jq -r .text <<<"$output") == *'does not accept its messages: exit 1: down' ]]
	touch up
	check
	shoal doctor
}

@test "a backup contains the receivers file only with --keys, and no pending message" {
	export STATE_DIRECTORY=$PWD/state SHOAL_ENV=$PWD/settings/env
	mkdir settings
	: >settings/env
	(umask 077 && echo 'command false SECRET' >settings/vigil-receivers)
	fail_job one
	check
	shoal backup plain
	run -1 grep -r SECRET plain
	shoal backup --keys full
	[ "$(stat -c %a "$(grep -rl SECRET full)")" = 600 ]
	[ -z "$(find full -name 'command-*')" ]
}

@test "a receiver that hangs delays neither other receivers nor the next check" {
	receivers 'command touch began; until [ -e released ]; do sleep 0.1; done; cat >>slow' \
	    'command cat >>fast'
	fail_job one
	check 3>&- &
	servers+=($!)
	wait_for 60 test -e began -a -s fast
	fail_job two
	check
	wait_for 60 grep -q two fast
	touch released
	wait "${servers[0]}"
	check
	[ "$(jobs_in slow), $(jobs_in fast)" = 'one two, one two' ]
}

@test "a repeatedly rejected message is discarded after the receiver accepts a later message" {
	receivers 'command [ "$VIGIL_JOB" != one ] && cat >>got'
	fail_job one
	check
	fail_job two
	for _ in 2 3; do check; done
	run -0 check
	[[ $output == *'discarded a message that command-1 keeps rejecting'* ]]
	[ "$(jobs_in got)" = two ]
	[ "$(vigil notify --json)" = '' ]
}

@test "a rate-limited command gets every alert after an outage" {
	receivers 'command [ -e up ] && echo >>n && [ $(($(wc -l <n) % 5)) = 1 ] && cat >>got'
	for job in {a..h}; do
		fail_job "$job"
		check
	done
	for _ in {1..15}; do check; done
	touch up
	for _ in {1..40}; do check; done
	[ "$(jobs_in <(sort got))" = 'a b c d e f g h' ]
	[ "$(vigil notify --json)" = '' ]
}

@test "a receiver that rejects an alert still gets the resolution exactly once" {
	receivers 'command [ "$VIGIL_STATUS" != firing ] && cat >>got'
	fail_job one
	check
	vigil run one -- true
	for _ in {1..4}; do check; done
	[ "$(jobs_in got)" = one ]
	for _ in {1..5}; do check; done
	[ "$(jobs_in got)" = one ]
	[ "$(vigil notify --json)" = '' ]
}

@test "a receiver that recovers from an outage gets an alert before its resolution" {
	receivers 'command echo >>calls; [ "$(wc -l <calls)" -gt 5 ] && cat >>got'
	fail_job one
	check
	vigil run one -- true
	for _ in 2 3 4 5; do check; done
	[[ $(grep -c 'one on .* failed' got) == 1 && $(tail -n 1 got) == *'recovered'* ]]
	[ "$(vigil notify --json)" = '' ]
}

@test "receivers get an alert once although the output of the check cannot be written" {
	receivers 'command cat >>got'
	fail_job one
	run -74 sh -c 'vigil check --no-host >/dev/full'
	fail_job two
	run -74 sh -c 'vigil check --no-host >&-'
	check
	[ "$(jobs_in got)" = 'one two' ]
}

@test "alerts wait for a receivers file that has never been valid" {
	receivers 'comand cat >>got'
	fail_job one
	run -78 vigil check --no-host
	receivers 'command cat >>got'
	check
	[ "$(jobs_in got)" = 'db1: one db1:' ]
}

@test "a new alert comes before reminders and resolutions, which a size limit may cut off" {
	receivers 'command cat >got'
	fail_job a
	fail_job b
	check
	vigil run a -- true
	fail_job c
	check --remind 1ms
	[ "$(grep -o '^[a-z: ]* on ' got | paste -sd ,)" = 'c on ,reminder: b on ,a on ' ]
}

@test "an outage of a service never changes the order of its messages" {
	receiver hook 503 503 503 503 503 200
	receivers "slack http://$receiver/hook"
	fail_job one
	check
	fail_job two
	for _ in 2 3 4 5 6; do check; done
	[ "$(grep -o '"text":"[a-z]*' hook | cut -d '"' -f 4 | xargs)" = \
	    'one one one one one one two' ]
}

@test "pending messages are kept when their receiver's line is edited or moved" {
	receivers 'command cat >>first' 'command false'
	fail_job one
	check
	receivers 'command false' 'command cat >>first'
	check
	receivers 'command cat >>second' 'command cat >>first' 'command exit 2'
	fail_job two
	check
	[ "$(jobs_in first), $(jobs_in second)" = 'one two, one two' ]
	receivers
	check
	[[ $(vigil notify) == 'command-3: 2 messages are pending'* ]]
	touch -d '8 days ago' store/pending/*
	run -0 check
	[[ $output == *'command-3 no longer exists, so its pending messages (2) were discarded' ]]
	[ -z "$(ls store/pending)" ]
}

@test "a mistake in the receivers file is reported without its text, and loses no alert" {
	receivers 'command cat >>one' 'command cat >>two'
	check
	receivers 'command cat >>one' 'SECRET cat >>two'
	fail_job typo
	run -78 --separate-stderr check
	[[ $output == *'typo on db1 failed'* && $stderr == *'line 2: '* && $stderr != *SECRET* ]]
	receivers 'command cat >>one' 'command cat >>two'
	chmod 644 vigil-receivers
	fail_job mode
	run -78 check
	[[ $output == *'has mode 0644'* ]]
	chmod 600 vigil-receivers
	check
	[ "$(jobs_in one), $(jobs_in two)" = 'db1: typo mode db1:, db1: typo mode db1:' ]
}

@test "a message that cannot be stored is still sent" {
	receivers 'command cat >>got'
	fail_job one
	touch store/pending
	run -0 check
	[[ $output == *'cannot open the pending messages of command-1'* ]]
	[ "$(jobs_in got)" = one ]
}

@test "a host with a server alerts its own receivers only during a long server outage" {
	needs faketime
	receivers 'command cat >>got'
	vigil keygen key
	VIGIL_RECEIVERS='' serve -s mon --key-file key --notify true
	fail_job one
	check --server "$at" --key-file key
	stop "$server"
	fail_job two
	check --server "$at" --key-file key
	[ ! -e got ]
	# The file's mode makes the check refuse it, so no receiver starts under libfaketime.
	chmod 644 vigil-receivers
	run -78 faketime -f +2h vigil check --no-host --server "$at" --key-file key
	chmod 600 vigil-receivers
	check --server "$at" --key-file key
	grep -q '^the server .* has accepted no reports for an hour' got
	[ "$(grep ' failed' got | jobs_in -)" = two ]
}

# bats test_tags=quick
@test "notify --test reports the result for each receiver" {
	run -78 vigil notify --test
	receivers 'command echo full >&2; exit 3' 'command cat >got'
	run -69 vigil notify --test
	[ "$output" = $'command-1: failed: exit 3: full\ncommand-2: delivered' ]
	[ "$(<got)" = 'test message from vigil on db1' ]
	[ "$(vigil notify --test --notify true)" = 'command-1: delivered' ]
	run -64 vigil notify --receivers vigil-receivers
}

@test "a server refuses an invalid receivers file" {
	local line
	for line in 'slack SECRET' 'slack http://u:SECRET@localhost/' 'telegram 1:SECRET' \
	    'ntfy http://localhost:SECRET/' 'pagerduty SECRET' \
	    'smtp smtp://localhost password=SECRET' $'command SECRET\ncommand SECRET'; do
		receivers "$line"
		run -78 vigil serve --check
		[[ $output == *'vigil-receivers: line '* && $output != *SECRET* ]]
	done
}

@test "a server keeps the pending messages of a receiver in its file across a restart" {
	receivers 'command false' 'command cat >>fast'
	serve
	{ word db1 && ended db1 one -60 1 1; } | report
	wait_for 60 grep -q 'cannot deliver.*command-1' log
	wait_for 60 test -s fast
	stop "$server"
	receivers 'command cat >>slow' 'command cat >>fast'
	serve
	wait_for 60 grep -q '^one on db1 failed' slow
}
