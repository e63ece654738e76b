# The jobs of all users of a host: how they reach root's check, or the user's own.

load lib/server
load lib/host

setup() {
	server_setup
	host_setup
}
teardown() {
	host_teardown
	server_teardown
}

# join: starts a server and joins the host to it.
join() {
	vigil keygen hosts.key
	serve --key-file hosts.key --notify true
	as root vigil join "$at" <hosts.key
}

# report: runs the line that join has written for cron.
report() { as root sh -c "$(sed -n 's/^\* \* \* \* \*  root  //p' etc/cron.d/vigil) --no-host"; }

@test "after join the server gets the jobs of all users, and each user sees only their own" {
	join
	run -0 as ann vigil ls
	as root vigil run backup 24h -- echo 'of root'
	run -3 as ann vigil run certs 1h -- sh -c 'echo secret; exit 3'
	as www vigil run backup -- echo other
	[ "$(jobs_of ann)" = ann:certs:FAILED ]
	run -0 report
	[ -z "$output" ]
	[ "$(json '[.list[] | "\(.user):\(.job):\(.state)"] | sort | join(" ")')" = \
	    'ann:certs:FAILED root:backup:ok www:backup:ok' ]
	[ "$(jobs_of ann)" = ann:certs:FAILED ]
	[ "$(jobs_of bob)" = '' ]
	[ "$(as ann vigil show certs | tail -n 1)" = secret ]
	[ "$(as ann vigil log | wc -l)" -eq 1 ]
	[ "$(as www vigil show backup | tail -n 1)" = other ]
	run -1 as www vigil show certs
	as ann vigil mute certs 1h
	as root vigil ls | grep -q 'certs .*muted'
	run ! as www cat /var/lib/shoal/vigil/users/61001
	run ! as www ls /var/lib/shoal/vigil/runs/61001
	run ! as www ls /var/lib/shoal/vigil/events
}

@test "the server refuses other local users, unless they have a token" {
	join
	as root vigil run backup 24h -- echo 'of root'
	report
	run -77 as ann vigil mute -s "$at" --all 7d
	[[ $output == *'need an access token'*'adding runs (403)' ]]
	run -77 as ann vigil show -s "$at" backup
	run -77 as ann vigil forget -s "$at" --host db1
	run -22 as ann curl -fs "$at/ping/any/backup"
	as ann curl -fs -o /dev/null -o /dev/null "$at/metrics" "$at/readyz"
	as root vigil mute -s "$at" --all 1h

	stop "$server"
	token=$(raftctl token add ann read --file tokens)
	serve --key-file hosts.key --token-file tokens
	as ann env SHOAL_TOKEN="$token" vigil show -s "$at" backup | grep 'of root'
	raftctl token rm ann --file tokens
	run -77 as ann env SHOAL_TOKEN="$token" vigil show -s "$at" backup
}

# mails: runs the checks of root and ann, as cron does, and prints each line with its recipient.
mails() {
	mail_of root | sed 's/^/root: /'
	mail_of ann | sed 's/^/ann: /'
}

@test "a user who runs their own vigil check gets the alerts for their jobs, and root does not" {
	needs_clock
	as root vigil setup --no-cron
	[ "$(mails)" = '' ]
	run -3 as ann vigil run backup 1h -- sh -c 'echo no disk; exit 3'
	[ "$(jobs_of ann)" = ann:backup:FAILED ]
	[ "$(jobs_of root)" = '' ]
	[ "$(mails)" = $'ann: backup on db1 failed: exit 3 at TIME\nann:     no disk' ]
	as ann vigil start backup 1h
	[ "$(mails)" = '' ]
	as ann vigil end backup
	[ "$(mails)" = 'ann: backup on db1 recovered at TIME' ]
	# Another XDG_STATE_HOME, as in a terminal, does not start a second store.
	as ann env XDG_STATE_HOME=/home/ann/other vigil check --no-host
	[ "$(as ann env XDG_STATE_HOME=/home/ann/other vigil log | wc -l)" = 2 ]
	# After a time without any check, as after a reboot, root's check may come first.
	[[ $(ahead=+7h mails) == 'ann: backup on db1 is late: '* ]]
	[ "$(ahead=+421m mails)" = '' ]
}

