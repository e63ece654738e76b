# vigil check learns jobs from the crontabs, and reports those that never start.

load lib/host

setup() {
	needs_faketime
	host_setup
	as root mount -t tmpfs -o mode=755 none /var/spool
	as root mkdir -p /var/spool/cron/crontabs
	as root vigil setup >/dev/null
	rm etc/cron.d/*
}
teardown() { host_teardown; }

# table FILE LINE...: writes a crontab with these lines on the host.
table() { printf '%s\n' "${@:2}" | as root sh -c 'umask 022; cat >"$0"' "$1"; }
spool=/var/spool/cron/crontabs

# at TIME USER COMMAND...: runs the command on 7 January 2030.  Files keep their times.
at() {
	as "$2" env NO_FAKE_STAT=1 LD_PRELOAD="$(faketime -f +0 printenv LD_PRELOAD)" \
	    FAKETIME="@2030-01-07 $1:00" "${@:3}"
}
check_at() { at "$1" "${2-root}" vigil check --no-host "${@:3}" 2>&1; }
known() {
	as "${1-root}" vigil ls --json "${@:2}" | jq -r '"\(.user):\(.job)"' | sort | paste -sd ' '
}
events() { as root grep -rao JobScheduled /var/lib/shoal/vigil/events | wc -l; }

# checks FROM TO [USER]: runs a check each minute from 10:FROM to 10:TO, and prints the jobs that
# are reported as late.
checks() {
	local minute
	for minute in $(seq -w "$1" "$2"); do
		check_at "10:$minute" "${3-root}" |
		    sed -E "/^    command: /d; s/^([^ ]+) .* is late.*/$minute \\1/"
	done | paste -sd ,
}

@test "a job that never starts is reported once, after its scheduled time and grace period" {
	table /etc/cron.d/jobs \
	    '2 10 * * * root vigil run option 24h --grace 90s --timeot 5m -- true' \
	    '2 10 * * * root /nowhere/vigil run --grace=30s path 24h -- true' \
	    '2 10 * * * root vigil run good 24h --grace 30s -- true'
	table $spool/ann '*/2 * * * * vigil run "bad name" 2m --grace 150 -- date +%F'
	[ -z "$(checks 00 01)" ]
	[ "$(jobs_of root)" = 'ann:bad-name:new root:good:new root:option:new root:path:new' ]
	at 10:02 root vigil run good 24h -- true
	[ "$(checks 02 06)" = '03 path,04 option,05 bad-name' ]
	[ "$(events)" = 4 ]
	at 10:06 root vigil run path 24h -- true
	[[ $(check_at 10:07) == 'path on db1 recovered'* ]]
}

@test "a job after cd or a sourced file gets the schedule of its line" {
	table /etc/cron.d/jobs '*/2 * * * * root cd /tmp && vigil run cd -- true' \
	    '*/2 * * * * root . /etc/profile && vigil run sourced -- true'
	at 10:00 root vigil run sourced -- true
	[[ $(checks 00 07) =~ ^0.\ cd,0.\ sourced$ ]]
}

@test "a line that --wrap has written follows a later change of its time fields" {
	table /etc/cron.d/jobs '0 10 * * 1 root backup.sh'
	as root vigil crontab --wrap --system /etc/cron.d/jobs >wrapped
	at 10:00 root vigil run backup -- true
	table /etc/cron.d/jobs "$(sed -n 's,^0 10 \* \* 1,*/2 * * * *,p' wrapped)"
	[[ $(checks 00 06) == 0?' backup' ]]
}

