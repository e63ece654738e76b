# Runs the commands of shoal-fleet(7) unchanged on three machines with systemd.
# tests/packages/servers/fleet.bats covers more of the commands, without systemd.
bats_require_minimum_version 1.5.0

load lib/hosts
load ../lib/released

# A lost host is reported after up to ten minutes.
# shellcheck disable=SC2034
BATS_TEST_TIMEOUT=1500

setup_file() { hosts_build; }
setup() { hosts_setup; }
teardown() { hosts_teardown; }

# holds N LOCK: succeeds if host N holds the lock.
holds() { on 3 dlock who "$2" | grep "^holds .* h$1 "; }

@test "three hosts are set up as in shoal-fleet(7), and a lost host is replaced" {
	local n begin
	for n in 1 2 3; do start_host "$n"; done
	begin=$SECONDS
	set_up_fleet | grep -x 'ssh -L 8520:127.0.0.1:8520 root@10.0.0.1'
	echo "# three healthy hosts: $((SECONDS - begin)) s" >&3
	for n in 1 2 3; do run_lines "$n" "Firewall"; done

	# An ordinary user's job runs on one host.
	for n in 1 2 3; do
		on "$n" useradd -m app
		run_lines "$n" "Ordinary users"
		on "$n" runuser -u app -- env TZ="$noon_zone" dlock --once=1d report echo ran
	done | grep -cx ran | grep -x 1

	# All hosts share their locks, although no environment variable names the store.
	on 1 env TZ="$noon_zone" dlock --once=1d nightly true
	on 3 env TZ="$noon_zone" dlock --once=1d nightly false
	on 2 shoal jobs | grep nightly

	# A result that one host has cached is a hit on another host.
	for n in 1 2; do
		run_lines "$n" "Files and a shared cache"
		on "$n" dcache run 1h --key host -- hostname
	done | grep -cx h1 | grep -x 2

	# A fleet service runs on one host, and moves to the other host when it is stopped.
	for n in 1 2; do
		on "$n" sh -ec 'echo "COMMAND=/usr/bin/sleep infinity" >/etc/default/dlock@clock
			systemctl enable --now dlock@clock'
	done
	wait_for 60 holds 1 clock
	on 1 systemctl stop dlock@clock
	run ! on 1 systemctl is-failed dlock@clock
	wait_for 60 holds 2 clock
	wait_for 60 on 2 sh -c 'grep -qsx sleep /proc/[0-9]*/comm'
	on 2 systemctl kill --kill-who=main dlock@clock
	wait_for 60 on 2 sh -c 'systemctl show -P NRestarts dlock@clock | grep -qx 1'
	wait_for 60 holds 2 clock

	# Cron on host 2 reports to vigil on host 1, whose unit must let a setuid program send mail.
	exits_with 3 on 2 vigil run report 24h -- sh -c 'echo no paper; exit 3'
	wait_for 240 on 1 grep -rq 'no paper' /var/mail
	on 2 vigil run report 24h -- true

	for n in 1 2 3; do
		run_lines "$n" "Upgrade"
		on "$n" dpkg-query -W shoal-server | grep '+1$'
	done

	# The service keeps its lock while the key changes.
	on 2 systemctl reload raftd chordd
	on 2 cp -p /etc/shoal/key old.key
	change_cluster_key 1 2 3
	on 2 raftctl key status
	run ! on 2 sh -c 'journalctl -u dlock@clock | grep lost'
	on 2 sh -c 'cat old.key >>/etc/shoal/key'
	run ! on 2 systemctl reload raftd
	on 2 sed -i 2d /etc/shoal/key

	on 2 raftctl put a 1
	lose_host 3
	on 1 raftctl put a 2 --timeout 60s
	exits_with 1 passes_doctor 1
	rm -r h3
	start_host 3
	on 1 shoal fleet show >fleet.secret
	join 3
	[ "$(on 3 raftctl get a)" = 2 ]
}

