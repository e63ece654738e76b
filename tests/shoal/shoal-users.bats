# shoal doctor and shoal metrics with --all-users, on a host with several users.
# shellcheck disable=SC2016,SC2154 # the host's shell expands the scripts; lib/backup sets $root

load lib/backup

setup() { full_host_setup; }
teardown() { host_teardown; }

fail_job='sagarun submit upload x >/dev/null; sagarun work --drain upload -- false 2>/dev/null || :'
trip='breaker -N pay -- true; breaker trip pay'

# run_cron_line VERB: runs the shipped cron line for a verb of shoal.
run_cron_line() {
	on root "$(sed -n "/shoal $1/s/.* root //p" "$BATS_TEST_DIRNAME/../../share/cron/shoal")"
}

alerts() {
	run_cron_line doctor || [ $? -eq 1 ]
	on root 'vigil check --no-host'
}

ids() { on root 'shoal doctor --all-users --json' | jq -r .id | sort | paste -sd ' '; }

# set_store USER VARIABLE=DIR: names a store in the user's settings file.
set_store() { on "$1" "mkdir -p .config/shoal; echo $2 >>.config/shoal/env"; }

@test "doctor reports the problems of other users only if root runs it with --all-users" {
	on ann "$fail_job; $trip; dlock a true; echo 1 | evlog append -q s -t T"
	on root 'shoal doctor'
	on bob 'shoal doctor --all-users'
	on root "$trip"
	[ "$(ids)" = 'breaker/open/pay breaker@ann/open/pay sagarun@ann/failed-jobs/upload' ]
	[[ $(alerts) == *"sagarun@ann: 1 job of 'upload' has failed"* ]]
	[ -z "$(on root 'find /home/ann ! -user ann')" ]
}

@test "the metrics cron job exports the stores of all users without duplicate lines" {
	local user file=$root/var/lib/prometheus/node-exporter/shoal.prom
	for user in root ann bob; do on "$user" "$fail_job; $trip"; done
	on root 'mkdir -p /var/lib/prometheus/node-exporter'
	run_cron_line metrics
	[ "$(grep -c 'id="breaker/open/pay"' "$file")" = 3 ]
	[ -z "$(sort "$file" | uniq -d)" ]
	[ -z "$(grep -o '^[a-z_]*' "$file" | uniq | sort | uniq -d)" ]
	diff <(on root 'shoal metrics' | grep -v timestamp) <(grep -v 'timestamp\|:/home/' "$file")
}

@test "doctor reports a problem once even if several users have configured the same store" {
	on root 'install -d -o bob /srv/b; ln -s b /srv/link'
	set_store ann BREAKER_STORE=/srv/b
	set_store bob BREAKER_STORE=/srv/b
	on bob "$trip"
	[ "$(ids)" = breaker@bob/open/pay ]
	set_store root BREAKER_STORE=/srv/link
	[ "$(ids)" = breaker/open/pay ]
}

@test "an unreadable or missing store keeps its alerts open, while other users' alerts resolve" {
	set_store ann SAGARUN_STORE=/home/ann/sagas
	on ann "$fail_job"
	on bob "$fail_job"
	alerts
	on ann 'mv sagas away'
	[ -z "$(alerts)" ]
	on ann 'mv away sagas; chmod 0 sagas'
	on bob 'sagarun abort --failed upload --why test'
	run -0 alerts
	[[ $output == *'Permission denied'* ]]
	[[ $(grep resolved <<<"$output") == *sagarun@bob* ]]
	[[ $output != *'sagarun@ann: 1 job'* ]]
}

@test "an alert about a user's store stays open when a doctor run does not check that store" {
	on ann "$trip"
	alerts
	on root 'vigil run shoal-doctor -- shoal doctor'
	[ -z "$(on root 'vigil check --no-host')" ]
	on root 'cd /home/ann/.local/state/shoal; chmod 777 breaker; chown root breaker'
	[ -z "$(alerts)" ]
	on root 'cd /home/ann/.local/state/shoal; chmod 700 breaker; chown ann breaker'
	on ann 'breaker reset pay'
	[[ $(alerts) == *resolved* ]]
}

@test "a store that hangs does not hide the problems of other stores" {
	on ann "$fail_job; $trip"
	on bob "$fail_job"
	on root 'cd /usr/local/bin; mv sagarun real; cat >sagarun; chmod +x sagarun' <<-'END'
		#!/bin/sh
		[ "$HOME" != /home/ann ] || exec tail -f /dev/null
		exec /usr/local/bin/real "$@"
	END
	[ "$(ids)" = 'breaker@ann/open/pay sagarun@ann/unavailable sagarun@bob/failed-jobs/upload' ]
}

