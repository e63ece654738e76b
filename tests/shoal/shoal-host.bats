# shoal backup and restore on a host with several users.
# shellcheck disable=SC2016,SC2030,SC2031 # scripts for the host; bats runs each test in a subshell

load lib/backup

setup() { full_host_setup; }
teardown() { host_teardown; }

use_all_tools='
	mkdir -p .config/shoal
	echo SHOAL_COMPLETE_WAIT=1s >.config/shoal/env
	seq 3 | evlog append -q "order-$(id -un)" -t Placed
	evlog consume mail "order-*" -n 1 -- cat >/dev/null
	echo "{\"saga\":\"s\",\"steps\":[{\"id\":\"ok\",\"wait\":{\"signal\":\"go\"}},
	    {\"id\":\"ship\",\"run\":\"id -un >\$HOME/shipped\"}]}" | sagarun run - -q -i s1 -w 0 ||
		[ $? -eq 4 ]
	tally inc orders_total 41
	dcache incr visits 7 >/dev/null
	TZ='$noon_zone' dlock --once=3650d yearly echo ran >/dev/null
	dlock report true
	dlock report dlock fence report.fence true
	breaker -N api -- true
	breaker trip api
	ratelimit -N mails 1/d -- true
	vigil run "certs" 24h -- false || :
	span run work -- true'

show_all_tools='
	evlog export
	evlog cursor ls --json | grep -o "\"name\":\"[a-z]*\"\|\"sequence\":\"[0-9]*\""
	sagarun list --json
	tally show orders_total
	dcache get visits
	dcache ls | grep -o visits
	TZ='$noon_zone' dlock --once=3650d yearly echo ran
	dlock fence --token 1 report.fence 2>/dev/null || echo "fence: $?"
	breaker check api || echo "breaker: $?"
	ratelimit check -N mails 1/d || echo "ratelimit: $?"
	vigil ls --json | grep -o "\"\(user\|job\|state\|muted\|last_ok\)\":\"[^\"]*\""
	cat .config/shoal/env
	stat -c "%n %U:%G %a" .config/shoal/env report.fence'

show_host='
	cat /etc/shoal/env
	evlog -s /srv/shop/events export
	vigil ls -s /var/lib/shoal/vigil/server --json | grep -o "\"job\":\"[a-z]*\""
	stat -c "%n %U:%G %a" /etc/shoal /srv/shop /srv/shop/events /srv/shop/events/log/* /home/* \
	    /var/lib/shoal/vigil /var/lib/shoal/vigil/runs /home/*/.local/state/shoal/evlog
	find /home/ann ! -user ann
	find /home/bob ! -user bob
	find /home /srv/shop /var/lib /var/tmp -name "*.tmp.*"'

# ping_server PING...: a server with the default store receives these pings, and is stopped.
ping_server() {
	local ping server
	on root 'echo $$ >/srv/pid; exec vigil serve --listen unix:/srv/vigil.sock' \
	    2>server.log 3>&- &
	server=$!
	for ping; do
		wait_for 60 curl -fs --unix-socket "$root/srv/vigil.sock" \
		    "http://localhost/ping/key/$ping"
	done
	kill "$(<"$root/srv/pid")"
	wait "$server"
}

show_everything() {
	local user
	for user in root ann bob; do on "$user" "$show_all_tools"; done
	on root "$show_host"
}

@test "a lost host is fully restored under another name, for root and two users" {
	local user
	on root 'vigil setup --no-cron
		mkdir -p /etc/shoal
		echo SHOAL_BACKUP=/srv/shop/events >/etc/shoal/env
		install -d -o ann -g shop -m 2770 /srv/shop'
	ping_server remote
	on ann 'evlog init --shared /srv/shop/events'
	on bob 'echo 30 | evlog -s /srv/shop/events append -q sales -t Sold'
	for user in root ann bob; do on "$user" "$use_all_tools"; done
	on root 'vigil check --no-host' | grep -c 'certs .*failed' | grep -x 3
	on ann 'vigil mute certs 7d; vigil run uncollected -- true'
	run -0 --separate-stderr on root 'shoal backup --keys /srv/backup'
	[[ $output == /srv/backup/web1/2*Z && -z $stderr ]]
	on root 'vigil check --no-host; find /srv/backup ! -user root' >after-backup
	[ ! -s after-backup ]
	show_everything >before

	lose_host
	on root 'vigil run shoal-doctor 5m -- shoal doctor; vigil check --no-host'
	run -66 on root 'shoal restore /srv/backup'
	[[ $output == *"'/srv/backup/web1' has backups"* ]]
	on root 'shoal restore /srv/backup/web1' 2>errors || { cat errors; false; }
	[ ! -s errors ]
	[ -z "$(on root 'vigil check --no-host' 2>&1)" ]
	show_everything >after
	diff before after
	grep -x 'fence: 77' after

	on bob 'echo 31 | evlog -s /srv/shop/events append -q sales -t Sold'
	for user in root ann bob; do
		on "$user" 'sagarun signal s1 go; sagarun resume -q s1'
		[ "$(on "$user" 'cat shipped')" = "$user" ]
		on "$user" 'dlock report dlock fence report.fence true; vigil run certs 24h -- true'
	done
	on root 'vigil check --no-host' | grep -c 'certs .* on web2 recovered' | grep -x 2
	on root 'breaker reset api; shoal doctor'
	[ "$(on root 'vigil ls --json' | jq -r .host | sort -u)" = web2 ]
}

@test "backup still saves the other users' stores if one user's store is damaged" {
	local first
	on ann 'seq 3 | evlog append -q s -t T'
	on bob 'seq 3 | evlog append -q s -t T'
	first=$(on root 'shoal backup --keep 1 /srv/backup')
	on ann 'sed -i "s/ 2$/ 4/" .local/state/shoal/evlog/log/*.evl'
	wait_for 10 next_second "$first"
	run -74 --separate-stderr on root 'shoal backup --keep 1 /srv/backup'
	[[ $stderr == *"evlog@ann: damaged"* && -d $root$output/evlog@bob ]]
	[ "$(cd "$root$first" && echo *)" = "CONTENTS evlog@ann" ]
	lose_host
	on root 'shoal restore /srv/backup/web1'
	[ "$(on ann 'evlog read s -o data' | xargs)" = "1 2 3" ]
}

@test "a user's links cannot make root read or write other files" {
	on root 'echo 1 | evlog -s /srv/secret append -q s -t Secret; mkdir -m 755 /srv/victim
		(umask 077 && echo secret-text >/srv/victim/file)'
	on ann 'tally inc a_total; ln -s /srv/victim/file .local/state/shoal/tally/b.tally
		ln -s /srv/secret .local/state/shoal/evlog
		mkdir -p .config/shoal; ln -s /srv/victim/file .config/shoal/env'
	on root 'shoal backup /srv/backup' || [ $? -eq 74 ]
	run -1 grep -ri 'secret' "$root/srv/backup"
	on ann 'rm -r .local/state/shoal/tally; ln -s /srv/victim .local/state/shoal/tally'
	run ! on root 'shoal restore /srv/backup'
	[ "$(ls -A "$root/srv/victim")" = file ]
}

@test "backup refuses a link or a directory that another user has put in its place" {
	on root 'echo 1 | evlog append -q s -t T; install -d -g shop -m 2770 /srv/team
		mkdir /srv/victim'
	on ann 'ln -s /srv/victim /srv/team/web1'
	run -77 on root 'shoal backup /srv/team'
	[ -z "$(ls -A "$root/srv/victim")" ]
	on ann 'rm /srv/team/web1; mkdir /srv/team/web1'
	run -77 on root 'shoal backup /srv/team'
	on ann 'rmdir /srv/team/web1'
	on root 'shoal backup /srv/team; rm -r /var/lib/shoal/evlog; shoal restore /srv/team'
}

@test "a user's saga never runs as root after a restore" {
	local start='export SAGARUN_STORE=/srv/sagas SAGARUN_SECRET=$(seq -s . 20);'
	on root 'install -d -o ann -m 700 /srv/sagas; install -d -o ann /srv/own'
	on ann "$start"'echo "{\"saga\":\"s\",\"steps\":[
	    {\"id\":\"ok\",\"wait\":{\"signal\":\"go\"}},
	    {\"id\":\"who\",\"run\":\"id -un >/var/tmp/who\"}]}" | sagarun run - -q -i s1 -w 0 || :
		sagarun signal s1 go; shoal backup /srv/own
		evlog -s /srv/sagas backup /srv/own/plain'
	on root "$start"'shoal backup /srv/backup; rm -r /srv/sagas'
	run -77 on root "$start"'shoal restore /srv/own'
	[[ $output == *"user 'ann' could have written it"* && ! -e $root/srv/sagas ]]
	on root "$start"'cp -r /srv/own/plain /srv/copy; evlog -s /srv/sagas restore /srv/copy'
	run -77 on root "$start"'sagarun resume s1'
	on root "$start"'rm -r /srv/sagas; shoal restore /srv/backup'
	run -77 on root "$start"'sagarun resume s1'
	on root "$start"'rm -r /srv/sagas; shoal restore --trust-backup /srv/own'
	run -77 on root "$start"'sagarun resume s1'
	[ ! -e "$root/var/tmp/who" ]
	on ann "$start"'sagarun resume s1'
	[ "$(<"$root/var/tmp/who")" = ann ]
}

@test "restore maps stores to changed user ids, and defers the stores of a missing user" {
	on ann 'echo 1 | evlog append -q s -t T'
	on bob 'echo 2 | evlog append -q s -t T'
	on root 'shoal backup /srv/backup'
	lose_host
	grep -v '^bob:' etc/passwd | sed 's/61001/61005/g' >passwd
	cat passwd >etc/passwd
	sed -i 's/61001/61005/' etc/group
	run -78 on root 'shoal restore /srv/backup/web1'
	[[ $output == *"evlog@bob: this host has no user 'bob'; create it"* ]]
	[ "$(on ann 'evlog read s -o data')" = 1 ]
	echo 'bob:x:61002:61002::/home/robert:/bin/sh' >>etc/passwd
	on root 'shoal restore /srv/backup/web1'
	[ "$(on bob 'evlog read s -o data; pwd' | xargs)" = "2 /home/robert" ]
}

@test "a restore fails if vigil's server is running, and works once it has stopped" {
	local server
	ping_server remote
	on root 'shoal backup /srv/backup'
	lose_host
	on root 'echo $$ >/srv/pid; exec vigil serve --listen unix:/srv/vigil.sock' \
	    2>server.log 3>&- &
	server=$!
	wait_for 60 curl -fs --unix-socket "$root/srv/vigil.sock" http://localhost/readyz
	run -75 on root 'shoal restore /srv/backup/web1'
	[[ $output == *"vigil-server: vigil serve is using"* ]]
	kill "$(<"$root/srv/pid")"
	wait "$server"
	on root 'shoal restore /srv/backup/web1
		vigil ls -s /var/lib/shoal/vigil/server --json | grep "\"job\":\"remote\""'
}

@test "restore does not overwrite an existing /etc/shoal/env that differs from the backup" {
	on root 'mkdir -p /etc/shoal; echo VIGIL_HOST=old >/etc/shoal/env'
	on ann 'echo 1 | evlog append -q s -t T'
	on root 'shoal backup /srv/backup'
	lose_host
	on root 'mkdir /etc/shoal; echo VIGIL_HOST=new >/etc/shoal/env; install -d -o ann /home/ann'
	on ann 'mkdir -p .local/state/shoal/backup.tmp.4194999'
	run -73 on root 'shoal restore /srv/backup/web1'
	[[ $output == *"settings: '/etc/shoal/env' exists and differs"* ]]
	[ "$(on root 'cat /etc/shoal/env')" = VIGIL_HOST=new ]
	[ "$(on ann 'ls .local/state/shoal' | xargs)" = "backup.tmp.4194999 evlog" ]
}

@test "job runs that vigil check has not yet processed are restored, for root and a user" {
	on root 'vigil run own 24h -- false || :'
	on ann 'vigil run mine 24h -- false || :'
	on root 'shoal backup /srv/backup'
	lose_host
	on root 'shoal restore /srv/backup/web1'
	on root 'vigil check --no-host' | grep '^own .*failed'
	on ann 'vigil check --no-host' | grep 'mine .*failed'
}

@test "status counts the failed jobs of a vigil server, but doctor does not report them" {
	ping_server remote broken/1
	on root shoal | grep 'vigil-server .* 2 jobs of all hosts, 1 failed or late'
	on root 'shoal doctor'
}

@test "a user's symlinked store is restored into the home directory, and is owned by the user" {
	on root 'install -d -o ann -g ann /srv/data'
	on ann 'mkdir -p .local/state/shoal /srv/data/evlog
		ln -s /srv/data/evlog .local/state/shoal
		echo 1 | evlog append -q s -t T'
	on root 'shoal backup /srv/backup'
	lose_host
	on root 'shoal restore /srv/backup/web1'
	[ "$(on ann 'evlog read s -o data; find . ! -user ann')" = 1 ]
}

@test "dlock fence refreshes or recreates the symlink that registers the fence file" {
	on ann 'set -e
	dlock fence --token 5 f
	link=$(find .local/state/shoal/fence -type l)
	touch -h -d 2001-01-01 "$link"
	dlock fence --token 5 f
	test -n "$(find "$link" -newermt 2002-01-01)"
	rm "$link"
	dlock fence --token 5 f
	test "$link" -ef f'
}