@test "a user's first check takes the jobs over from root with their state" {
	needs_clock
	as root vigil setup --no-cron
	as ann vigil run hourly 1h -- echo 'was here'
	run -1 as ann vigil run broken -- false
	run -1 as ann vigil run muted -- false
	as ann vigil mute muted 24h
	[ "$(mail_of root)" = 'broken on db1 failed: exit 1 at TIME' ]
	[ "$(mail_of ann)" = '' ]
	[ "$(jobs_of ann)" = 'ann:broken:FAILED ann:hourly:ok ann:muted:FAILED' ]
	[ "$(as ann vigil show hourly | tail -n 1)" = 'was here' ]
	[ "$(mails)" = "root: broken on db1 is now reported to ann, who runs 'vigil check'" ]
	[ "$(jobs_of root)" = '' ]
	as ann vigil run broken -- true
	[ "$(mails)" = 'ann: broken on db1 recovered at TIME' ]
	[[ $(ahead=+7h mails) == 'ann: hourly on db1 is late: '* ]]
}

@test "the user's check resolves a problem that root has reported, and does not repeat it" {
	install "$(command -v shoal)" "$(command -v sagarun)" "$(command -v evlog)" \
	    "/proc/$host_pid/root/usr/local/bin"
	as root vigil setup --no-cron
	as ann touch /home/ann/sagas
	doctor() { as ann env SAGARUN_STORE=/home/ann/sagas vigil run doctor -- shoal doctor; }
	run -1 doctor
	[[ $(mail_of root) == 'db1: sagarun: '*'Not a directory'* ]]
	[ "$(mail_of ann)" = '' ]
	run -1 doctor
	[ "$(mail_of ann)" = '' ]
	as ann rm /home/ann/sagas
	doctor
	[[ $(mail_of ann) == 'db1: resolved at TIME: sagarun: '* ]]
}

