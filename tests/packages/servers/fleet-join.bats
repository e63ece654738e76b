# shoal fleet on hosts that are made of namespaces.  Each test starts its own hosts.
bats_require_minimum_version 1.5.0

load ../lib/spaces
load ../../lib/released_stores

setup_file() { spaces_begin; }
teardown_file() { spaces_end; }
setup() {
	spaces_setup
	echo 'command true' >receivers
}
teardown() { remove_hosts; }

remove_hosts() {
	local file
	for file in h?.pid; do [ ! -s "$file" ] || lose_host "${file//[^0-9]/}"; done
	rm -rf h?
}

start_hosts() { for n; do start_host "$n"; done; }
new() { shoal fleet new "$@" --receivers receivers >fleet.secret; }
is_healthy() { grep '^The fleet is healthy'; }
files_of() { find "h$1/etc" -type f -printf '%p %T@ %m %G\n' | sort; }
reports_lost_records() { on 1 chordctl check --json | grep '"id":"lost'; }
finds_lost_nodes() {
	on "$1" shoal doctor --json | jq -r .id >ids
	grep ^raftd/member/ ids && grep ^chordd/node/ ids
}
is_gone() { on 1 vigil ls -s http://127.0.0.1:8520 | grep -w "$1" | grep GONE; }
daemons_of() { on "$1" sh -c 'cat /run/*.pid'; }
as_app() { on "$1" setpriv --reuid 61500 --regid 61500 --clear-groups env -C / HOME=/ "${@:2}"; }

is_refused_by_ring_node() {
	as_app 9 SHOAL_TOKEN_FILE=/etc/ci.token chordctl get -s "http://10.0.0.$1:8510" shop/2
	[ $? -eq 77 ]
}

# refused PATTERN N [OPTION]...: the join fails with this message, and changes no file.
refused() {
	local before
	before=$(files_of "$2")
	run -78 join "${@:2}"
	echo "$output"
	[[ $output == *$1*'nothing was changed' && $(files_of "$2") == "$before" ]]
}

# bats test_tags=quick
@test "a fleet of one host lets the members of its group take cluster locks" {
	start_host 1
	echo app:x:61500:61500::/home/app:/bin/sh >>h1/etc/passwd
	echo SHOAL_TRACE=0 >h1/etc/shoal/env
	echo shoal:x:61600: >>h1/etc/group # A purge of the package leaves this group.
	new 10.0.0.1
	run -0 join 1 --dry-run
	[[ $output == *'write /etc/shoal/key'*'--replicas 1'* && ! $output =~ [0-9a-f]{64} ]]
	[ ! -e h1/etc/shoal/key ]
	(umask 077 && join 1) | is_healthy
	grep -x SHOAL_TRACE=0 h1/etc/shoal/env
	grep -x 'shoal:x:[0-9]*:' h1/etc/group
	on 1 setpriv --reuid 61500 --regid 61500 --groups "$(stat -c %g h1/etc/shoal/key)" \
	    dlock --once report true
	on 1 dlock jobs | grep report
	run ! on 1 setpriv --reuid 61500 --regid 61500 --clear-groups dlock report true
	[[ $output == *"group 'shoal'"* ]]
	on 1 shoal fleet show | cmp - fleet.secret

	on 1 env VIGIL_HOST=old vigil check -s /root/old --no-host --server http://127.0.0.1:8520
	on 1 shoal fleet retire old
	run -1 on 1 shoal fleet retire old
}

@test "a team needs only its token, on a host of the fleet and on another machine" {
	local n
	start_hosts 1 2 3 9
	new 10.0.0.{1,2,3}
	for n in 1 2 3; do join "$n"; done
	run_lines 1 'A team' -v '^[A-Z_]*='
	for n in 2 9; do install -m 600 -o 61500 h1/root/ci.token "h$n/etc/ci.token"; done
	lines_of 'A team' | sed -n 's,/home/ci,/etc,; /^[A-Z_]*=/p' >h9/etc/shoal/env
	for n in 2 9; do
		team() { as_app "$n" SHOAL_TOKEN_FILE=/etc/ci.token "$@"; }
		team dlock shop/deploy chordctl put "shop/$n" 1
		team chordctl ls shop/ | grep -x shop/2
		run -77 team dlock other true
		run -77 team chordctl put other 1
	done
	on 3 raftctl token rm ci
	for n in 1 2 3; do wait_for 60 is_refused_by_ring_node "$n"; done
	# A token for another daemon does not lock root out of the ring.
	on 1 env SHOAL_TOKEN=other chordctl put other 1
	join 1 | grep -x 'this host has already joined'
}

@test "join checks the host before it changes anything" {
	start_hosts 1 2
	new 10.0.0.1 10.0.0.2 10.0.0.3
	refused 'omit --client' 1 --client
	on 1 ip addr add 10.0.0.3/32 dev lo
	refused 'both 10.0.0.1 and 10.0.0.3' 1
	on 1 ip addr del 10.0.0.3/32 dev lo
	mkdir -p h1/lib/shoal/raftd/wal
	refused 'raftd has data' 1
	rm -r h1/lib/shoal/raftd
	echo "OPTIONS='--listen 127.0.0.1:8510'" >h1/etc/default/chordd
	refused 'without this fleet' 1
	rm h1/etc/default/chordd
	echo RAFTD_STORE=http://10.0.0.7:8500 >h1/etc/shoal/env
	refused 'another value for RAFTD_STORE' 1
	rm h1/etc/shoal/env
	echo DLOCK_STORE=/old >h1/etc/shoal/env
	refused 'DLOCK_STORE in /etc/shoal/env names a directory' 1
	rm h1/etc/shoal/env
	on 1 touch /run/cron.stopped
	refused 'cron is not running' 1
	on 1 rm /run/cron.stopped
	echo 'command false' >h1/etc/shoal/vigil-receivers
	refused 'has a receiver that this file lacks' 1
	rm h1/etc/shoal/vigil-receivers
	on 1 socat TCP-LISTEN:8500,fork,reuseaddr /dev/null >/dev/null 2>&1 3>&- &
	wait_for 60 on 1 socat /dev/null TCP:10.0.0.1:8500
	refused 'port 8500, which is in use' 1
	lose_host 1
	start_host 1

	echo shoal:x:61600:app >>h2/etc/group
	refused "'shoal' already has users" 2
	sed -i /^shoal:/d h2/etc/group
	run -0 join 2
	[[ $output == *'10.0.0.1 has not joined'*'10.0.0.3 has not'* ]]
	on 1 hostname h2
	refused "also named 'h2'" 1
	new 10.0.0.1 10.0.0.2 10.0.0.3
	refused 'has another key' 2
	refused '10.0.0.2 does not belong' 1
	new 10.0.0.7
	refused "none of the fleet's addresses" 1
	printf '127.0.1.1 a\n' >h1/etc/hosts
	new a b c
	refused 'a means 127.0.1.1' 1
}

@test "five hosts join at the same time, with names, IPv6, a second interface and CR LF" {
	local n call=0 pids=()
	needs strace
	start_hosts 1 2 3 4 5 9
	for n in 1 2 3 4 5 9; do
		printf '%s\n' '10.0.0.1 one' '10.0.0.3 three.example' >"h$n/etc/hosts"
		on "$n" ip addr add "fd00::$n/64" dev eth0 nodad
		on "$n" ip addr add "192.168.7.$n/32" dev lo
	done
	new one fd00::2 three.example '[fd00::4]' 10.0.0.5
	sed -i 's/$/\r/' fleet.secret
	for n in 1 2 3 4 5; do
		join "$n" >"out$n" 2>&1 3>&- &
		pids+=($!)
	done
	for n in "${pids[@]}"; do wait "$n" || echo "a join has exited with status $?" >>out0; done
	cat out?
	[ ! -e out0 ]
	cat out? | is_healthy
	join 9 --client | is_healthy
	[ -z "$(ls h9/etc/default)" ]
	on 9 dlock deploy true
	on 9 vigil run report 24h -- true
	[ -z "$(cron_runs 9 'vigil check --server')" ]
	on 1 vigil ls -s http://127.0.0.1:8520 | grep h9
	run -1 on 1 shoal fleet retire h9
	# The mute of h3 covers its nodes, although the fleet lists it as three.example.
	cron_runs 3 'vigil check --server'
	on 1 vigil mute -s http://127.0.0.1:8520 --host h3 1h
	lose_host 3
	on 1 raftctl put a 1 --timeout 60s
	wait_for 60 finds_lost_nodes 9
	cron_runs 9 'shoal doctor' || :
	cron_runs 9 'vigil check --server'
	on 1 curl -fsS http://127.0.0.1:8520/v1/problems | tee problems
	jq -e '[.problems[] | select(.job) | .muted != null] | length > 1 and all' problems
	sed -i "s/'\$/ --silence 2s'/" h1/etc/default/vigil
	on 1 systemctl try-restart vigil
	wait_for 60 is_gone h3
	# A retire that is killed before it starts any of its programs is completed later.
	until on 1 strace -o /dev/null -e "inject=memfd_create:signal=KILL:when=$((++call))" \
	    shoal fleet retire three.example; do [ "$call" -lt 50 ]; done
	[ "$call" -gt 6 ]
	[ "$(on 1 raftctl status --json | jq '.members | length')" = 4 ]

	for n in $(seq 40); do on 1 chordctl put "key$n" 1; done
	for n in 2 4 5; do on "$n" sh -c 'kill -STOP "$(cat /run/chordd.pid)"'; done
	for n in 2 4; do on "$n" sh -c 'kill -KILL "$(cat /run/chordd.pid)"'; done
	lose_host 5
	wait_for 60 reports_lost_records
	on 1 raftctl put a 2 --timeout 60s
	run -1 on 1 shoal fleet retire h5
	[[ $output == *'has lost records'* ]]
}

@test "a fleet that was set up by hand keeps its options, and only its ring restarts for tokens" {
	local n before
	others() { for n in 1 3; do on "$n" sh -c 'cat /run/[rv]*.pid /etc/default/[rv]*'; done; }
	start_hosts 1 2 3
	install -m 666 /dev/null mails
	set_up_by_hand
	sed -i "s/'\$/ --listen 127.0.0.1:8510'/" h3/etc/default/chordd
	wait_for 60 on 1 chordctl put a 1
	before=$(others)
	on 3 shoal fleet show --receivers /mnt/receivers >fleet.secret
	for n in 1 2 3; do join "$n" | is_healthy; done
	[ "$(others)" = "$before" ]
	grep -e '--tokens-from .* --listen 127.0.0.1:8510' h3/etc/default/chordd
	grep -e '--tokens-from http://10.0.0.1:8500,10.0.0.2:8500,10.0.0.3' h1/etc/default/chordd
	[ "$(on 1 chordctl get a)" = 1 ]
	grep -e '--peer http://10.0.0.1:8520' h2/etc/default/vigil

	echo 'command true 2' >h2/etc/shoal/vigil-receivers
	sed -i "s/'\$/ --replicas 1'/" h2/etc/default/chordd
	before=$(files_of 2 && daemons_of 2)
	join 2 | grep -x 'this host has already joined'
	[ "$(files_of 2 && daemons_of 2)" = "$before" ]
	on 2 shoal fleet show >fleet.secret
	join 1
	grep -x 'command true 2' h1/etc/shoal/vigil-receivers
}

@test "the ring gets no tokens from a raftd that has a token file" {
	start_host 1
	new 10.0.0.1
	join 1
	sed -i "s|'\$| --token-file /etc/shoal/raftd-tokens'|" h1/etc/default/raftd
	sed -i 's/ --tokens-from [^ ]*:8500//' h1/etc/default/chordd
	join 1 --dry-run >plan
	run -1 grep -e --tokens-from plan
}

@test "a corrected file restarts the nodes that wait for a mistyped member" {
	start_hosts 1 2 3
	run -64 new 10.0.0.1 10.0.0.2 10.0.0.256
	new 10.0.0.1 10.0.0.22 10.0.0.33
	join 1
	sed -i -e '1i MAILTO=ops' -e 's/--key-file/--disk 95% &/' h1/etc/cron.d/vigil
	cp h1/etc/cron.d/vigil cron
	on 1 shoal fleet show 10.0.0.1 10.0.0.2 10.0.0.3 >fleet.secret
	join 1 | grep -x 'run systemctl stop raftd'
	cmp cron h1/etc/cron.d/vigil
	join 2
	join 3 | is_healthy
}

# With three members, the ring names a missing node only as the fleet lists it.
@test "a host's mute covers its ring node, although the fleet lists it under another name" {
	local n
	start_hosts 1 2 3
	for n in 1 2 3; do echo '10.0.0.3 three.example' >"h$n/etc/hosts"; done
	new 10.0.0.1 10.0.0.2 three.example
	for n in 1 2 3; do join "$n"; done
	cron_runs 3 'vigil check --server'
	on 1 vigil mute -s http://127.0.0.1:8520 --host h3 1h
	on 3 systemctl stop chordd
	wait_for 60 exits_with 1 passes_doctor 1
	cron_runs 1 'shoal doctor' || :
	cron_runs 1 'vigil check --server'
	on 1 curl -fsS http://127.0.0.1:8520/v1/problems | tee problems
	jq -e '[.problems[] | select(.job) | .muted != null] | length > 0 and all' problems
}

@test "join fails unless the server gets a report and each receiver accepts a test message" {
	start_hosts 1 9
	echo 'command test -e /mnt/up && cat >>/mnt/got' >receivers
	install -m 666 /dev/null got
	new 10.0.0.1
	run -1 join 1
	[[ $output == *'command-1: failed'* && $output != *healthy* ]]
	touch up
	join 1 | is_healthy
	grep 'test message from vigil on h1' got
	on 9 nft 'add table ip t; add chain ip t c { type filter hook output priority 0; };
	    add rule ip t c tcp dport 8520 reject with tcp reset'
	run -1 join 9 --client
	[[ $output == *'cannot report to the vigil server'* ]]
	on 9 nft flush ruleset
	join 9 --client | is_healthy
	on 1 curl -fsS http://127.0.0.1:8520/metrics | grep 'last_heard.*host="h9"'
}

@test "without receivers, join says where alerts go, and hosts keep sending them" {
	start_host 1
	shoal fleet new 10.0.0.1 >fleet.secret
	run -0 join 1
	[[ $output == *'cron mails its alerts to root'* ]]
	on 1 test -x /usr/sbin/sendmail || [[ $output == *'reach nobody'* && $output != *healthy* ]]
	exits_with 1 on 1 vigil run payroll 1d -- false
	cron_runs 1 'vigil check --server' | grep '^payroll on h1 failed'
}

# reported PATTERN N...: runs the checks of these hosts, and succeeds if an alert matches.
reported() {
	local n
	for n in "${@:2}"; do [ -z "$(cron_runs "$n" 'vigil check --server')" ] || return; done
	grep "$1" alerts
}
standby_has_mute() { on 2 vigil ls -s http://127.0.0.1:8520 | grep 'quiet.*muted'; }

@test "while the first host is down, the second host keeps mutes and resolves alerts" {
	local n
	start_hosts 1 2 3
	for n in 1 2 3; do echo '10.0.0.1 one' >"h$n/etc/hosts"; done
	install -m 666 /dev/null alerts
	echo 'command cat >>/mnt/alerts' >receivers
	new one 10.0.0.{2,3}
	for n in 1 2 3; do join "$n"; done
	sed -i 's/--key-file/--no-host &/' h?/etc/cron.d/vigil
	sed -i "s/'\$/ --silence 20s --gather 0'/" h2/etc/default/vigil
	on 2 systemctl try-restart vigil
	on 3 vigil run quiet 1d -- true
	exits_with 1 on 3 vigil run early 1d -- false
	wait_for 60 reported '^early on h3 failed' 1 2 3
	on 1 vigil mute -s http://127.0.0.1:8520 quiet 1h
	wait_for 60 standby_has_mute

	lose_host 1
	on 3 raftctl put a 1 --timeout 60s
	wait_for 60 finds_lost_nodes 3
	cron_runs 3 'shoal doctor' || :
	for n in quiet payroll; do exits_with 1 on 3 vigil run "$n" 1d -- false; done
	wait_for 120 reported '^h1 is gone' 2 3
	wait_for 60 reported '^payroll on h3 failed' 2 3
	for n in early payroll; do
		on 3 vigil run "$n" 1d -- true
		wait_for 60 reported "^$n on h3 recovered" 2 3
	done
	[ "$(grep -c '^early on h3 failed' alerts)" = 1 ]
	run ! grep 'quiet\|raftd\|chordd\|vigil@' alerts

	start_host 1
	on 1 systemctl start vigil
	wait_for 60 reported '^h1 came back' 1 2 3
}

@test "a fleet of one host grows to three, and keeps its data" {
	start_hosts 1 2 3
	new 10.0.0.1
	join 1
	on 1 raftctl put a 1
	on 1 chordctl put b 2
	on 1 shoal fleet show 10.0.0.2 10.0.0.3 10.0.0.1 >fleet.secret
	join 2
	join 1
	join 3 | is_healthy
	[ "$(on 3 raftctl get a) $(on 3 chordctl get b)" = '1 2' ]
	lose_host 2
	lose_host 3
	wait_for 60 exits_with 1 on 1 raftctl status
	run -1 on 1 shoal fleet retire h3
	[[ $output == *'no quorum'* ]]
}

# join prints a line before each step, so strace can kill it between any two steps.
@test "a join that is killed before any of its steps is completed by the next join" {
	local step steps
	needs strace
	new 10.0.0.1
	start_host 1
	steps=$(join 1 --dry-run | grep -c '^[a-z]')
	[ "$steps" -gt 10 ]
	for ((step = 2; step <= steps; step++)); do
		run ! on 1 strace -o /dev/null -e "inject=write:signal=KILL:when=$step" \
		    shoal fleet join <fleet.secret
		[ ! -e h1/etc/shoal/fleet ]
		join 1 | is_healthy
		[ "$(on 1 stat -c '%G %a' /etc/shoal/key)" = 'shoal 640' ]
		join 1 --dry-run | grep -x 'this host has already joined'
		remove_hosts
		start_host 1
	done
}

save_released_file() { cp fleet.secret "../released-${PWD##*/}"; }

@test "a host joins with the file that a release has written" {
	each_release save_released_file fleet.secret
	for file in released-*; do
		cp "$file" fleet.secret
		start_host 1
		join 1 | is_healthy
		on 1 shoal fleet show | cmp - "$file"
		remove_hosts
	done
}
