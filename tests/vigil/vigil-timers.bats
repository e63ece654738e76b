# vigil check asks systemd about timers.  These tests fake the clock and systemd's replies, and
# tests/packages/timers.bats uses a real systemd.
bats_require_minimum_version 1.5.0

load lib/host

store=/var/lib/shoal/vigil
invocation=0123456789abcdef0123456789abcdef

setup() {
	local name
	needs_faketime
	host_setup
	as root mount -t tmpfs -o mode=755 none /run
	as root mkdir -p /run/systemd/system /etc/units
	for name in systemctl busctl journalctl; do
		install "$BATS_TEST_DIRNAME/lib/systemd_mock" \
		    "/proc/$host_pid/root/usr/local/bin/$name"
	done
	as root vigil setup >/dev/null
	rm etc/cron.d/*
}
teardown() { host_teardown; }

# unit NAME FILTER: changes the properties of a unit.  In the filter, at("10:00") is a time of the
# test's day, and exec(COMMAND) is an ExecStart= line.
unit() {
	local file=etc/units/$1 old='{}'
	[ ! -e "$file" ] || old=$(<"$file")
	jq --arg id "$1" 'def minutes: . * 60e6;
	    def at($time): "2030-01-07T\($time):00Z" | fromdate * 1e6;
	    def exec($line): ($line / " ") as $argv | [$argv[0], $argv, [], 0, 0, 0, 0, 0, 0, 0];
	    def calendar(times): .TimersCalendar = [times | ["OnCalendar", ., 0]];
	    def after($kind; $n): .TimersMonotonic += [["On\($kind)USec", ($n | minutes), 0]];
	    .Id = $id | '"$2" <<<"$old" >"$file"
}

# job NAME EVERY [FILTER]: adds a job with an active timer, which by default fires at 10:02.
job() {
	unit "$1.timer" '.ActiveState = "active" | .AccuracyUSec = 1e6 | '"${3-calendar(\"10:02\")}"
	unit "$1.service" ".ActiveState = \"inactive\" |
	    .ExecStartEx = [exec(\"vigil run $1 ${2:+$2 }--grace 30s -- dump\")]"
}

# at TIME USER COMMAND...: runs the command on 7 January 2030.  Files keep their times.
at() {
	as "$2" env NO_FAKE_STAT=1 LD_PRELOAD="$(faketime -f +0 printenv LD_PRELOAD)" \
	    FAKETIME="@2030-01-07 $1:00" "${@:3}"
}
check_at() { at "$1" root vigil check --no-host 2>&1; }
known() { as root vigil ls --json | jq -r '"\(.user):\(.job)"' | sort | paste -sd ' '; }

# ran TIME JOB...: records a successful run of each job.
ran() {
	local name
	for name in "${@:2}"; do at "$1" root vigil run "$name" -- true; done
}

# checks FROM TO: runs a check each minute from 10:FROM to 10:TO, and prints the late jobs.
checks() {
	local minute
	for minute in $(seq -w "$1" "$2"); do
		check_at "10:$minute" |
		    sed -E "/^    command: /d; s/^([^ ]+) .* is late.*/$minute \\1/"
	done | paste -sd ,
}

@test "a timer that never starts its job is reported once, after the delays that systemd may add" {
	job calendar ''
	job random '' 'calendar("10:02") | .RandomizedDelayUSec = (1 | minutes) |
	    .AccuracyUSec = (1 | minutes)'
	job every 4m 'after("Boot"; 1)'
	job period '' 'after("UnitInactive"; 6)'
	job first '' 'after("UnitActive"; 1) | after("Active"; 7) |
	    .ActiveEnterTimestamp = at("10:00")'
	job boot '' 'after("Boot"; 1)'
	[ "$(checks 00 08)" = '03 calendar,05 every,05 random,07 period,08 first' ]
	[[ $(known) != *boot* ]]
}

