# Jobs that the timers of a real systemd start, in services with and without a sandbox.
bats_require_minimum_version 1.5.0

load lib/debian

setup_file() {
	debian_can_run || return 0
	cd "$BATS_FILE_TMPDIR" || return
	debs_of_build "$PWD"
	bare_debian "$debian" cron,dbus,jq,libnss-systemd,tzdata
	cp shoal_*.deb "$debian/shoal.deb"
	chroot "$debian" apt-get install -q -y --download-only --no-install-recommends /shoal.deb
}
setup() {
	debian_setup
	rm -rf units alerts states
	mkdir units
}
teardown() {
	cat states alerts 2>/dev/null || :
	power_off
}

# unit FILE LINE...: writes a unit file or a drop-in.
unit() { printf '%s\n' "${@:2}" | install -D -m 644 /dev/stdin "units/$1"; }

# timer NAME SETTING...
timer() { unit "$1.timer" '[Install]' WantedBy=timers.target '[Timer]' AccuracySec=1s "${@:2}"; }

# service NAME COMMAND SETTING...
service() {
	unit "$1.service" '[Unit]' StartLimitIntervalSec=0 '[Service]' Type=oneshot "ExecStart=$2" \
	    "${@:3}"
}

# job NAME COMMAND SETTING...: writes a service that runs the job, and a timer for every 5 seconds.
job() {
	service "$1" "vigil run $1 --grace 20s -- $2" "${@:3}"
	timer "$1" 'OnCalendar=*:*:0/5'
}

check() { inside vigil check --no-host >>alerts; }

# jobs_are JOB...: runs a check, and compares the users, names and states of the jobs.  A job that
# runs again after a success counts as ok.
jobs_are() {
	check
	inside vigil ls --json | jq -r '"\(.user):\(.job):" +
	    (if .state == "running" and .last_ok then "ok" else .state | ascii_downcase end)' |
	    LC_ALL=C sort >states
	printf '%s\n' "$@" | cmp -s - states || return
	# vigil ls may have seen a change that the first check did not.
	check
}

# field JOB KEY: prints a member of the job's row.
field() { inside vigil ls --json | jq -r --arg job "$1" "select(.job == \$job).$2"; }

load_units() { inside sh -ec 'cp -r /mnt/units/* /etc/systemd/system; systemctl daemon-reload'; }

start_jobs() {
	boot
	inside apt-get install -q -y --no-install-recommends /shoal.deb >/dev/null
	# Only the test runs checks, so that it sees all alerts.
	inside rm -f /etc/cron.d/shoal
	inside ln -sf /usr/share/zoneinfo/America/New_York /etc/localtime
	load_units
	check
	inside sh -ec 'cd /mnt/units; systemctl enable --now $(ls | grep "[^@]\.timer$")'
}

@test "each job shows its true state, whatever sandbox its service has" {
	job plain true
	job state true StateDirectory=state
	job strict 'sh -c "printf disk-is-full >&2; false"' ProtectSystem=strict
	job dynamic false DynamicUser=yes StateDirectory=dynamic
	job hidden true TemporaryFileSystem=/var
	job nobody true ProtectSystem=strict User=nobody
	job conditional false ProtectSystem=strict '[Unit]' ConditionPathExists=/etc
	job skipped true ExecCondition=false
	job pre true ExecStartPre=false
	job user true User=nobody-here
	printf '%s\n' '#!/bin/sh' 'vigil run script -- false' | install /dev/stdin script
	service script /mnt/script ProtectSystem=strict
	start_jobs
	run ! inside systemctl start script
	wait_for 180 jobs_are dynamic:dynamic:failed nobody-here:user:late nobody:nobody:ok \
	    root:conditional:failed root:hidden:ok root:plain:ok root:pre:late root:script:failed \
	    root:state:ok root:strict:failed
	[ "$(grep -c ' is late' alerts)" = 2 ]
	[ "$(grep -c ' failed: exit 1' alerts)" = 4 ]
	[ "$(grep -c '^[a-z]' alerts)" = 6 ]
	grep -x '    disk-is-full' alerts
}