@test "many users with long names and many problems all fit into vigil's list" {
	local i user
	for i in {10..21}; do
		user=a-user-with-a-long-name.in-a-directory-service-$i
		echo "$user:x:620$i:620$i::/home/$user:/bin/sh" >>etc/passwd
		on root "install -d -o $user /home/$user"
		on "$user" 'for name in $(seq -f %064g 12); do
			breaker -N "$name" -- true; breaker trip "$name"; done'
	done
	alerts >/dev/null
	on root 'vigil log -n 1 --json shoal-doctor' | jq -r '.problems[].id' >sent
	[ "$(grep -c /more sent)" = 12 ]
	[ "$(grep /open/ sent | cut -d/ -f1 | uniq | wc -l)" = 12 ]
	[ -z "$(sort sent | uniq -d)" ]
}

@test "doctor examines the stores that SHOAL_BACKUP lists, and its advice works for root" {
	local advice
	on root 'install -d -o ann /var/lib/app /var/lib/shop; mkdir -p /etc/shoal'
	on ann "export STATE_DIRECTORY=/var/lib/app; $fail_job; $trip"
	on ann "export STATE_DIRECTORY=/var/lib/shop; $fail_job"
	on bob "$trip"
	[ "$(ids)" = breaker@bob/open/pay ]
	on root 'echo SHOAL_BACKUP=/var/lib/app:/var/lib/shop >>/etc/shoal/env'
	[ "$(ids | wc -w)" = 4 ]
	[ "$(ids | tr ' ' '\n' | sort -u | grep -c '^sagarun@ann+.*/failed-jobs/upload')" = 2 ]
	alerts >sent
	grep 'sagarun@ann in /var/lib/shop: 1 job' sent
	[ -z "$(on root 'find /var/lib/app /var/lib/shop ! -user ann')" ]

	# runuser needs these files.
	cp -a /etc/pam.d /etc/security etc
	on root 'vigil log -n 1 --json shoal-doctor' |
	    jq '.overview.problems[] | select(.id == "breaker@bob/open/pay")' >page
	[ "$(jq -r .title page)" = 'Breaker pay is open (user bob)' ]
	on root "PATH=\$PATH:/usr/sbin:/sbin; $(jq -r .command page)" | grep tripped
	grep -o "runuser[^']* \(breaker reset\|sagarun abort\)[^']*" sent >commands
	[ "$(wc -l <commands)" = 4 ]
	while read -r advice; do
		on root "PATH=\$PATH:/usr/sbin:/sbin; $advice" </dev/null
	done <commands
	[ -z "$(ids)" ]
}

@test "doctor examines a store of root that a user's settings name, if that user can write to it" {
	on root 'install -d -m 1777 /srv/b'
	set_store ann BREAKER_STORE=/srv/b
	set_store bob BREAKER_STORE=/srv/b
	on ann "$trip"
	[ "$(ids)" = breaker@ann/open/pay ]
}

@test "backup and doctor find the event stores in the subdirectories of a StateDirectory" {
	on root 'install -d -o ann /var/lib/app; mkdir -p /etc/shoal'
	on ann "export STATE_DIRECTORY=/var/lib/app; touch /var/lib/app/app.db
		echo 7 | evlog append -q s -t T; $fail_job"
	on root 'echo SHOAL_BACKUP=/var/lib/app >>/etc/shoal/env'
	[[ $(ids) == sagarun@ann+*/failed-jobs/upload ]]
	on root 'shoal backup /var/lib/saved; rm -r /var/lib/app/evlog /var/lib/app/sagarun'
	on root 'shoal restore /var/lib/saved' || :
	[ "$(on ann 'STATE_DIRECTORY=/var/lib/app evlog read s -o data')" = 7 ]
	[[ $(ids) == sagarun@ann+*/failed-jobs/upload ]]
}

@test "listing a StateDirectory does not rename a listed store inside it in the backup" {
	on root "mkdir /var/lib/app; export STATE_DIRECTORY=/var/lib/app; $trip; $fail_job"
	on root 'SHOAL_BACKUP=/var/lib/app/sagarun shoal backup /var/lib/alone'
	on root 'SHOAL_BACKUP=/var/lib/app:/var/lib/app/sagarun shoal backup /var/lib/both'
	names() { on root "cd /var/lib/$1/*/20*/ && ls -d *-sagarun-*"; }
	alone=$(names alone)
	[ "$(names both)" = "$alone" ]
}
