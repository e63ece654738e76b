# vigil check learns jobs from systemd's timers.  tests/packages/timers.bats uses a real systemd.
bats_require_minimum_version 1.5.0

load lib/host

units=/etc/systemd/system
store=/var/lib/shoal/vigil
variable=Environment=VIGIL_STORE=$store
writable=ReadWritePaths=$store

setup() {
	needs_faketime
	host_setup
	as root mount -t tmpfs -o mode=755 none /run
	as root mkdir -p /run/systemd/system
	as root vigil setup >/dev/null
	rm etc/cron.d/*
}
teardown() { host_teardown; }

# unit FILE LINE...: writes a unit file or a drop-in.
unit() { printf '%s\n' "${@:2}" | install -D -m 644 /dev/stdin ".$units/$1"; }

# timer NAME SETTING...: enables a timer.
timer() {
	unit "$1.timer" '[Timer]' AccuracySec=1s "${@:2}"
	install -d ".$units/timers.target.wants"
	ln -sf "../$1.timer" ".$units/timers.target.wants/"
}

# job NAME SETTING...: enables a timer for 10:02, whose service has the settings and runs the job.
job() {
	timer "$1" OnCalendar=10:02
	unit "$1.service" '[Service]' "ExecStart=vigil run $1 10:02 --grace 30s -- dump" "${@:2}"
}

# at TIME USER COMMAND...: runs the command on 7 January 2030.  Files keep their times.
at() {
	as "$2" env NO_FAKE_STAT=1 LD_PRELOAD="$(faketime -f +0 printenv LD_PRELOAD)" \
	    FAKETIME="@2030-01-07 $1:00" "${@:3}"
}
check_at() { at "$1" root vigil check --no-host 2>&1; }
known() { as root vigil ls --json | jq -r '"\(.user):\(.job)"' | sort | paste -sd ' '; }

# checks FROM TO: runs a check each minute from 10:FROM to 10:TO, and prints the late jobs.
checks() {
	local minute
	for minute in $(seq -w "$1" "$2"); do
		check_at "10:$minute" |
		    sed -E "/^    command: /d; s/^([^ ]+) .* is late.*/$minute \\1/"
	done | paste -sd ,
}

@test "a timer that never starts its job is reported once, after the delays that systemd may add" {
	job calendar
	job random
	timer random OnCalendar=10:02 RandomizedDelaySec=2m
	timer every OnBootSec=1m
	unit every.service '[Service]' 'ExecStart=vigil run every 4m --grace 30s -- dump'
	timer period OnBootSec=0 OnUnitInactiveSec=6min
	unit period.service '[Service]' 'ExecStart=vigil run period --grace 30s -- dump'
	timer boot OnBootSec=1m
	unit boot.service '[Service]' 'ExecStart=vigil run boot -- dump'
	[ "$(checks 00 08)" = '03 calendar,05 random,06 every,07 period' ]
	[ "$(known)" = 'root:calendar root:every root:period root:random' ]
}

@test "check reads a service's user, environment, prefixes, specifiers and drop-ins" {
	job ann User=61001
	job wrong User=nobody-here
	job root User=ann ExecStart= 'ExecStart=-+@/usr/bin/vigil zero run root -- dump'
	job file 'Environment="A=b c" NAME=no' EnvironmentFile=/etc/job EnvironmentFile=-/etc/none \
	    ExecStart= 'ExecStart=vigil run ${NAME} -- dump'
	echo NAME=named >etc/job
	echo VIGIL_STORE=/var/lib/other >etc/environment
	timer db@shop OnBootSec=1m
	unit db@.service '[Service]' 'ExecStart=vigil run %p-%i *:0/15 -- dump'
	unit db@.service.d/user.conf '[Service]' User=bob
	[ -z "$(check_at 10:00)" ]
	[ "$(known)" = 'ann:ann bob:db-shop nobody-here:wrong root:named root:root' ]
}

