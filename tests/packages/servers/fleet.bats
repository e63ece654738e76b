# Runs the commands of shoal-fleet(7) unchanged on three hosts that are made of namespaces.
# tests/packages/fleet.bats runs them under systemd.
bats_require_minimum_version 1.5.0

load ../lib/spaces

setup_file() {
	local n
	spaces_begin
	install -m 666 /dev/null mails
	for n in 1 2 3; do start_host "$n"; done
	set_up_fleet
	for n in 1 2 3; do wait_for 60 passes_doctor "$n" >/dev/null; done
}
setup() { spaces_setup; }
teardown_file() { spaces_end; }

@test "fleet: the first status check finds no problems" {
	local n
	run_lines 2 "Look at it" >look
	cat look
	grep 'raftd .*3 of 3' look
	grep 'nightly .*h2' look
	for n in 1 2 3; do [ -z "$(passes_doctor "$n")" ]; done
}

# found FROM PORT: connects from host FROM to this port of host 1, and returns curl's status.
found() { on "$1" curl -s -m 20 -o /dev/null "http://10.0.0.1:$2/healthz"; }

@test "fleet: the firewall blocks another network, and the three hosts keep working" {
	local n port
	on 1 nft list ruleset || skip "by design: this kernel has no nftables"
	start_host 9 10.0.9.9
	for port in 8500 8510 8520; do found 9 "$port"; done
	for n in 1 2 3; do run_lines "$n" "Firewall"; done
	for port in 8500 8510 8520; do
		exits_with 7 found 9 "$port"
		found 2 "$port"
	done
	lose_host 9
	for n in 1 2 3; do
		wait_for 30 passes_doctor "$n"
		on "$n" nft -c -f /etc/nftables.conf # the rules must also load at the next boot
	done
}

@test "fleet: a job that fails on one host is reported by mail from another host" {
	exits_with 3 on 2 vigil run report 24h -- sh -c 'echo no paper; exit 3'
	[ -z "$(cron_runs 2 'vigil check --server')" ]
	wait_for 60 grep -q 'no paper' mails
	grep -A 1 '^To: root$' mails | grep '^Subject: .*report.* h2'
	on 2 vigil run report 24h -- true
	grep -F http://127.0.0.1:8520/ mails
}

# examines N: runs the host's doctor and check as cron does.
examines() {
	cron_runs "$1" 'shoal doctor' || :
	[ -z "$(cron_runs "$1" 'vigil check --server')" ]
}

finds() { [ "$(on "$1" shoal doctor --json | jq -r .id | sort -u | xargs)" = "$2" ]; }

@test "fleet: a muted host's member and ring node cause no alerts" {
	local n
	for n in 1 2 3; do examines "$n"; done
	run -77 on 2 vigil mute -s http://10.0.0.1:8520 --host h3 1h
	[[ $output == *'access token'*muting* ]]
	run -77 on 2 setpriv --reuid=65534 vigil ls -s http://10.0.0.1:8520
	[[ $output == *SHOAL_TOKEN_FILE* ]]
	on 1 vigil mute -s http://127.0.0.1:8520 --host h3 1h
	on 3 systemctl stop raftd chordd
	for n in 1 2; do
		wait_for 60 finds "$n" 'chordd/too-few-nodes raftd/member/h3'
		examines "$n"
	done
	on 1 curl -fsS http://127.0.0.1:8520/v1/problems | tee problems
	on 3 systemctl enable --now raftd chordd
	[ "$(jq -r '.problems[] | select(.muted and .job).id' problems | sort | xargs)" = \
	    'chordd/too-few-nodes raftd/member/h3' ]
	for n in 1 2 3; do wait_for 60 passes_doctor "$n"; done
	for n in 1 2 3; do examines "$n"; done
	on 1 vigil mute -s http://127.0.0.1:8520 --host h3 0
	exits_with 1 on 2 vigil run flush 24h -- false
	examines 2
	wait_for 60 grep -q flush mails
	run ! grep 'raftd\|chordd' mails
	on 2 vigil run flush 24h -- true
}