@test "check expects runs only from unconditional cron lines that record into its own store" {
	table /etc/crontab '@daily root cd /; nice -n 5 vigil run a -- x' \
	    '@daily www sh -c "vigil run b -- x"' \
	    '@daily root test -e /x && vigil run and -- x' \
	    '@daily root flock -n /x vigil run lock -- x' \
	    '@reboot root vigil run boot -- x' \
	    '0 0 31 2 * root vigil run off 24h -- x' \
	    '@daily root x # vigil run comment' \
	    '@daily root vigil run -s /var/lib/other option -- x' \
	    '@daily root STATE_DIRECTORY=/var/lib/other/ vigil run state -- x' \
	    '@daily root . /etc/profile; vigil run profile -- x' \
	    'VIGIL_STORE=/var/lib/other' \
	    '@daily root vigil run variable -- x' \
	    '@daily root VIGIL_HOST=x vigil -s /var/lib/shoal/./vigil run c -- x'
	table /etc/cron.d/a.dpkg-old '@daily root vigil run backup -- x'
	table /etc/cron.d/writable '@daily root vigil run writable -- x'
	chmod g+w etc/cron.d/writable
	table $spool/gone '@daily vigil run orphan -- x'
	table $spool/bob '@daily vigil run setting -- x'
	as bob sh -c 'mkdir -p ~/.config/shoal; echo VIGIL_STORE=/home/bob/s >~/.config/shoal/env'
	[ -z "$(mail_of root)" ]
	[ "$(known)" = 'root:a root:c root:state www:b' ]
	[ -z "$(mail_of root -s /var/lib/other)" ]
	[ "$(known root -s /var/lib/other)" = 'root:option root:variable' ]
	[ -z "$(mail_of root -s /var/lib/scratch)" ]
	[ -z "$(known root -s /var/lib/scratch)" ]
}

@test "a job that has never run is updated and removed together with its crontab line" {
	table /etc/cron.d/jobs '1 10 * * * root vigil run moved --grace 30 -- x' \
	    '1 10 * * * root vigil run removed --grace 30 -- x' \
	    '1 10 * * * root vigil run graced --grace 30 -- x' \
	    '1 10 * * * root vigil run ran 24h -- x'
	at 10:00 root vigil run ran 24h -- true
	[ -z "$(checks 00 00)" ]
	table /etc/cron.d/jobs '3 10 * * * root vigil run moved --grace 30 -- x' \
	    '30 10 * * * root vigil run moved --grace 30 -- x' \
	    '1 10 * * * root vigil run graced --grace 90 -- x'
	[ -z "$(checks 00 00)" ]
	[ "$(checks 01 04)" = '03 graced,04 moved' ]
	[ "$(known)" = 'root:graced root:moved root:ran' ]
}

@test "a job whose crontab line moves to a later time is due at the new time" {
	at 10:00 root vigil run moved '*/2 * * * *' -- true
	at 10:00 root vigil run stays 2m --grace 30 -- true
	table /etc/cron.d/jobs "5 * * * * root vigil run moved '5 * * * *' --grace 30 -- x" \
	    '*/2 * * * * root vigil run stays 2m --grace 30 -- x'
	touch -d '2030-01-07 10:00:30 UTC' etc/cron.d/jobs
	[ "$(checks 01 06)" = '03 stays,06 moved' ]
	[ "$(events)" = 2 ]
}

@test "the alert for a job whose line was renamed says how to forget the job" {
	at 10:00 root vigil run old 1m --grace 30 -- true
	table /etc/cron.d/jobs '* * * * * root vigil run old 1m --grace 30 -- x'
	[ -z "$(check_at 10:01)" ]
	table /etc/cron.d/jobs '* * * * * root vigil run new 1m --grace 30 -- x'
	[[ $(check_at 10:02) == 'old on db1 is late: '*"line was removed"*"'vigil forget old'" ]]
}