@test "the timer says when a job is due, and an explicit period can only make that later" {
	job shorter 1m 'calendar("10:03")'
	job longer 5m 'calendar("*:*")'
	job zones '' 'calendar("10:30", "19:06 Asia/Tokyo")'
	job mixed '' 'calendar("10:30") | after("UnitActive"; 2)'
	job never ''
	unit never.service '.ExecStartEx = [exec("vigil run never  -- dump")]'
	job condition 1m
	unit condition.service '.Conditions = [["ConditionACPower"]]'
	for name in shorter never condition; do
		at 10:00 root vigil run $name 1m --grace 30 -- true
	done
	ran 10:00 longer zones mixed
	[ "$(checks 00 08)" = '02 condition,03 mixed,04 shorter,06 longer,07 zones' ]
}

@test "OnUnitInactiveSec= counts from the end of the service" {
	job dump '' 'after("UnitInactive"; 1)'
	ran 10:00 dump
	unit dump.service '.ActiveState = "activating" | .InactiveExitTimestamp = at("09:59")'
	[ -z "$(checks 00 03)" ]
	unit dump.service '.ActiveState = "inactive" | .InactiveEnterTimestamp = at("10:04")'
	[ "$(checks 04 06)" = '06 dump' ]
}

@test "a reboot restarts the delay and the monotonic triggers" {
	job delay '' 'calendar("10:01") | .RandomizedDelayUSec = (2 | minutes)'
	job boot '' 'after("UnitActive"; 2) | after("Boot"; 4)'
	ran 10:00 delay boot
	[ -z "$(checks 00 02)" ]
	for name in delay boot; do unit $name.timer '.ActiveEnterTimestamp = at("10:03")'; done
	[ "$(checks 03 08)" = '06 delay,08 boot' ]
}

@test "check reads a service's user, environment, prefixes and arguments" {
	for name in ann wrong root file script; do job $name ''; done
	unit ann.service '.User = "61001"'
	unit wrong.service '.User = "nobody-here"'
	unit root.service '.User = "ann" | .ExecStartEx[0][1][0] = "zero" |
	    .ExecStartEx[0][2] = ["privileged"]'
	unit file.service '.Environment = ["A=b c", "NAME=no"] | .ExecStartEx[0][1][2] = "${NAME}" |
	    .EnvironmentFiles = [["/etc/job", false], ["/etc/none", true]]'
	unit script.service '.ExecStartEx[0][0] = "/bin/sh" |
	    .ExecStartEx[0][1] = ["sh", "-c", "vigil run \"quoted\" -- dump\n\nId=x"]'
	echo NAME=named >etc/job
	echo VIGIL_STORE=/var/lib/other >etc/environment
	[ -z "$(check_at 10:00)" ]
	[ "$(known)" = 'ann:ann nobody-here:wrong root:named root:quoted root:root' ]
}

@test "check does not expect a job that may not start, or that reports elsewhere" {
	for name in expected condition timer exec url other unreadable stopped; do
		job $name ''
	done
	unit expected.service '.EnvironmentFiles = [["/etc/missing", false]]'
	unit condition.service '.Conditions = [["ConditionACPower"]]'
	unit timer.timer '.Conditions = [["ConditionPathExists"]]'
	unit exec.service '.ExecCondition = [exec("false")]'
	unit url.service '.Environment = ["VIGIL_STORE=https://vigil.invalid"]'
	unit other.service '.Environment = ["VIGIL_STORE=/var/lib/other"]'
	unit unreadable.service '.EnvironmentFiles = [["/etc", false]]'
	unit stopped.timer '.ActiveState = "inactive"'
	[ -z "$(check_at 10:00)" ]
	[ "$(known)" = root:expected ]
}