# add_service NAME COMMAND [SETTING]...: starts dlock@NAME on host 1, with a drop-in.
add_service() {
	local dir=h1/etc/systemd/system/dlock@$1.service.d
	mkdir -p "$dir"
	printf '%s\n' '[Service]' "${@:3}" >"$dir/test.conf"
	echo "COMMAND=$2" >"h1/etc/default/dlock@$1"
	on 1 systemctl start "dlock@$1"
}

# doctor_lists NAMES: succeeds if shoal doctor reports exactly these services, each once.
doctor_lists() {
	[ "$(on 1 shoal doctor --json | jq -r .id | sed -n 's|^dlock/service/||p' | sort | xargs)" \
	    = "$1" ]
}

unit_has() { [ "$(on 1 systemctl show -P "$2" "dlock@$1")" = "$3" ]; }

@test "doctor reports each dlock@ service that cannot run, and no healthy or stopped service" {
	local failing=(chmod empty nofile state typo user zero)
	start_host 1
	on 1 useradd -m app
	# shellcheck disable=SC2016 # the service's own argument
	printf '#!/bin/sh\ntrap "exit $1" TERM\n: >"/run/ready$1"\nsleep infinity &\nwait\n' |
	    tee h1/usr/local/bin/service >h1/usr/local/bin/not-executable
	chmod +x h1/usr/local/bin/service

	add_service healthy '/usr/local/bin/service 0'
	add_service stopped '/usr/local/bin/service 1'
	wait_for 60 on 1 test -e /run/ready0 -a -e /run/ready1
	add_service standby '' ExecStart= 'ExecStart=dlock --restart=always healthy sleep infinity'
	on 1 systemctl stop dlock@stopped
	unit_has stopped ActiveState failed
	on 1 systemctl kill --kill-who=main dlock@healthy
	wait_for 60 unit_has healthy NRestarts 1
	doctor_lists ''

	add_service chmod /usr/local/bin/not-executable
	add_service typo /usr/local/bin/servcie
	add_service zero /usr/bin/true
	add_service empty ''
	add_service user /usr/bin/false User=app
	add_service state /usr/bin/false StateDirectory=state
	on 1 systemctl start dlock@nofile || :
	wait_for 120 doctor_lists "${failing[*]}"
	on 1 dlock doctor -q
	unit_has chmod ActiveState active

	on 1 systemctl stop "${failing[@]/#/dlock@}"
	on 1 systemctl reset-failed dlock@empty
	doctor_lists ''
}

# examine N...: runs the hosts' doctors and checks, without waiting for cron.
examine() {
	local n
	for n; do
		cron_runs "$n" 'shoal doctor' || :
		cron_runs "$n" 'vigil check --server'
	done
}

