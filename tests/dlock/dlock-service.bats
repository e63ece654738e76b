# Tests --restart=always, and doctor's report about the units dlock@NAME with a mock of systemctl.
# tests/packages/fleet.bats has the test with real systemd.
# shellcheck disable=SC2016 # Single quotes protect the variables of inner shells.
bats_require_minimum_version 1.5.0

load ../lib/common

setup() {
	cd "$BATS_TEST_TMPDIR" || exit
	export DLOCK_STORE=$PWD/locks HOME=$PWD XDG_STATE_HOME=$PWD/state
	unset STATE_DIRECTORY NOTIFY_SOCKET
	# Root would record its failures in the machine's /var/lib/shoal.
	as=(unshare --user --map-user=1000 --map-group=1000)
	"${as[@]}" true || skip 'needs user namespaces'
}
teardown() { stop_started; }

# start_service NAME COMMAND...: starts dlock in the background, and sets $service to its pid.
start_service() {
	"${as[@]}" dlock --restart=always "$@" 2>"$1.err" 3>&- &
	service=$!
	started $service
}

# stops_with STATUS: sends TERM to the last service, and checks its exit status.
stops_with() {
	local status=0
	kill "$service"
	wait "$service" || status=$?
	[ "$status" -eq "$1" ]
}

has_reported() { [ "$("${as[@]}" dlock doctor -q --json | grep -c '"service/')" -eq "$1" ]; }

@test "--restart=always: status 0 and a command that cannot be executed are failures" {
	printf '#!/bin/sh\n: >up\nexec sleep 1000\n' >program
	start_service zero true
	start_service typo ./missing
	start_service chmod ./program
	wait_for 60 has_reported 3
	grep "'true' ended with status 0; restarting in " zero.err
	dlock -w 60 chmod true
	chmod +x program
	wait_for 60 test -e up
	stops_with 143
}

@test "--restart=always: TERM stops dlock while its command cannot be executed" {
	start_service typo ./missing
	wait_for 60 test -s typo.err
	stops_with 143
}

@test "--restart=always: TERM stops dlock although the command then exits with status 0" {
	start_service web sh -c 'trap "exit 0" TERM; : >up; while :; do sleep 0.1; done'
	wait_for 60 test -e up
	stops_with 0
}

@test "--restart=always: a service that has forked is not restarted while it runs" {
	start_service web sh -c 'echo >>runs; sleep 1000 &'
	wait_for 60 grep -q 'which the command has left running' web.err
	kill "$service"
	wait_for 60 gone "$service"
	[ "$(wc -l <runs)" -eq 1 ]
}

@test "--restart takes its argument only after an equals sign" {
	[ "$(dlock --restart always printenv DLOCK_NAME)" = always ]
	run -64 dlock --restart=never job true
	[[ $output == *'use --restart or --restart=always'* ]]
}

@test "under its unit, dlock reports repeated failures to systemd instead of writing a file" {
	needs socat
	socat -u UNIX-RECV:notify CREATE:notified 3>&- &
	started $!
	wait_for 60 test -S notify
	export NOTIFY_SOCKET=notify DLOCK_UNIT=web
	start_service web false
	start_service inner false
	wait_for 60 grep -q '^STATUS=Failing repeatedly, most recently at 2.*Z' notified
	wait_for 60 has_reported 1
	[ "$(cat state/shoal/dlock-crashes/*)" = inner ]
}

# doctor_with_systemd SCRIPT [OPTION]...: runs root's doctor, with the script as systemctl.
doctor_with_systemd() {
	mkdir -p bin
	printf '#!/bin/sh\n%s\n' "$1" >bin/systemctl
	chmod +x bin/systemctl
	PATH=$PWD/bin:$PATH unshare -rm sh -ec '
		mount -t tmpfs none /run
		mount -t tmpfs none /var/lib
		mkdir -p /run/systemd/system /var/lib/shoal/dlock-crashes
		printf empty >/var/lib/shoal/dlock-crashes/1
		exec dlock doctor "$@"' - "${@:2}"
}

# unit NAME STATE [PROPERTY]...: prints a unit as `systemctl show` does.
unit() { printf '%s\n' "${@:3}" "Id=dlock@$1.service" "ActiveState=$2" ''; }
failed_at() { date -u -d "$1" '+StatusText=Failing repeatedly, most recently at %FT%TZ'; }

@test "root's doctor reports each failing unit once, and keeps its exit status" {
	local now=StateChangeTimestampMonotonic=$((1 << 60)) left=ActiveExitTimestampMonotonic
	{
		unit healthy active StatusText= NRestarts=0
		unit crashing active "$(failed_at '-9 minutes')"
		unit recovered active "$(failed_at '-11 minutes')"
		unit stopped inactive "$(failed_at now)" NRestarts=9 "$now"
		unit killed failed "$left=5" ExecMainExitTimestampMonotonic=6
		unit empty failed "$left=6" ExecMainExitTimestampMonotonic=5
		unit once activating NRestarts=1 "$now"
		unit settled active NRestarts=9 StateChangeTimestampMonotonic=1
		unit looping activating NRestarts=3 "$now"
	} >units
	run -0 doctor_with_systemd 'cat units' -q --json
	[ "$(jq -r .id <<<"$output" | xargs)" = 'service/crashing service/empty service/looping' ]
	STATE_DIRECTORY=$PWD run -0 doctor_with_systemd 'cat units' -q
	[ -z "$output" ]
}

@test "doctor reports that it cannot check the units if systemctl fails or hangs" {
	local script
	for script in 'exit 1' 'exec sleep 1000'; do
		run -0 doctor_with_systemd "$script"
		[[ $output == *'cannot check the units dlock@NAME'* ]]
	done
}