@test "a job follows the edits of its timer, and keeps its schedule until vigil forget" {
	for name in moved removed stopped new; do job $name ''; done
	ran 10:00 moved removed stopped
	[ -z "$(checks 00 00)" ]
	unit moved.timer 'calendar("10:04")'
	rm etc/units/removed.timer
	for name in stopped new; do unit $name.timer '.ActiveState = "inactive"'; done
	[ -z "$(checks 01 02)" ]
	run -0 check_at 10:03
	[[ $output == *'new on db1 is late'*"'vigil forget removed'"*"'vigil forget stopped'"* ]]
	for name in stopped new; do at 10:03 root vigil forget $name; done
	[ "$(checks 04 05)" = '05 moved' ]
	[ "$(known)" = 'root:moved root:removed' ]
}

@test "if systemd fails or hangs, the check reports that once and keeps the schedules" {
	job dump 1m 'calendar("10:04")'
	[ -z "$(checks 00 00)" ]
	echo 'echo Failed to connect to bus >&2; exit 1' >etc/units/fault
	at 10:00 root vigil run dump 1m --grace 30s -- true
	[[ $(check_at 10:01) == *'cannot follow its timers: systemctl: Failed to connect to bus' ]]
	[ "$(checks 02 05)" = '05 dump' ]
	run -69 as root vigil crontab
	[[ $output == *'lacks the timers'* ]]
	rm etc/units/fault
	[[ $(check_at 10:06) == *systemd* ]]
	echo '[[ $0 != */busctl ]] || exec sleep 600' >etc/units/fault
	[[ $(as root vigil check --no-host) == *'busctl: no reply within 10 seconds'* ]]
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
	for name in old new; do
		job $name ''
		unit $name.service ".DynamicUser = true | .User = \"$name\""
	done
	[ -z "$(checks 01 01)" ]
	run_dynamic 10:02 new
	[ -z "$(checks 02 02)" ]
	run_dynamic 10:02 old
	echo old:x:62000:62000::/:/bin/false >>etc/passwd
	[ -z "$(checks 03 04)" ]
	[ "$(known)" = '62000:old new:new' ]
}

# in_service UID COMMAND...: runs the command in a service that cannot write the store, and adds the
# records on its stderr to the journal.
in_service() {
	as root env INVOCATION_ID=$invocation unshare -m sh -c 'mount --bind -o ro "$0" "$0" &&
	    JOURNAL_STREAM=$(stat -Lc %d:%i /dev/stderr) "$@"' $store "${@:2}" 2>&1 | cat >stream
	sed -n 's/^<4>//p' stream | jq -Rc --arg uid "$1" --arg id "${printed_by-$invocation}" \
	    '{MESSAGE: ., _UID: $uid, _SYSTEMD_INVOCATION_ID: $id}' >>etc/journal
}

@test "the runs of a service that cannot write the store come from the journal, once" {
	in_service 61001 vigil run dump -- sh -c 'printf no-space >&2; exit 3'
	printed_by=ffff in_service 0 vigil run echoed -- false
	in_service 0 vigil run -s $store/other elsewhere -- false
	grep 'the run is not recorded' stream
	[ "$(mail_of root)" = $'dump on db1 failed: exit 3 at TIME\n    no-space' ]
	as root rm $store/journal.cursor
	[ -z "$(mail_of root)" ]
	[ "$(known)" = ann:dump ]
	[ "$(as root vigil log --json | wc -l)" = 1 ]
}

@test "a run in the journal counts as killed when its service ends without its record" {
	unit $invocation '.ActiveState = "activating"'
	in_service 0 vigil run dump -- true
	sed -i '$d' etc/journal
	[ -z "$(mail_of root)$(mail_of root)" ]
	[ "$(jobs_of root)" = root:dump:running ]
	rm etc/units/$invocation
	[[ $(mail_of root) == 'dump on db1 failed: killed'* ]]
}