@test "a service whose record cannot reach the journal causes one alert with the line to add" {
	local line=ReadWritePaths=/var/lib/shoal/vigil
	job mute true ProtectSystem=strict StandardOutput=null '[Unit]' ConditionPathExists=/etc
	start_jobs
	wait_for 120 jobs_are root:mute:failed
	unit mute.service.d/store.conf '[Service]' $line
	load_units
	wait_for 120 jobs_are root:mute:ok
	[ "$(grep -cF "failed: cannot record; add $line to [Service]" alerts)" = 1 ]
	[ "$(grep -c '^[a-z]' alerts)" = 2 ]
}

@test "a timeout fails a run that exits with 0, and SuccessExitStatus= counts as --ok" {
	local trapping='sh -c "trap \"exit 0\" TERM; sleep 60 & wait"'
	job accepted 'sh -c "exit 24"' SuccessExitStatus=24
	job refused 'sh -c "exit 23"' SuccessExitStatus=24
	# This service restarts at once, which resets its result.
	job slow "$trapping" TimeoutStartSec=6
	job strict "$trapping" TimeoutStartSec=2 ProtectSystem=strict
	service killed 'vigil run killed -- sleep 600' ProtectSystem=strict Type=exec
	start_jobs
	inside systemctl start killed
	wait_for 120 jobs_are root:accepted:ok root:killed:running root:refused:failed \
	    root:slow:failed root:strict:failed
	inside systemctl kill -s KILL killed
	wait_for 60 jobs_are root:accepted:ok root:killed:failed root:refused:failed \
	    root:slow:failed root:strict:failed
	[ "$(grep -c 'failed: systemd stopped it after a timeout' alerts)" = 2 ]
}

@test "a job with DynamicUser= is one job, whether a check sees it during or after a run" {
	job long 'sh -c "until test -e /var/lib/finish; do sleep 0.1; done"' DynamicUser=yes
	timer long OnActiveSec=1s OnUnitInactiveSec=1h
	start_jobs
	wait_for 120 jobs_are long:long:running
	inside getent passwd long
	jobs_are long:long:running
	inside touch /var/lib/finish
	wait_for 60 inside sh -c '! getent passwd long'
	wait_for 20 jobs_are long:long:ok
}

# has_runs JOB COUNT: runs a check, and succeeds if the job has that many runs.
has_runs() {
	check
	[ "$(inside vigil log "$1" --json 2>/dev/null | wc -l)" -ge "$2" ]
}

@test "healthy timers are never late, and a stopped timer is late until vigil forget" {
	service random 'vigil run random 2s --grace 5s -- true'
	timer random 'OnCalendar=*:*:0/2' RandomizedDelaySec=25
	service inactive 'vigil run inactive 10s --grace 5s -- sleep 9'
	timer inactive OnActiveSec=1 OnUnitInactiveSec=10
	service rest 'vigil run rest --grace 5s -- true' 'ExecStart=sleep 15'
	timer rest OnActiveSec=1 OnUnitInactiveSec=2
	job standby true
	sed -i s/timers.target/rescue.target/ units/standby.timer
	mv units/standby.timer units/standby@.timer
	mv units/standby.service units/standby@.service
	start_jobs
	inside systemctl enable standby@a.timer
	wait_for 180 has_runs inactive 3
	[ ! -s alerts ]
	inside systemctl stop inactive.timer
	wait_for 120 jobs_are root:inactive:late root:random:ok root:rest:ok
	grep "inactive on .* is late.*'vigil forget inactive'" alerts
	inside vigil forget inactive
	jobs_are root:random:ok root:rest:ok
	jobs_are root:random:ok root:rest:ok
}

