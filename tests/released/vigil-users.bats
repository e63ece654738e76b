# Hosts with several users, upgraded from the programs of a release.

load ../lib/released
load ../vigil/lib/server
load ../vigil/lib/host

setup() {
	needs_released
	server_setup
	host_setup
	new=$(dirname "$(command -v vigil)")
	host_install "$released/b2da2d5/bin"
}
teardown() {
	host_teardown
	server_teardown
}

old_join() {
	vigil keygen hosts.key
	serve --key-file hosts.key
	as root vigil join "$at" <hosts.key
}

# report: runs the line that join has written for cron.
report() { as root sh -c "$(sed -n 's/^\* \* \* \* \*  root  //p' etc/cron.d/vigil) --no-host"; }

@test "a user who runs their own vigil check keeps job history and alerts after an upgrade" {
	needs_clock
	as ann vigil run stops 1h -- echo 'before the upgrade'
	as ann vigil run goes-on 1h -- true
	run -1 as ann vigil run broken -- false
	as ann vigil start open
	[ "$(mail_of ann)" = 'broken on db1 failed: exit 1 at TIME' ]
	run -1 as ann vigil run unread -- false
	mail_of root

	host_install "$new"
	as root vigil setup --no-cron # as the package does
	[ "$(as ann vigil show stops | tail -n 1)" = 'before the upgrade' ]
	as ann vigil end open
	as ann vigil run broken -- true
	run -1 as ann vigil run after -- false
	for time in +0m +30m +50m; do [ "$(ahead=$time mail_of root)" = '' ]; done
	[ "$(ahead=+55m mail_of ann)" = 'after on db1 failed: exit 1 at TIME
broken on db1 is well again since TIME
unread on db1 failed: exit 1 at TIME' ]
	[ "$(as ann vigil log | wc -l)" = 7 ]
	[ "$(ahead=+60m mail_of ann)" = '' ]
	ahead=+4h as ann vigil run goes-on 1h -- true
	[ "$(ahead=+4h mail_of root)" = '' ]
	ahead=+4h run mail_of ann
	[[ ${#lines[@]} = 1 && $output == 'stops on db1 is late: '* ]]
	[ "$(jobs_of root)" = '' ]
}

@test "after an upgrade, root's vigil check reports jobs of a user who no longer runs checks" {
	as ann vigil run backup -- true
	mail_of ann
	as ann touch -d '2 days ago' /home/ann/.local/state/shoal/vigil/table
	host_install "$new"
	as root vigil setup --no-cron
	run -1 as ann vigil run backup -- false
	[ "$(mail_of root)" = 'backup on db1 failed: exit 1 at TIME' ]
}

@test "after an upgrade, a host reports the jobs of non-root users to its vigil server" {
	old_join
	[ "$(stat -c %a etc/shoal)" = 700 ]
	host_install "$new"
	[ "$(as ann deadline 5 -- echo ran 2>&1)" = ran ]
	as ann dlock job true
	run -1 as www vigil run web 1h -- false
	[ "$output" = '' ]
	report
	[ "$(json '.list[] | "\(.user):\(.job):\(.state)"')" = www:web:FAILED ]
	[ "$(stat -c %a etc/shoal etc/shoal/vigil.key | paste -sd ' ')" = '755 600' ]
}

@test "after an upgrade, users' jobs reach the server even if the store's parent had mode 700" {
	mkdir -m 755 etc/shoal
	echo VIGIL_STORE=/var/lib/shoal/jobs >etc/shoal/env
	chmod 644 etc/shoal/env
	as root mkdir -m 700 /var/lib/shoal
	old_join
	report
	host_install "$new"
	report
	run -1 as ann vigil run backup -- false
	report
	[ "$(json '.list[] | "\(.user):\(.job):\(.state)"')" = ann:backup:FAILED ]
}

@test "an upgrade keeps /etc/shoal at mode 700 if a world-readable file was added to it" {
	old_join
	echo secret >etc/shoal/password
	chmod 644 etc/shoal/password
	touch -d '1 hour ago' etc/cron.d/vigil
	host_install "$new"
	report
	[ "$(stat -c %a etc/shoal)" = 700 ]
	run -78 as ann dlock job true
}

@test "runs that the old version failed to record cause no false late alert after an upgrade" {
	needs_clock
	as ann vigil run backup 1h -- true
	mail_of ann
	old_join
	ahead=+5h as ann vigil run backup 1h -- true
	host_install "$new"
	report
	[ "$(ahead=+310m mail_of ann)" = '' ]
	[ "$(ahead=+311m mail_of ann)" = '' ]
	[ "$(ahead=+6h mail_of ann)" = '' ]
	[[ $(ahead=+10h mail_of ann) == 'backup on db1 is late: '* ]]
}
