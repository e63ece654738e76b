# Jobs that the timers of a real systemd start, in services with and without a sandbox.
bats_require_minimum_version 1.5.0

load lib/debian

setup_file() {
	debian_can_run || return 0
	cd "$BATS_FILE_TMPDIR" || return
	debs_of_build "$PWD"
	bare_debian "$debian" dbus,jq,libnss-systemd
	cp shoal_*.deb "$debian/shoal.deb"
	chroot "$debian" apt-get install -q -y --download-only --no-install-recommends /shoal.deb
}
setup() { debian_setup; }
teardown() {
	cat states 2>/dev/null || :
	power_off
}

variable=Environment=VIGIL_STORE=/var/lib/shoal/vigil
writable=ReadWritePaths=/var/lib/shoal/vigil

# job NAME COMMAND SETTING...: writes a service that runs the job, and a timer for every 5 seconds.
job() {
	printf '%s\n' '[Unit]' StartLimitIntervalSec=0 '[Service]' Type=oneshot \
	    "ExecStart=vigil run $1 *:*:0/5 --grace 20s -- $2" "${@:3}" >"units/$1.service"
	printf '%s\n' '[Timer]' 'OnCalendar=*:*:0/5' AccuracySec=1s '[Install]' \
	    WantedBy=timers.target >"units/$1.timer"
}

# jobs_are JOB...: runs a check, and compares the users, names and states of the jobs.
jobs_are() {
	inside vigil check --no-host >>alerts
	inside vigil ls --json | jq -r '"\(.user):\(.job):\(.state | ascii_downcase)"' |
	    sort >states
	printf '%s\n' "$@" | cmp -s - states
}

start_jobs() {
	boot
	inside apt-get install -q -y --no-install-recommends /shoal.deb
	# Only the test runs checks, so that it sees all alerts.
	inside sh -ec 'rm -f /etc/cron.d/shoal; cp /mnt/units/* /etc/systemd/system
		cd /mnt/units; systemctl enable --now *.timer'
}

@test "each timer shows its true state, or causes one alert that names the missing lines" {
	local name
	mkdir -p units
	job plain true
	job state false StateDirectory=state
	job strict false ProtectSystem=strict
	job dynamic false DynamicUser=yes StateDirectory=dynamic
	job pre true ExecStartPre=false
	job user true User=nobody-here
	job condition true ExecCondition=false
	job own true StateDirectory=own 'ExecStopPost=vigil check --no-host'
	start_jobs
	wait_for 180 jobs_are dynamic:dynamic:late nobody-here:user:late root:plain:ok \
	    root:pre:late root:state:late root:strict:late
	[ "$(grep -c ' is late' alerts)" = 5 ]
	inside journalctl -o cat >journal
	for name in alerts journal; do
		grep -F "add $variable to" $name
		grep -F "add $writable to" $name
		grep -F "add $variable and $writable to" $name
	done

	for name in state strict dynamic; do
		printf '%s\n' "$variable" "$writable" >>"units/$name.service"
	done
	inside sh -ec 'cp /mnt/units/* /etc/systemd/system; systemctl daemon-reload'
	wait_for 180 jobs_are dynamic:dynamic:failed nobody-here:user:late root:plain:ok \
	    root:pre:late root:state:failed root:strict:failed
}

@test "a job with DynamicUser= is one job, whether a check sees it during or after a run" {
	rm -rf units
	mkdir units
	job long 'sh -c "until test -e /var/lib/finish; do sleep 0.1; done"' \
	    DynamicUser=yes "$writable"
	sed -i 's|\*:\*:0/5|1h|' units/long.service
	start_jobs
	wait_for 120 jobs_are long:long:running
	inside getent passwd long
	jobs_are long:long:running
	inside systemctl stop long.timer
	inside touch /var/lib/finish
	wait_for 60 inside sh -c '! getent passwd long'
	jobs_are long:long:ok
}