@test "check does not expect a job that may not start, or that reports elsewhere" {
	job expected EnvironmentFile=/etc/missing
	job condition '[Unit]' ConditionACPower=true
	job timer
	timer timer OnCalendar=10:02 '[Unit]' ConditionPathExists=/x
	job exec ExecCondition=false
	job url Environment=VIGIL_STORE=https://vigil.invalid StateDirectory=url
	job other Environment=VIGIL_STORE=/var/lib/other
	job unreadable EnvironmentFile=/etc
	job own StateDirectory=own 'ExecStopPost=-vigil check'
	job checked StateDirectory=checked
	as root vigil check --no-host -s /var/lib/checked
	job unknown ExecStart= 'ExecStart=vigil run a-%H -- dump'
	job masked
	install -D ".$units/masked.service" "/proc/$host_pid/root/run/systemd/system/masked.service"
	ln -sf /dev/null ".$units/masked.service"
	[ -z "$(check_at 10:00)" ]
	[ "$(known)" = root:expected ]
	[[ $(as root vigil crontab 2>&1) != *'to record its runs'* ]]
	unit service.d/store.conf '[Service]' Environment=VIGIL_STORE=/var/lib/other
	[ -z "$(check_at 10:01)" ]
	[ -z "$(known)" ]
}

@test "the alert and vigil crontab name the lines that a service needs to record its runs" {
	local name lines warnings alerts
	job state StateDirectory=backup
	job strict ProtectSystem=strict ReadWritePaths=/var/lib/sho
	job dynamic DynamicUser=yes StateDirectory=backup
	job paths ReadOnlyPaths=/
	job good ProtectSystem=strict StateDirectory=backup "$variable" \
	    'ReadWritePaths=/a -/var/lib/'
	warnings=$(as root vigil crontab 2>&1)
	[ -z "$(checks 00 02)" ]
	alerts=$(check_at 10:03)
	while read -r name lines; do
		lines="to record its runs, add $lines to [Service]"
		grep -Fx "    command: dump ($name.service); $lines" <<<"$alerts"
		grep -F "$name.service: job '$name' will not be monitored: $lines" <<<"$warnings"
	done <<-END
		state $variable
		strict $writable
		paths $writable
		dynamic $variable and $writable
	END
	grep -Fx '    command: dump (good.service)' <<<"$alerts"
	[[ $warnings != *good.service* ]]
	[ -z "$(checks 04 05)" ]
}

@test "the advice appears if a drop-in breaks a job, but not for a run that was recorded" {
	job dump
	unit dump.service.d/harden.conf '[Service]' ProtectSystem=strict
	run -1 at 10:00 root vigil run dump 10:02 --grace 30s -- false
	check_at 10:00 | grep -Fx '    command: dump (dump.service)'
	at 10:01 root vigil run dump 10:02 --grace 30s -- true
	run checks 01 02
	check_at 10:03 | grep -F "dump (dump.service); to record its runs, add $writable"
}

@test "a job follows the edits of its timer, and keeps its schedule without EVERY" {
	job moved
	job removed
	job bare ExecStart= 'ExecStart=vigil run bare -- dump'
	for name in moved removed bare; do
		at 10:00 root vigil run $name 10:02 --grace 30s -- true
	done
	[ -z "$(checks 00 00)" ]
	timer moved OnCalendar=10:04
	touch -d '2030-01-07 10:00:30 UTC' ".$units/moved.timer"
	rm ".$units/timers.target.wants/removed.timer"
	[ -z "$(checks 01 02)" ]
	run -0 check_at 10:03
	[[ $output == *'bare on db1 is late'* ]]
	[[ $output == *"its timer or crontab line was removed"*"'vigil forget removed'"* ]]
	[ "$(checks 04 05)" = '05 moved' ]
}

# run_dynamic TIME JOB: runs the job with a uid that has a name only during the run.
run_dynamic() {
	echo "$2:x:62000:62000::/:/bin/false" >>etc/passwd
	at "$1" "$2" vigil run "$2" 10:02 --grace 30s -- true
	sed -i '$d' etc/passwd
}