@test "cron's line gives a job its schedule, in the zone of the host" {
	job plain true
	start_jobs
	printf '%s\n' TZ=UTC '* * * * * root vigil run bare --grace 5s -- true' \
	    "0 2 * * * root vigil run nightly '0 2 * * *' -- true" >units/jobs
	inside sh -ec 'install -m 644 /mnt/units/jobs /etc/cron.d
		TZ=UTC vigil run nightly "0 2 * * *" -- true'
	wait_for 150 has_runs bare 1
	inside systemctl stop cron
	[[ $(inside date -d "$(field nightly due)" +%R) == 0[23]:00 ]]
	wait_for 150 jobs_are root:bare:late root:nightly:ok root:plain:ok
}

@test "without D-Bus the check reports that once, and keeps the schedules" {
	service daily 'vigil run daily 1h -- true'
	timer daily OnCalendar=05:00
	start_jobs
	check
	inside sh -ec 'systemctl stop dbus.socket dbus.service; rm -f /run/dbus/system_bus_socket
		systemctl start daily'
	jobs_are root:daily:ok
	jobs_are root:daily:ok
	[ "$(field daily every)" = '*-*-* 05:00:00' ]
	[ "$(grep -c . alerts)" = 1 ]
	grep 'cannot follow its timers: busctl' alerts
}

# pick WORD...: sets $word to a random argument.  A subshell would not advance $RANDOM.
pick() { word=${*:RANDOM % $# + 1:1}; }

# Adds a random setting of a timer to $settings.  The next start is always hours away.
add_setting() {
	local time=$((($(date -u +%-H) + 4 + RANDOM % 6) % 24)):$((10 + RANDOM % 50))
	pick UTC UTC Asia/Tokyo ''
	time=$(TZ=${word:-America/New_York} date -d "$time UTC" +%R)${word:+ $word}
	pick "OnCalendar=$time" "OnCalendar=Mon,Thu $time" "OnCalendar=*-*-1/7 $time" \
	    "OnCalendar=*-*~1 $time" OnCalendar= OnActiveSec= \
	    "OnUnitActiveSec=$((3 + RANDOM % 99))h" "OnUnitInactiveSec=$((1 + RANDOM % 9))d" \
	    "RandomizedDelaySec=$((RANDOM % 13))h" "AccuracySec=$((1 + RANDOM % 90))min"
	settings+=("$word")
}

# Writes a timer whose settings are spread over all kinds of drop-ins.
write_random_timer() {
	local file
	timer "$1" OnCalendar=2099-01-01
	for file in "$1.timer.d/10-a" "$1.timer.d/60-c" "${1%%-*}-.timer.d/50-b"; do
		settings=()
		add_setting
		add_setting
		unit "$file.conf" '[Timer]' "${settings[@]}"
	done
	# systemd refuses a timer without a trigger.
	unit "$1.timer.d/90-z.conf" '[Timer]' OnCalendar=2098-01-01
}

# next_start TIMER: prints when systemd will start the timer, in seconds.
next_start() { jq --arg unit "$1" '.[] | select(.unit == $unit).next / 1e6 | floor' timers; }

@test "on random units, systemd's next start lies between vigil's due time and its deadline" {
	local n word settings job due grace next seed=${SEED:-1}
	echo "SEED=$seed"
	RANDOM=$seed
	for n in $(seq 40); do
		write_random_timer "t$n-job"
		service "t$n-job" 'vigil run %N --grace 2s -- true'
		[ $((RANDOM % 4)) != 0 ] || unit "t$n-.service.d/user.conf" '[Service]' User=nobody
	done
	start_jobs
	check
	inside sh -ec 'cd /mnt/units; systemctl start *.service'
	check
	inside systemctl list-timers --output=json >timers
	inside vigil ls --json | jq -r '[.job, .due, .grace_ms / 1000] | @tsv' >states
	[ "$(wc -l <states)" = 40 ]
	while read -r job due grace; do
		due=$(date -d "$due" +%s) next=$(next_start "$job.timer")
		echo "$job: due $due, grace $grace, next $next"
		# An interval begins a moment before the job does.
		[ "$next" -ge $((due - 10)) ]
		[ "$next" -le $((due + grace)) ]
	done <states
	[ ! -s alerts ]
}