mail_has() { on 1 grep -rq "$1" /var/mail; }
server_lists() { on 1 curl -fsS http://127.0.0.1:8520/v1/problems | jq -e "$1"; }

@test "a lost host is one alert, although its member and its ring node are lost with it" {
	local n
	for n in 1 2 3; do start_host "$n"; done
	for n in 1 2 3; do mkdir -p "h$n/etc/shoal"; done
	set_up_by_hand
	for n in 1 2 3; do wait_for 120 passes_doctor "$n"; done
	sed -i 's/--notify/--silence 130s &/' h1/etc/default/vigil
	on 1 systemctl restart vigil
	examine 1 2 3

	lose_host 3
	on 1 raftctl put a 1 --timeout 60s
	examine 1 2
	server_lists 'any(.problems[]; .id == "raftd/member/h3")'
	wait_for 300 mail_has 'h3 is gone'
	examine 1 2
	server_lists 'all(.problems[]; .job == null)'

	start_host 3
	for n in 1 2 3; do wait_for 120 passes_doctor "$n"; done
	examine 3 1 2
	wait_for 120 mail_has 'h3 came back'
	exits_with 3 on 2 vigil run last 24h -- sh -c 'echo no paper; exit 3'
	examine 2
	wait_for 120 mail_has 'no paper'
	run ! mail_has 'raftd\|chordd'
}

has_alert() { grep -s -h "$1" h[1-4]/var/lib/alerts; }
started_at() { for n; do on "$n" systemctl show -P InvocationID raftd chordd vigil; done; }

# loses N PATTERN SURVIVOR: sets up a fleet and powers off host N.  That must cause one alert, and a
# failed job of another host must cause a second alert.
loses() {
	local n
	for n in 1 2 3; do
		start_host "$n"
		install -m 666 /dev/null "h$n/var/lib/alerts"
	done
	# shellcheck disable=SC2016 # vigil sets the variable.
	echo 'command jq -r ".alerts[].annotations.summary" "$VIGIL_JSON" >>/var/lib/alerts' \
	    >receivers
	from_laptop 'Set up three hosts' -v -e --client
	examine 1 2 3
	wait_for 120 server_knows vigil@h2
	lose_host "$1"
	wait_for 600 has_alert "$2"
	on "$3" raftctl put a 1 --timeout 60s
	cron_runs "$3" 'shoal doctor' || :
	exits_with 1 on "$3" vigil run payroll 24h -- false
	wait_for 180 has_alert payroll
	# The load of a container is that of the machine that runs the tests.
	has_alert . | grep -v 'load\|test message' | tee alerts
	[ "$(wc -l <alerts)" = 2 ]
	on "$3" vigil forget payroll
}
server_knows() { on 1 curl -fsS http://127.0.0.1:8520/metrics | grep "host=\"$1\""; }

@test "the loss of the third host is one alert" { loses 3 'h3 is gone' 1; }
@test "the loss of the second host and its peer server is one alert" { loses 2 'h2 is gone' 1; }

@test "the loss of the first host is one alert, and a host with a new address replaces it" {
	local n before
	loses 1 'h1 is gone' 3
	start_host 4
	install -m 666 /dev/null h4/var/lib/alerts
	on 2 shoal fleet show 10.0.0.2 10.0.0.3 10.0.0.4 >fleet.secret
	for n in 2 3 4; do join "$n"; done
	on 4 shoal fleet retire 10.0.0.1
	on 2 curl -fsS http://127.0.0.1:8520/v1/problems |
	    jq -e 'all(.problems[]; .kind != "gone")'
	start_host 9
	from_laptop 'Set up three hosts' -e --client
	on 9 dlock deploy true
	before=$(started_at 2 3 4)
	for n in 2 3 4; do join "$n" | head -n 1 | grep -x 'this host has already joined'; done
	[ "$(started_at 2 3 4)" = "$before" ]
}

@test "hosts with a second interface join at the same time, and refuse a wrong file or unit" {
	local n pids=()
	for n in 1 2 3; do
		start_host "$n"
		ip -n "$bridge.$n" link add lan up type veth peer name other
		ip -n "$bridge.$n" addr add "192.168.7.$n/24" dev lan
	done
	echo 'command true' >receivers
	shoal fleet new 10.0.0.{1,2,3} --receivers receivers | sed 's/$/\r/' >fleet.secret
	head -n -1 fleet.secret | exits_with 65 on 1 shoal fleet join
	on 1 systemctl mask raftd
	run -78 join 1
	[[ $output == *'systemctl unmask raftd'* && ! -e h1/etc/shoal/key ]]
	on 1 systemctl unmask raftd
	on 1 systemctl stop cron
	run -78 join 1
	[[ $output == *'cron is not running'* && ! -e h1/etc/shoal/key ]]
	on 1 systemctl start cron
	for n in 1 2 3; do
		join "$n" >"out$n" 3>&- &
		pids+=($!)
	done
	for n in "${pids[@]}"; do wait "$n"; done
	grep '^The fleet is healthy' out?
	run ! grep 192.168 h?/etc/default/*
	shoal fleet new 10.0.0.{1,2,3} --receivers receivers | exits_with 78 on 2 shoal fleet join
	passes_doctor 2
}

@test "a fleet that was set up by hand with the previous release is upgraded and adopted" {
	local n before
	use_previous_release
	for n in 1 2 3; do
		start_host "$n"
		find "$released/$release/bin" -type f -exec cp -t "h$n/usr/bin" {} +
		cp "$released/$release"/libexec/* "h$n/usr/libexec/shoal/"
		mkdir -p "h$n/etc/shoal"
	done
	set_up_by_hand
	for n in 1 2 3; do wait_for 120 passes_doctor "$n"; done
	on 1 raftctl put a 1
	for n in 1 2 3; do run_lines "$n" "Upgrade"; done
	before=$(on 1 systemctl show -P InvocationID raftd vigil)
	on 3 shoal fleet show >fleet.secret
	for n in 1 2 3; do join "$n" | grep '^The fleet is healthy'; done
	# Only chordd restarts, because it gets the tokens of raftd.
	[ "$(on 1 systemctl show -P InvocationID raftd vigil)" = "$before" ]
	grep -e --tokens-from h3/etc/default/chordd
	[ "$(on 2 raftctl get a)" = 1 ]
	on 2 systemctl is-active vigil
}

@test "vigil's unit serves TLS with tokens from files that only root can read" {
	start_host 1
	shoal fleet new 10.0.0.1 >fleet.secret
	join 1
	on 1 sh -ec 'umask 077; vigil keygen --tls 10.0.0.1
		mv 10.0.0.1.pem /etc/shoal/vigil-tls.pem; mv 10.0.0.1.key /etc/shoal/vigil-tls.key
		raftctl token add ops write --file /etc/shoal/vigil-tokens >token'
	sed -i "s|'\$| --tls-cert /etc/shoal/vigil-tls.pem --tls-key=/etc/shoal/vigil-tls.key&|
		s|'\$| --token-file /etc/shoal/vigil-tokens&|" h1/etc/default/vigil
	on 1 systemctl restart vigil
	on 1 env SHOAL_CA_FILE=ca.pem SHOAL_TOKEN_FILE=token vigil notify -s https://10.0.0.1:8520
	on 1 systemctl reload vigil
	token=$(on 1 raftctl token add more read --file /etc/shoal/vigil-tokens)
	wait_for 60 on 1 env SHOAL_TOKEN="$token" vigil notify -s http://127.0.0.1:8520
	on 1 systemctl reload vigil
	on 1 sh -c 'echo >>/etc/shoal/vigil-tls.key'
	run ! on 1 systemctl reload vigil
}

@test "the units admit root but no other local user, and apply changed tokens and receivers" {
	local name file port token
	replies() {
		[ "$(on 1 "${@:2}" -s -o /dev/null -w '%{http_code}' "$url")" = "$1" ]
	}
	has_restarted() { [ "$(on 1 systemctl show -P NRestarts "$1")" = 1 ]; }
	start_host 1
	for name in raftd:8500/v1/agent/self chordd:8510/v1/node vigil:8520/v1/jobs; do
		url=http://127.0.0.1:${name#*:} name=${name%:*}
		file=/etc/shoal/$name-tokens port=${url:17:4}
		echo "OPTIONS='--listen 127.0.0.1:$port'" >"h1/etc/default/$name"
		on 1 systemctl start "$name"
		wait_for 60 replies 200 curl
		replies 403 setpriv --reuid 61500 curl

		on 1 raftctl token add first read --file "$file"
		sed -i "s|'\$| --token-file $file&|" "h1/etc/default/$name"
		on 1 systemctl restart "$name"
		token=$(on 1 raftctl token add second read --file "$file")
		wait_for 60 replies 200 curl -H "Authorization: Bearer $token"
		on 1 systemctl kill -s KILL "$name"
		wait_for 60 has_restarted "$name"
		wait_for 60 replies 200 curl -H "Authorization: Bearer $token"
		on 1 raftctl token rm second --file "$file"
		wait_for 60 replies 403 curl -H "Authorization: Bearer $token"
		on 1 systemctl reload "$name"
	done
	(umask 077 && echo 'command true' >h1/etc/shoal/vigil-receivers)
	wait_for 60 on 1 cmp /etc/shoal/vigil-receivers /run/shoal-vigil/receivers
	on 1 systemctl stop raftd chordd vigil
	[ -z "$(on 1 systemctl list-units --no-legend 'shoal-files@*')" ]
}
