# The options of vigil run that decide whether a run has succeeded, and muting of a host.
load lib/vigil

setup() { vigil_setup; }

@test "--ok makes the listed exit statuses count as success, and run still exits with them" {
	run -24 vigil run sync 1h --ok 1,23-24 -- sh -c 'exit 24'
	run -75 vigil run sync 1h --ok 75 -- sh -c 'exit 75'
	[ -z "$(check)" ]
	[ "$(vigil ls --json | jq -r '"\(.state) \(.status)"')" = 'ok 75' ]
	[ "$(last sync '"\(.status) \(.exit)"')" = '0 75' ]
	run -25 vigil run sync 1h --ok 1,23-24 -- sh -c 'exit 25'
	[[ $(check) == 'sync on HOST failed: exit 25 '* ]]
}

@test "--ok does not excuse a timeout" {
	run -124 vigil run slow --ok 124 --timeout 10ms -- sleep 600
	[[ $(check) == *'ended by its time limit'* ]]
}

@test "--ok does not excuse a command that cannot be started" {
	run -127 vigil run typo --ok 1-255 -- ./missing
	[ "$(state typo)" = FAILED ]
}

@test "--min-time reports a run that ends too early" {
	vigil run backup 1d --min-time 1h -- true
	[[ $(check) == 'backup on HOST failed: it took less than 1h at TIME'* ]]
	[ "$(last backup '"\(.status) \(.exit)"')" = '1 0' ]
}

@test "--max-time reports a long run once, and lets it finish" {
	mkfifo go
	vigil run build --max-time 1ms -- sh -c 'read -r _ <go; touch finished' 3>&- &
	is_reported() { [[ $(check) == 'build on HOST hangs'* ]]; }
	wait_for 60 is_reported
	[ -z "$(check)" ]
	echo >go
	wait $!
	[ -e finished ]
	[[ $(check) == 'build on HOST recovered'* ]]
}

@test "--max-time also reports a long run that ends between two checks" {
	vigil run build --max-time 1ms -- sh -c 'timeout 0.05 sleep 600 || :'
	[[ $(check) == 'build on HOST ran too long at TIME, and recovered'* ]]
}

@test "a run fails if it does not print a number between --min and --max" {
	measure() { vigil run queue 1m --fails 2 --min 0 --max 100 -- sh -c "$1"; }
	run -0 measure 'echo 7; printf " 150\r\n\n"'
	[ -z "$output" ]
	[ -z "$(check)" ]
	measure 'echo 150.5; echo a warning >&2'
	[[ $(check) == *'failed: the value 150.5 is above the maximum 100 at'*'2 times in a row'* ]]
	measure 'printf 100%%'
	[[ $(check) == 'queue on HOST recovered'* ]]
	[ "$(vigil ls --json | jq -c '[.value, .min, .max]')" = '[100,0,100]' ]
	measure 'echo -1'
	measure 'echo nan'
	[[ $(check) == *'failed: its last line of output is not a number'* ]]
}

@test "invalid values for --ok, --min, --max and the time limits are usage errors" {
	for words in '--ok 256' '--ok 3-2' '--ok 1,' '--max 0x10' '--max inf' '--min 2 --max 1' \
	    '--min-time 2h --max-time 1h'; do
		# shellcheck disable=SC2086 # words
		run -64 vigil run job $words -- touch ran
	done
	[ ! -e ran ]
}

@test "when a host's mute ends, only the jobs that are still failing are reported" {
	vigil run lasting -- true
	vigil mute --all 1h
	run -1 vigil run lasting -- false
	run -1 vigil run passing -- false
	[ -z "$(check)" ]
	vigil run passing -- true
	[ -z "$(check)" ]
	[ "$(vigil ls | grep -c muted)" -eq 2 ]
	vigil show lasting | grep "^muted to 20"
	run -1 vigil mute --host another-host 1h
	vigil mute --all 0
	[ "$(check)" = 'lasting on HOST failed: exit 1 at TIME, after TOOK' ]
}

@test "muting a host fails and creates no store if the store or the host is unknown" {
	run -66 vigil mute -s typo --all 1h
	run -1 vigil mute --host another-host 1h
	[[ ! -e typo && ! -e store ]]
}