@test "a job's only line gives its schedule, unless EVERY is '' or known only to the run" {
	at 10:00 root vigil run erased -- true
	for job in never unknown twice; do at 10:00 root vigil run $job 1m --grace 30 -- true; done
	table /etc/cron.d/jobs '* * * * * root vigil run erased 2m --grace 30 -- x' \
	    "* * * * * root vigil run never '' -- x" \
	    '*/2 * * * * root vigil run plain --grace 30 -- x' \
	    '@daily root vigil run unknown $(cat period) -- x' \
	    '* * * * * root vigil run twice -- x' '@daily root vigil run twice -- x'
	[ -z "$(checks 01 01)" ]
	at 10:02 root vigil run plain -- true
	[ "$(checks 02 06)" = '02 unknown,03 erased,05 plain' ]
}

@test "a line has the zone of the host, and the delay and zone that cronie may give it" {
	cp /usr/share/zoneinfo/Asia/Tokyo etc/localtime
	table /etc/cron.d/jobs TZ=UTC '2 19 * * * root vigil run host --grace 30 -- x' \
	    RANDOM_DELAY=2 '2 19 * * * root vigil run random --grace 30 -- x' \
	    CRON_TZ=UTC '2 19 * * * root vigil run zoned --grace 30 -- x'
	for job in host random zoned; do at 10:00 root vigil run $job -- true; done
	[ "$(checks 00 06)" = '03 host,05 random' ]
}

@test "a job with several lines is postponed if an edit has moved all of them" {
	at 10:00 root vigil run a 1m --grace 30 -- true
	table /etc/cron.d/jobs '4 * * * * root vigil run a 1m -- x' \
	    '30 * * * * root vigil run a 1m -- x'
	touch -d '2030-01-07 10:00:30 UTC' etc/cron.d/jobs
	[ "$(checks 01 05)" = '05 a' ]
}

@test "check reads the spools of all crons, and files with a dot in their names" {
	table /etc/cron.d/shop.cron '@daily root vigil run a -- x'
	table /var/spool/cron/ann '@daily vigil run b -- x'
	as root mkdir /var/spool/cron/tabs
	table /var/spool/cron/tabs/bob '@daily vigil run c -- x'
	[ -z "$(mail_of root)" ]
	[ "$(known)" = 'ann:b bob:c root:a' ]
}

@test "a user's check reads the crontab again only after the cron spool directory changes" {
	table /usr/local/bin/crontab '#!/bin/sh' 'echo >>~/asked; cat ~/table'
	as root chmod +x /usr/local/bin/crontab
	table /home/ann/table '1 10 * * * vigil run -s ~/store a --grace 30 -- x'
	for minute in 00 01; do [ -z "$(check_at 10:$minute ann -s /home/ann/store)" ]; done
	[[ $(check_at 10:02 ann -s /home/ann/store) == 'a '*' is late'* ]]
	[ "$(as ann cat /home/ann/asked | wc -l)" = 1 ]
	table /home/ann/table 'VIGIL_STORE=store' '@daily vigil run b -- x'
	as root touch $spool/ann
	[ -z "$(check_at 10:03 ann -s /home/ann/store)" ]
	[ "$(known ann -s /home/ann/store)" = ann:b ]
}

@test "if a user runs their own check, that check expects their jobs and root's check does not" {
	table /etc/cron.d/jobs '@daily ann vigil run a -- x' '@daily bob vigil run b -- x' \
	    'VIGIL_STORE=/var/lib/shoal/vigil' '@daily ann vigil run c -- x'
	[ -z "$(mail_of root)" ]
	[ "$(known)" = 'ann:a ann:c bob:b' ]
	[ -z "$(mail_of ann)$(mail_of root)$(mail_of root)" ]
	[ "$(known)" = bob:b ]
	[ "$(known ann)" = 'ann:a ann:c' ]
}