all_jobs() { on 1 vigil ls -s http://127.0.0.1:8520; }

@test "fleet: shoal restore recovers events and raftd keys, but no setting that was removed" {
	echo 30 | on 2 evlog append -q order-42 -t Placed
	on 2 vigil run sweep 24h -- true
	[ -z "$(cron_runs 2 'vigil check --server')" ]
	on 2 raftctl put kept 1
	mapfile -t units < <(grep -l /etc/default/ \
	    "$BATS_TEST_DIRNAME"/../../../share/systemd/*@.service)
	units=("${units[@]/*\//h2/etc/default/}")
	echo COMMAND=true | tee "${units[@]/%.service/job}"
	[ -z "$(cron_runs 2 'shoal backup')" ]
	run_lines 2 "Backup" mkdir
	echo DLOCK_STORE=/old >>h2/etc/shoal/env
	[ -z "$(cron_runs 2 'shoal backup')" ]
	on 2 mv /var/lib/shoal/evlog /root/
	on 2 raftctl put kept 2
	sed -i /DLOCK_STORE/d h2/etc/shoal/env
	rm "${units[@]/%.service/job}"
	# The store of vigil already has runs, so the restore leaves it alone and exits with status
	# 73.
	exits_with 73 run_lines 2 "Backup" '^shoal restore'
	[ "$(on 2 evlog read order-42 -o data)" = 30 ]
	[ "$(on 2 raftctl get kept)" = 2 ]
	run ! grep DLOCK_STORE h2/etc/shoal/env
	run ! ls "${units[0]/%.service/job}"
	on 2 shoal restore --only daemon-settings /srv/backup/shoal
	ls "${units[@]/%.service/job}"
	on 2 rm -r /var/lib/shoal/evlog
	exits_with 73 on 2 shoal restore --shared /srv/backup/shoal
	[ "$(on 2 raftctl get kept)" = 1 ]
}

@test "fleet: each host is upgraded, and the service stays available" {
	local n old
	on 1 sh -c 'while sleep 0.05; do raftctl put beat 1 && echo put; done' >beats 2>&1 3>&- &
	beats=$!
	for n in 3 2 1; do
		old=$(on "$n" cat /run/raftd.pid)
		run_lines "$n" "Upgrade"
		[ "$(on "$n" cat /run/raftd.pid)" != "$old" ]
		[ -z "$(passes_doctor "$n")" ]
		run ! on "$n" sh -c 'ls -l /proc/[0-9]*/exe | grep deleted'
	done
	kill "$beats"
	grep -q put beats
	run ! grep -vx put beats
}

@test "fleet: a lost host is restored under its own name" {
	on 2 raftctl put a 1
	echo EVLOG_STORE=/srv/audit >>h1/etc/shoal/env
	on 1 evlog append -q deploy -t Deployed -d version=1
	on 1 shoal backup /root/saved
	mv h1/root/saved .
	lose_host 1
	on 2 raftctl put a 2 --timeout 60s
	exits_with 1 passes_doctor 2
	rm -r h1
	start_host 1
	join 1
	wait_for 60 passes_doctor 1
	[ "$(on 1 raftctl get a)" = 2 ]
	[ "$(on 1 shoal status | grep -c '3 of 3')" -eq 1 ]
	mv saved h1/root/
	exits_with 75 on 1 shoal restore /root/saved
	run_lines 1 "Backup" -e 'stop vigil' -e ^mv
	on 1 shoal restore /root/saved
	run_lines 1 "Backup" 'start vigil'
	grep -x EVLOG_STORE=/srv/audit h1/etc/shoal/env
	[ "$(on 1 evlog -s /srv/audit read deploy -o data)" = '{"version":"1"}' ]
}

is_gone() { all_jobs | grep -w "$1" | grep GONE; }

@test "fleet: a lost host is replaced by one with another name, and no restore brings it back" {
	local n
	on 3 vigil run sweep 24h -- true
	on 3 vigil run invoices 24h -- true
	[ -z "$(cron_runs 3 'vigil check --server')" ]
	all_jobs | grep h3
	run -1 on 1 shoal fleet retire h3
	[[ $output == *'h3 is alive'* ]]
	run -78 on 2 shoal fleet retire h3
	on 1 curl -fsS http://127.0.0.1:8520/ping/KEY/offsite
	on 1 systemctl try-restart vigil # saves the table, as it does every five minutes
	run_lines 1 "Backup" mkdir
	cron_runs 1 'shoal backup'
	on 3 ip route add blackhole 10.0.0.1
	run -1 on 1 shoal fleet retire h3
	[[ $output == *'h3 may be alive'* ]]
	lose_host 3
	sed -i "s/'\$/ --silence 2s'/" h1/etc/default/vigil
	on 1 systemctl try-restart vigil
	wait_for 60 is_gone h3
	sed -i 's/ --silence 2s//' h1/etc/default/vigil
	on 1 systemctl try-restart vigil
	start_host 4
	mv fleet.secret old.secret
	(umask 022 && from_laptop "Replace a lost host") >replaced
	[ "$(sed -n 's/ ran only on h3.*//p' replaced)" = invoices ]
	[ "$(stat -c %a fleet.secret)" = 600 ]
	run ! grep -F 10.0.0.3 h[124]/etc/{default/*,shoal/env}
	run -78 on 2 shoal fleet join <old.secret
	[[ $output == *'newer file'* ]]
	for n in 1 2 4; do wait_for 60 passes_doctor "$n"; done
	run -0 all_jobs
	[[ $output != *h3* ]]
	[ "$(on 4 shoal status | grep -c '3 of 3')" -eq 1 ]

	for _ in first second; do
		run_lines 1 "Backup" -e 'stop vigil' -e ^mv
		exits_with 73 run_lines 1 "Backup" '^shoal restore' # The other stores still exist.
		run_lines 1 "Backup" 'start vigil'
		run -0 all_jobs
		[[ $output == *offsite* && $output != *h3* ]]
	done
	[ -z "$(find h1/lib/shoal/vigil-serve -user root)" ]
}

# reports N JOB: checks that a run on host N reaches the server.
reports() {
	on "$1" vigil run "$2" 24h -- true
	[ -z "$(cron_runs "$1" 'vigil check --server')" ]
	all_jobs | grep -w "$2"
}

@test "fleet: vigil's key and the cluster key are independent of each other" {
	on 2 raftctl put secret 1
	run ! on 2 env SHOAL_KEY_FILE=/etc/shoal/vigil.key raftctl get secret --timeout 2s
	on 2 cp -p /etc/shoal/key old.key
	run -75 on 1 raftctl key change
	[[ $output == *'"Change the cluster key" in shoal-fleet(7)'* && $output != *vigil* ]]
	start_host 9
	join 9 --client
	change_cluster_key 1 2 4
	on 9 dlock deploy true
	[ "$(on 9 stat -c '%G %a' /etc/shoal/key)" = 'shoal 640' ]
	on 2 raftctl key status
	[ "$(on 2 stat -c '%G %a' /etc/shoal/key)" = 'shoal 640' ]
	run ! on 2 env SHOAL_KEY_FILE=old.key raftctl get secret --timeout 2s
	run ! on 2 env SHOAL_KEY_FILE=old.key chordctl ls --timeout 2s
	on 1 systemctl try-restart vigil
	reports 2 after-change
}

@test "fleet: hosts that joined vigil with the cluster key can switch to a separate vigil key" {
	local n
	for n in 1 2; do on "$n" rm /etc/shoal/vigil-hosts.key; done
	on 1 systemctl try-restart vigil
	for n in 1 2; do on "$n" sh -c 'vigil join http://10.0.0.1:8520 </etc/shoal/key'; done
	reports 2 shared-key
	run -75 on 2 raftctl key change
	[[ $output == *'/etc/shoal/vigil.key'*'"Change the key of vigil"'* ]]
	lines_of "Change the key of vigil" | grep -v -e ^systemctl -e '^vigil join' |
	    sed 's/10.0.0.3/10.0.0.9/' | on 1 bash -e
	for n in 1 2 9; do
		run_lines "$n" "Change the key of vigil" -e ^systemctl -e '^vigil join'
	done
	reports 2 own-key
	reports 9 client
}
