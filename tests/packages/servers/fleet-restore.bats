# shoal restore on a host that has just joined its fleet again.
bats_require_minimum_version 1.5.0

load ../lib/spaces

setup_file() { spaces_begin; }
teardown_file() { spaces_end; }
teardown() {
	lose_host 1
	rm -rf h1 saved
}

setup() {
	spaces_setup
	echo 'command true' >receivers
	shoal fleet new 10.0.0.1 --receivers receivers >fleet.secret
	start_host 1
	join 1
}

# rebuild_host [ADDRESS]: makes a backup with keys, and replaces the host with one that has joined.
rebuild_host() {
	on 1 shoal backup --keys /root/saved
	mv h1/root/saved .
	lose_host 1
	rm -r h1
	start_host 1 "$@"
	join 1
	mv saved h1/root/
	run_lines 1 Backup -e 'stop vigil' -e ^mv
}

@test "restore replaces the crontab of a join with the saved version" {
	sed -i -e '1a MAILTO=ops' -e 's/--key-file/--disk 95% &/' h1/etc/cron.d/vigil
	cp h1/etc/cron.d/vigil .
	rebuild_host
	on 1 shoal restore /root/saved
	cmp vigil h1/etc/cron.d/vigil
	[ "$(stat -c %a h1/etc/cron.d/vigil)" = 644 ]
}

@test "restore keeps the files of a join that are newer than the backup" {
	sed -i '1c # made by vigil join, which writes it anew' h1/etc/cron.d/vigil
	echo 'command :' >h1/root/receivers
	on 1 shoal fleet show --receivers receivers >fleet.secret
	rebuild_host
	cat h1/etc/shoal/{fleet,vigil-receivers} h1/etc/cron.d/vigil >before
	on 1 shoal restore /root/saved
	cat h1/etc/shoal/{fleet,vigil-receivers} h1/etc/cron.d/vigil | cmp before -
}

@test "a restored crontab reports to the server of the new join" {
	sed -i '1a MAILTO=ops' h1/etc/cron.d/vigil
	on 1 shoal fleet show 10.0.0.4 >fleet.secret
	rebuild_host 10.0.0.4
	on 1 shoal restore /root/saved
	grep -x MAILTO=ops h1/etc/cron.d/vigil
	grep -F -e '--server http://10.0.0.4:8520 ' h1/etc/cron.d/vigil
	grep -x 'host 10.0.0.4' h1/etc/shoal/fleet
}

@test "restore reports a file of a join that has other edits than its saved version" {
	sed -i '1a MAILTO=old' h1/etc/cron.d/vigil
	rebuild_host
	sed -i '1a MAILTO=new' h1/etc/cron.d/vigil
	run -73 on 1 shoal restore /root/saved
	[[ $output == *"'/etc/cron.d/vigil' exists and differs"* ]]
	grep -w new h1/etc/cron.d/vigil
}

@test "restore does not take a damaged crontab from the backup" {
	sed -i '1a MAILTO=ops' h1/etc/cron.d/vigil
	rebuild_host
	grep -rlx MAILTO=ops h1/root/saved | xargs sed -i s/=ops/=bad/
	run ! on 1 shoal restore /root/saved
	run -1 grep MAILTO h1/etc/cron.d/vigil
}
