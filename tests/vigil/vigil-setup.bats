# vigil setup, and the permissions that it and vigil join leave on a host.

load lib/server
load lib/host

setup() { server_setup; }
teardown() {
	host_teardown
	server_teardown
}

cron=image/etc/cron.d/shoal

# checks: runs each line of the host's cron files that has vigil check.
checks() {
	local line
	while read -r _ _ _ _ _ _ line; do
		as root sh -c "$line --no-host" || :
	done < <(grep -h '^\*.*vigil check' etc/cron.d/*)
}

# bats test_tags=quick
@test "setup writes the shipped cron file with a PATH that finds the programs, under any umask" {
	umask 077
	run -0 vigil setup --root image
	[ "$output" = 'vigil: wrote /etc/cron.d/shoal' ]
	diff <(grep -v '^PATH=' "$BATS_TEST_DIRNAME/../../share/cron/shoal") \
	    <(sed '1d; /^PATH=/d' $cron)
	[ "$(env -i "$(grep '^PATH=' $cron)" sh -c 'command -v vigil')" -ef "$(command -v vigil)" ]
	[ "$(stat -c %a $cron image/var/lib/shoal{,/vigil{,/runs}} | paste -sd ' ')" = \
	    '644 755 711 1777' ]
	run -0 vigil setup --root image
	[ -z "$output" ]
}

@test "setup replaces only its own unchanged file" {
	vigil setup --root image
	install -D "$(command -v vigil)" image/opt/bin/vigil
	image/opt/bin/vigil setup --root image
	grep -q '^PATH=/opt/bin:/usr/local/sbin:' $cron
	echo '# mine' >>$cron
	cp $cron before
	run -0 vigil setup --root image
	[[ $output == *'kept /etc/cron.d/shoal'* ]]
	cmp before $cron
	printf '%s\n' '# * * * * * root vigil check' '* * * * * root mine' | tee before >$cron
	run -73 vigil setup --root image
	cmp before $cron
	rm $cron
	vigil setup --root image --no-cron
	[ ! -e $cron ]
}

@test "setup refuses a store in a directory that other users cannot access" {
	mkdir -p image/etc/shoal
	mkdir -m 700 image/private
	echo VIGIL_STORE=/private/jobs >image/etc/shoal/env
	run -78 vigil setup --root image
	[[ $output == *"chmod a+x /private"* ]]
	vigil keygen hosts.key
	run -78 vigil join --root image http://mon:8520 <hosts.key
	[[ $output == *"chmod a+x /private"* && ! -e image/etc/cron.d/vigil ]]
	echo VIGIL_STORE=jobs >image/etc/shoal/env
	run -78 vigil setup --root image
}

@test "the cron file that setup installs reports the failed jobs of all users" {
	host_setup
	run -77 as ann vigil setup
	as root sh -c 'umask 077; mkdir /var/lib/shoal; vigil setup'
	echo '0 2 * * * root vigil run other -- true' >etc/cron.d/vigil
	run -1 as www vigil run web 1h -- false
	[[ $(checks) == 'web on db1 failed: exit 1 '* ]]
	rm etc/cron.d/vigil
	vigil keygen hosts.key
	serve --key-file hosts.key --notify true
	as root sh -c "umask 077; vigil join $at" <hosts.key
	as root vigil setup
	run -1 as ann vigil run mine 1h -- false
	[ "$(checks)" = '' ]
	[ "$(json '[.list[] | select(.user != "root") | .job] | join(" ")')" = 'mine web' ]
	[ "$(as ann deadline 5 -- echo ran 2>&1)" = ran ]
	run ! as ann cat /etc/shoal/vigil.key
}

@test "setup and join let all users record into the store that /etc/shoal/env names" {
	local verb
	host_setup
	vigil keygen hosts.key
	serve --key-file hosts.key
	install -d etc/shoal
	for verb in setup "join $at"; do
		echo "VIGIL_STORE=/var/lib/jobs-${verb% *}" >etc/shoal/env
		chmod 644 etc/shoal/env
		as root vigil run first -- true
		as root sh -c "vigil $verb" <hosts.key
		run -1 as ann vigil run mine -- false
		[ "$(mail_of root)" = 'mine on db1 failed: exit 1 at TIME' ]
		[ "$(jobs_of ann)" = ann:mine:FAILED ]
	done
}

@test "an unreadable /etc/shoal causes exit status 78, and the error suggests chmod" {
	host_setup
	mkdir -m 700 etc/shoal
	run -78 as ann dlock job true
	[[ $output == *'chmod 755 /etc/shoal'* ]]
}

# The other check runs every five minutes, also after downtime, and then stops.
@test "the fallback check in the cron file does nothing while another check runs regularly" {
	host_setup
	needs_clock
	as root vigil setup
	for minute in 0 5 10; do ahead=+${minute}m mail_of root; done
	ahead=+10m run -1 as ann vigil run first -- false
	for minute in 11 13 15 100; do [ -z "$(ahead=+${minute}m checks)" ]; done
	[[ $(ahead=+100m mail_of root) == 'first on db1 failed'* ]]
	ahead=+100m run -1 as ann vigil run second -- false
	[ -z "$(ahead=+102m checks)" ]
	[[ $(ahead=+103m checks) == 'second on db1 failed'* ]]
	ahead=+103m as ann vigil run second -- true
	[[ $(ahead=+104m checks) == 'second on db1 recovered'* ]]
}

@test "check finds the job of a wrapped cron line with cd and a log file before its first run" {
	host_setup
	echo '@daily root cd /srv && report >>log 2>&1' >table
	as root vigil crontab --wrap --system - <table >etc/cron.d/app
	chmod 644 etc/cron.d/app
	mail_of root
	[ "$(jobs_of root)" = root:report:new ]
}

@test "the error for a user without a home directory names a fix that works" {
	host_setup
	as root vigil setup
	run -73 as www vigil run report -- dlock report true
	[[ $output == *"create '/nonexistent': Permission denied; set XDG_STATE_HOME"* ]]
	in_host install -d -o www /var/lib/www
	as www XDG_STATE_HOME=/var/lib/www vigil run report -- dlock report true
	[ "$(jobs_of root)" = www:report:ok ]
}

@test "on a joined host, notify --test uses the receivers that get the host's alerts" {
	host_setup
	vigil keygen hosts.key
	(umask 077 && : >server-receivers)
	serve --key-file hosts.key --receivers server-receivers
	as root vigil join "$at" <hosts.key
	run -78 as root vigil notify --test
	(umask 077 && echo 'command cat >>/var/lib/own' >etc/shoal/vigil-receivers)
	as root vigil notify --test
	in_host mv /var/lib/own /var/lib/tested

	echo "command cat >>$PWD/got" >>server-receivers
	run -0 as root vigil notify --test
	[ "$output" = 'command-1: delivered' ]
	grep 'test message from vigil' got
	in_host test ! -e /var/lib/own
	run -77 as ann vigil notify --test
	mv etc/cron.d/vigil etc/cron.d/written-by-hand
	rm got
	as root vigil notify --test
	grep 'test message from vigil' got

	echo 'command exit 3' >>server-receivers
	run -69 as root vigil notify --test
	[[ $output == *'command-2: failed: exit 3'* ]]
	echo 'slak SECRET' >>server-receivers
	run -69 as root vigil notify --test
	[[ $output == *invalid* && $output != *SECRET* ]]
	stop "$server"
	run -69 as root vigil notify --test
}