@test "a job with DynamicUser= is one job, and keeps a number under which it has runs" {
	run_dynamic 10:00 old
	[ -z "$(checks 00 00)" ]
	job old DynamicUser=yes "$writable"
	job new DynamicUser=yes "$writable"
	[ -z "$(checks 01 01)" ]
	run_dynamic 10:02 new
	[ -z "$(checks 02 02)" ]
	run_dynamic 10:02 old
	echo old:x:62000:62000::/:/bin/false >>etc/passwd
	[ -z "$(checks 03 04)" ]
	[ "$(known)" = '62000:old new:new' ]
}

# in_journal COMMAND...: runs the command as root, with a stderr that JOURNAL_STREAM names.
in_journal() {
	local stream
	: >journal
	stream=$(stat -c %d:%i journal)
	as root env JOURNAL_STREAM="$stream" "$@" 2>>journal
	cat journal
}

@test "vigil run names the missing lines in the journal, but not in cron's mail" {
	as root mkdir /var/lib/backup
	local state=STATE_DIRECTORY=/var/lib/backup
	[ -z "$(in_journal vigil run dump -- true)" ]
	[[ $(in_journal $state vigil run dump -- true) == *"add $variable to [Service]" ]]
	as root mount --bind -o ro $store $store
	[[ $(in_journal vigil run dump -- true) == *"not recorded: "*"add $writable to [Service]" ]]
	[[ $(in_journal $state vigil run dump -- true) == *"add $variable and $writable to"* ]]
	[ -z "$(as root env JOURNAL_STREAM=8:1 $state vigil run dump -- true 2>&1)" ]
	as root vigil check --no-host -s /var/lib/backup
	[ -z "$(in_journal $state vigil run dump -- true)" ]
}

@test "a job that cannot record is reported even after flock or in a script" {
	local name
	script() { printf '%s\n' '#!/bin/sh' "${@:2}" | install -D /dev/stdin "etc/jobs/$1"; }
	job flock ProtectSystem=strict ExecStart= 'ExecStart=flock -n /l vigil run flock -- dump'
	job condition ProtectSystem=strict ExecCondition=true
	script plain 'set -e' '# vigil run comment -- dump' $'vigil run \\\n  plain daily -- dump'
	script shell 'vigil run "$1" daily -- dump' 'vigil run shell daily -- dump'
	script sourced '. /etc/settings' 'vigil run sourced daily -- dump'
	script url 'export VIGIL_STORE=https://vigil.invalid' 'vigil run url daily -- dump'
	script own 'vigil run own daily -- dump' 'vigil check'
	script good 'vigil run good daily -- dump'
	for name in plain shell sourced url own good; do
		job $name StateDirectory=$name ExecStart= ExecStart=/etc/jobs/$name
	done
	job shell DynamicUser=yes ExecStart= 'ExecStart=/bin/bash /etc/jobs/shell'
	job good StateDirectory=good "$variable" ExecStart= ExecStart=/etc/jobs/good
	[ -z "$(check_at 10:00)" ]
	[ "$(known)" = 'root:flock root:plain shell:shell' ]
	[[ $(as root vigil crontab 2>&1) == *"'plain' will not be"*"add $variable to"* ]]
	job flock ExecStart= 'ExecStart=flock -n /l vigil run flock -- dump'
	[ -z "$(check_at 10:01)" ]
	[ "$(known)" = 'root:plain shell:shell' ]
}

@test "after a change of the service's user, only the new user's job is expected" {
	job dump
	at 10:00 root vigil run dump 10:02 --grace 30s -- true
	[ -z "$(check_at 10:00)" ]
	job dump User=ann
	[ -z "$(checks 01 02)" ]
	at 10:03 root vigil check --no-host --json | tee alerts
	[ "$(jq -r '.user + " " + .kind' alerts)" = 'ann late' ]
	[ "$(known)" = 'ann:dump root:dump' ]
}

@test "a removed timer is reported although another user has a job with the same name" {
	job dump
	at 10:00 root vigil run dump 10:02 --grace 30s -- true
	[ -z "$(check_at 10:00)" ]
	job other User=ann ExecStart= 'ExecStart=vigil run dump 1h -- dump'
	timer other OnCalendar=hourly
	rm ".$units/timers.target.wants/dump.timer"
	[ -z "$(checks 01 02)" ]
	[[ $(check_at 10:03) == *"'vigil forget root:dump'"* ]]
}