@test "a timeout or an OOM kill fails a run, and SuccessExitStatus= counts as --ok" {
	unit $invocation '.Result = "success" | .SuccessExitStatus = [[24], []]'
	in_service 0 vigil run accepted -- sh -c 'exit 24'
	unit $invocation '.Result = "timeout"'
	in_service 0 vigil run slow -- true
	in_service 0 env SERVICE_RESULT=timeout vigil run cleanup -- true
	as root env INVOCATION_ID=$invocation vigil run terminal -- true
	unit $invocation '.Result = "oom-kill"'
	in_service 0 vigil run large -- true
	diff <(mail_of root) - <<-END
		large on db1 failed: it ran out of memory at TIME
		slow on db1 failed: systemd stopped it after a timeout at TIME
	END
}

@test "a job whose record does not arrive cannot record, whatever its conditions" {
	for name in good strict hidden setup early; do job $name '' 'calendar("*:0/30")'; done
	unit strict.service '.Conditions = [["ConditionACPower"]]'
	unit hidden.service '.TemporaryFileSystem = [["/var", ""]]'
	[ -z "$(checks 00 00)" ]
	for name in good strict hidden setup; do
		unit $name.service '.ExecStartEx[0][3, 4, 5] = at("10:01")'
	done
	# This job ran before the clock was set back.
	unit early.service '.ExecStartEx[0][3, 5] = at("10:01") | .ExecStartEx[0][4] = at("09:00")'
	unit setup.service '.ExecStartEx[0][9] = 217'
	ran 10:01 good
	diff <(check_at 10:02 | sed -n 's/ at 2030.*//p') - <<-END
		hidden on db1 failed: cannot record; add BindPaths=$store to [Service]
		strict on db1 failed: cannot record; add ReadWritePaths=$store to [Service]
	END
	for name in good strict; do at 10:02 root vigil forget $name; done
	[ -z "$(checks 03 04)" ]
}

@test "STATE_DIRECTORY does not divert runs from the host's store" {
	local state=STATE_DIRECTORY=/var/lib/app
	as root install -d -m 777 /var/lib/app
	as root env $state vigil run a -- true
	as ann env $state vigil run b -- true
	as root env $state SHOAL_ENV=/dev/null vigil run apart -- true
	as root env $state vigil check --no-host
	[ "$(known)" = 'ann:b root:a' ]
	[ "$(as root ls /var/lib/app)" = runs ]
}

@test "after a change of the service's user, only the new user's job is expected" {
	job dump ''
	ran 10:00 dump
	[ -z "$(check_at 10:00)" ]
	unit dump.service '.User = "ann"'
	[ -z "$(checks 01 02)" ]
	at 10:03 root vigil check --no-host --json | tee alerts
	[ "$(jq -r '.user + " " + .kind' alerts)" = 'ann late' ]
	[ "$(known)" = 'ann:dump root:dump' ]
}

@test "a removed timer is reported although another user has a job with the same name" {
	job dump ''
	ran 10:00 dump
	[ -z "$(check_at 10:00)" ]
	job other '' 'calendar("hourly")'
	unit other.service '.User = "ann" | .ExecStartEx[0][1][2] = "dump"'
	rm etc/units/dump.timer
	[ -z "$(checks 01 02)" ]
	[[ $(check_at 10:03) == *"'vigil forget root:dump'"* ]]
}

@test "vigil crontab lists the active timers that are not monitored" {
	for name in watched stopped; do job $name ''; done
	job calendar '' 'calendar("Mon *-*-* 06:00:00", "daily")'
	job period '' 'after("UnitActive"; 90)'
	for name in stopped calendar period; do
		unit $name.service '.ExecStartEx = [exec("dump -v")]'
	done
	unit stopped.timer '.ActiveState = "inactive"'
	as root vigil crontab --json | jq -r '[.where, .when, .command] | join("|")' >list
	diff list - <<-END
		calendar.timer|Mon *-*-* 06:00:00; daily|dump -v
		period.timer|1h30m|dump -v
	END
}