@test "a user's crontab cannot stop or flood root's check" {
	table /etc/cron.d/jobs '@daily root vigil run mine -- x'
	seq -f '0 0 29 2 */7 vigil run j%.0f -- x' 5000 | as root tee $spool/ann >/dev/null
	yes '@daily vigil run large -- x' | head -n 20000 | as root tee $spool/bob >/dev/null
	printf '@daily vigil run \0 -- "\n* * * * vigil run\n\xff=vigil\n@daily $(((((vigil run' |
	    as root tee $spool/www >/dev/null
	as root mkfifo $spool/daemon /etc/cron.d/pipe
	as ann sh -c 'mkdir -p ~/.config/shoal; mkfifo ~/.config/shoal/env'
	[ -z "$(mail_of root)" ]
	[ "$(known | tr ' ' '\n' | grep -c ^ann:)" = 200 ]
	[[ $(known) == *root:mine* && $(known) != *bob:* ]]
}

# unseen USER [ARGUMENT]...: prints the jobs that vigil crontab warns about.
unseen() {
	as "$1" vigil crontab "${@:2}" 2>&1 >/dev/null |
	    sed -n "s/.*job '\([^']*\)' will not be monitored.*/\1/p" | paste -sd ' '
}

@test "vigil crontab warns about each wrapped line that no check will see" {
	as root rm -r /var/lib/shoal
	table /etc/cron.d/jobs '@daily root vigil run a -- x' '@daily www vigil run b -- x' \
	    '@daily ann vigil ping c' '@daily root vigil run -s /srv/store d -- x'
	table /home/new '@daily www /srv/e'
	[ "$(unseen root)" = 'a b c d' ]
	as root vigil crontab --wrap --system /home/new 2>&1 | grep -q "run 'vigil setup'"
	table $spool/root '* * * * * vigil check'
	[ "$(unseen root)" = 'b c d' ]
	[ "$(unseen root --wrap --system /home/new)" = e ]
	table $spool/ann '* * * * * vigil check'
	[ "$(unseen root)" = 'b d' ]
	table $spool/root 'VIGIL_STORE=/srv/store' '* * * * * vigil check'
	[ "$(unseen root)" = 'a b' ]
	as root vigil setup
	[ -z "$(unseen root)$(unseen root --wrap --system /home/new)" ]
	[ -z "$(echo '@daily x' | unseen bob --wrap -)" ]
	chmod g+w etc/cron.d/jobs
	as root vigil crontab 2>&1 | grep -q 'jobs: cron ignores this file: its group'
}

@test "a job whose line gets a shorter period is due at the line's next start" {
	at 10:00 root vigil run a 7d -- true
	table /etc/cron.d/jobs '*/2 * * * * root vigil run a 2m --grace 30 --timout 1m -- x'
	touch -d '2030-01-07 10:00:30 UTC' etc/cron.d/jobs
	[ "$(checks 01 04)" = '03 a' ]
}

@test "an alert shows the current file, number and program of the job's line" {
	local line="@reboot vigil run dump -- /bin/sh -c 'cd /; false system/hush@orcl'"
	table $spool/ann '' "$line"
	run -1 at 10:00 ann sh -c "${line#* }"
	check_at 10:00 | grep -Fx "    command: false ($spool/ann:2)"

	line='2 10 * * * root vigil run late 24h --grace 30s -- /opt/late.sh hush'
	table /etc/cron.d/jobs "$line"
	check_at 10:01
	table /etc/cron.d/jobs '' '' "$line"
	check_at 10:02
	before=$(events)
	check_at 10:03 | grep -Fx '    command: late.sh (/etc/cron.d/jobs:3)'
	[ "$(events)" = "$before" ]
	run -1 as root grep -r hush /var/lib/shoal/vigil
}

@test "a reminder shows a job's line again after that line was restored" {
	local line='*/2 * * * * root vigil run late 2m --grace 30s -- true'
	table /etc/cron.d/jobs "$line"
	at 10:02 root vigil run late 2m --grace 30s -- true
	check_at 10:02
	table /etc/cron.d/jobs "#$line"
	run -0 check_at 10:06
	[[ $output == *'line was removed'* && $output != *command:* ]]
	table /etc/cron.d/jobs "$line"
	check_at 10:08 root --remind 1m | grep -Fx '    command: true (/etc/cron.d/jobs:1)'
}
