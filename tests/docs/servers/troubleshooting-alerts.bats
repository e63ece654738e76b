# docs/troubleshooting.md: the repairs of alerts that need root, on a host with several users.
# shellcheck disable=SC2030,SC2031,SC2034,SC2154,SC2317 # The libraries share the variables.
bats_require_minimum_version 1.5.0

load ../../vigil/lib/host
load ../lib/troubleshooting

setup() {
	use_section 'Alerts do not arrive'
	host_setup
	install "$(type -P shoal)" "/proc/$host_pid/root/usr/local/bin"
	as root vigil setup --no-cron
	# The page's commands run as root on the host.
	vigil() { as root vigil "$@"; }
	shoal() { as root shoal "$@"; }
}

teardown() {
	stop_started
	host_teardown
}

# run_cron_check FILE: runs the check that a file in /etc/cron.d schedules.  The test machine's own
# disks are left out, because they may be nearly full.
run_cron_check() {
	as root sh -c "$(sed -n '/^\*.*vigil check/s/^[* ]*root//p' "etc/cron.d/$1") --no-host"
}

# start_server KEY: starts vigil serve with that key, which it creates if necessary.
start_server() {
	rm -f port
	[ -e "$1" ] || command vigil keygen "$1"
	env vigil serve -s server --listen "${the_URL#*//}" --key-file "$1" --port-file port 3>&- &
	server=$!
	started $server
	wait_for 60 test -s port
}

@test "doctor reports that cron does not run vigil check, and vigil setup fixes it" {
	needs_clock
	as ann vigil run kept 7d -- true
	vigil check --no-host
	vigil log kept --json >before
	ahead=+2d
	doctor_reports vigil/check 'no check since'
	from_page 'vigil setup'
	# Cron's first check does nothing, because it defers to the manual check above.
	run_cron_check shoal
	run_cron_check shoal
	doctor_is_silent
	vigil log kept --json | diff before -
}

@test "doctor reports a stopped or replaced vigil server, and queued runs arrive after the fix" {
	the_URL=http://127.0.0.1:$(free_port)
	start_server old.key
	vigil join "$the_URL" <old.key
	as ann vigil run kept 7d -- true
	run_cron_check vigil
	vigil log kept --json >before
	for the_FILE in old.key new.key; do
		stop "$server"
		as ann vigil run "during-$the_FILE" -- true
		run run_cron_check vigil
		doctor_reports vigil/server "the server does not accept this host's reports"
		[ $the_FILE = old.key ] || the_URL=http://127.0.0.1:$(free_port)
		start_server $the_FILE
		[ $the_FILE = old.key ] || from_page 'vigil join'
		run_cron_check vigil
		doctor_is_silent
		SHOAL_KEY_FILE=$the_FILE command vigil ls -s "$the_URL" | grep "during-$the_FILE"
	done
	vigil log kept --json | diff before -
}