@test "root's check takes over the jobs of a user who stops running vigil check" {
	needs_clock
	as root vigil setup --no-cron
	for job in stops goes-on removed; do as ann vigil run $job 1h -- true; done
	[ "$(mail_of ann)" = '' ]
	run -1 as ann vigil run fails -- false
	[ "$(ahead=+5m mail_of root)" = '' ]
	[ "$(ahead=+15m mail_of root)" = '' ]
	[ "$(ahead=+16m mail_of root)" = 'fails on db1 failed: exit 1 at TIME' ]
	as ann vigil forget removed
	[ "$(ahead=+1h mail_of root)" = '' ]
	ahead=+5h as ann vigil run goes-on 1h -- true
	ahead=+5h run mail_of root
	[[ ${#lines[@]} = 1 && $output == 'stops on db1 is late: '* ]]
	[ "$(ahead=+301m mail_of ann)" = '' ]
	[ "$(ahead=+301m jobs_of ann)" = 'ann:fails:FAILED ann:goes-on:ok ann:stops:LATE' ]
	[ "$(ahead=+302m mails | grep -vc ' is now reported to ann')" = 0 ]
	ahead=+303m as ann vigil run stops 1h -- true
	[ "$(ahead=+303m mails)" = 'ann: stops on db1 recovered at TIME' ]
}

@test "a full disk causes no false alert for a user who runs their own check" {
	local minute
	needs_clock
	as root vigil setup --no-cron
	as ann vigil run photos 20m -- true
	[ "$(mails)" = '' ]
	in_host sh -c 'mount -o remount,size=16m /var/lib
	    cat /dev/zero >/var/lib/filler' || :
	for minute in 4 8 12 16 20 24 28; do
		[ "$minute" != 20 ] || ahead=+20m as ann vigil run photos 20m -- true
		ahead=+${minute}m mails
	done >during
	as root rm /var/lib/filler
	ahead=+29m mails >after
	cat during after
	run -1 grep photos during after
	grep -q "^ann: .*runs are not recorded" during
	[ ! -e "/proc/$host_pid/root/var/lib/shoal/vigil/runs/61001/.claim-expired" ]
}

@test "a user's check keeps its jobs while the disk of root's store has no free block" {
	local minute
	needs_clock
	as root vigil setup --no-cron
	as ann vigil run photos 24h -- true
	[ "$(mails)" = '' ]
	in_host mount -o remount,size=16m /var/lib
	for minute in 4 8 12 16 20 24 28; do
		# Root's check can free some space, so fill the disk each time.
		run ! in_host sh -c 'cat /dev/zero >>/var/lib/filler'
		ahead=+${minute}m mail_of ann
		ahead=+${minute}m mail_of root
	done
	as root rm /var/lib/filler
	ahead=+29m mail_of root
	[ "$(ahead=+29m jobs_of root)" = '' ]
	[ "$(ahead=+29m jobs_of ann)" = ann:photos:ok ]
}

@test "an alert is not repeated when a job moves from root's check to a user's check and back" {
	needs_clock
	as root vigil setup --no-cron
	run -1 as ann vigil run broken -- false
	[ "$(mail_of root)" = 'broken on db1 failed: exit 1 at TIME' ]
	[ "$(mail_of ann)" = '' ]
	for minute in 1 15 16 17; do ahead=+${minute}m mail_of root; done >mail
	[ "$(<mail)" = "broken on db1 is now reported to ann, who runs 'vigil check'" ]
	[ "$(ahead=+17m jobs_of root)" = ann:broken:FAILED ]
}

@test "root's check still reports a user's jobs 15 minutes after the user's irregular checks" {
	needs_clock
	as root vigil setup --no-cron
	as ann vigil run backup -- true
	for hour in 0 5 12; do ahead=+${hour}h as ann vigil check --no-host </dev/null; done
	ahead=+12h run -1 as ann vigil run backup -- false
	for minute in 735 736; do ahead=+${minute}m mail_of root; done >mail
	[ "$(<mail)" = 'backup on db1 failed: exit 1 at TIME' ]
}

@test "a user's checks keep the jobs on an uneven schedule, and despite a check in between" {
	needs_clock
	as root vigil setup --no-cron
	as ann vigil run backup -- true
	for hour in 0 8 24 32 35; do ahead=+${hour}h as ann vigil check --no-host; done
	ahead=+35h run -1 as ann vigil run backup -- false
	for hour in 46 47; do [ -z "$(ahead=+${hour}h mail_of root)" ]; done
	[ "$(ahead=+48h mail_of ann)" = 'backup on db1 failed: exit 1 at TIME' ]
}

@test "a user's output is recorded from a file that only root can open, as under cron" {
	as root vigil setup --no-cron
	run -3 as root sh -c 'umask 77; exec 1<>/var/lib/output 2>&1
		exec setpriv --reuid 61001 --regid 61001 --clear-groups \
		    vigil run backup -- sh -c "echo no space; exit 3"'
	[ "$(mail_of root | tail -n 1)" = '    no space' ]
}

@test "root's check does not report the jobs of a user who runs vigil check hourly" {
	needs_clock
	as root vigil setup --no-cron
	mail_of ann
	ahead=+1h mail_of ann
	ahead=+2h mail_of ann
	ahead=+121m run -1 as ann vigil run backup -- false
	for time in +150m +170m +179m; do [ "$(ahead=$time mail_of root)" = '' ]; done
	[ "$(ahead=+3h mails)" = 'ann: backup on db1 failed: exit 1 at TIME' ]
}

@test "root's check reports a user's jobs even if that user has runs that no check has read" {
	run -1 as ann vigil run backup 24h -- false
	as root vigil setup --no-cron
	as ann vigil run backup 24h -- true
	run -1 as ann vigil run certs -- false
	[ "$(mail_of root)" = 'certs on db1 failed: exit 1 at TIME' ]
	[ "$(mail_of ann)" = '' ]
	[ "$(jobs_of ann)" = 'ann:backup:ok ann:certs:FAILED' ]
	[ "$(as ann vigil log backup | wc -l)" = 2 ]
}

@test "root reports the jobs of a user without a home, even if that user runs a check" {
	as root vigil setup --no-cron
	run -1 as www vigil run web -- false
	[ "$(mail_of www)" = '' ]
	[ "$(mail_of root)" = 'web on db1 failed: exit 1 at TIME' ]
	as www vigil forget web
	[ "$(mail_of root)" = '' ]
	[ "$(jobs_of www)" = '' ]
}

@test "a user's own check still alerts if root's store cannot create the user's directory" {
	mail_of ann
	as root vigil setup --no-cron
	as root mount -o remount,ro /var/lib
	run -1 as ann vigil run backup -- false
	[ "$(mail_of ann)" = 'backup on db1 failed: exit 1 at TIME' ]
}

@test "the server is notified when a user takes jobs over from it, and later gets them back" {
	needs_clock
	join
	as ann vigil run backup 24h -- true
	report
	[ "$(mail_of ann)" = '' ]
	report
	[ "$(json '.list | length')" = 0 ]
	json . | grep -q 'jobs of ann'
	ahead=+15m report
	ahead=+16m report
	[ "$(json '.list[] | "\(.user):\(.job):\(.state)"')" = ann:backup:ok ]
}

@test "checks that start at the same moment report each failure once" {
	local n pids
	as root vigil setup --no-cron
	for n in {1..10}; do
		as root rm -rf /home/ann/.local /var/lib/shoal/vigil/runs/61001
		run -1 as ann vigil run "job$n" -- false
		mail_of root >"root$n" &
		pids=($!)
		mail_of root >"second$n" &
		pids+=($!)
		mail_of ann >"ann$n"
		wait "${pids[@]}"
	done
	[ "$(cat root?* second?* ann?* | grep -v ' is now reported to ' | sort -V)" = \
	    "$(printf 'job%s on db1 failed: exit 1 at TIME\n' {1..10})" ]
}

@test "a user gets the warning about missing checks only after root's checks have stopped" {
	needs_clock
	as root vigil setup --no-cron
	as ann vigil run weekly 7d -- true
	for hour in 0 1 2 3; do ahead=+${hour}h mail_of root; done
	[[ $(ahead=+3h as ann vigil 2>&1) != *'no check since'* ]]
	[[ $(ahead=+5h as ann vigil 2>&1) == *'no check since'* ]]
}

@test "a server learns the crontab line of a job that has not started before the join" {
	as root sh -c 'umask 022; echo "0 3 * * * ann vigil run new 1d -- dump" >/etc/cron.d/jobs'
	join
	report
	evlog read --all -s store/server/events | grep -F 'dump (/etc/cron.d/jobs:1)'
}

@test "a user's run -s URL is sent to the server only if no local check monitors that user" {
	local token=SHOAL_TOKEN=secret
	printf 'write %s users\n' "$(printf secret | b2sum -l 256 | cut -c -64)" >tokens
	serve --token-file tokens
	as root vigil setup --no-cron
	as www "$token" vigil -s "$at" run direct 1d -- true
	as ann vigil check --no-host
	as ann "$token" vigil -s "$at" run own 1d -- true
	as root vigil check --no-host
	as www "$token" vigil -s "$at" run shared 1d -- true
	[ "$(curl -fsS --oauth2-bearer secret "$at/v1/jobs" | jq -r '.list[].job')" = direct ]
}
