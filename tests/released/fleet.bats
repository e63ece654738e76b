# A fleet of the previous release is upgraded as in shoal-fleet(7), while all its hosts are busy.
# shellcheck disable=SC2016 # The shells of the hosts expand the variables.
bats_require_minimum_version 1.5.0

load ../lib/released
load ../packages/lib/spaces

setup() {
	use_previous_release
	spaces_begin
}
teardown() {
	tail alerts errors h?/lib/*.log || :
	spaces_end
	stop_started
}

set_up_previous_fleet() {
	local n
	git -C "$released_top" archive "$release" share | tar -x
	install_programs previous "$released/$release" share
	cp "$B/tests/programs/loadavg_preload.so" .
	for n in 1 2 3; do
		new_disk "h$n" previous
		# A join checks its host, which shares the load of the test machine.
		echo /mnt/loadavg_preload.so >"h$n/etc/ld.so.preload"
		start_host "$n"
	done
	install -m 666 /dev/null alerts
	echo 'command echo "$ALERT" >>/mnt/alerts' >receivers
	with_old from_laptop 'Set up three hosts' -v -e --client
	# The disks are those of the machine that runs the test.
	sed -i 's/--key-file/--no-host &/' h?/etc/cron.d/vigil
	for n in 1 2 3; do wait_for 120 passes_doctor "$n"; done
	: >alerts # A join may have sent a test message.
}

# client_round N KEY: writes, takes a lock, and reports a job from host N.  The mkdir fails if the
# lock has two holders.
client_round() {
	on "$1" vigil run client 1h -- sh -ec '
		raftctl put "load/$1" "$1" --timeout 60s
		chordctl put "load-$1" "$1" --timeout 60s
		dlock -w 120s counter sh -c "mkdir /mnt/held && rmdir /mnt/held"' - "$2" &&
	    cron_runs "$1" 'vigil check --server'
}

# run_client N: records its acknowledged keys in keys.N, until the file `stop` exists.
run_client() {
	local round=0
	until [ -e stop ]; do
		round=$((round + 1))
		if client_round "$1" "$1-$round"; then
			echo "$1-$round" >>"keys.$1"
		else
			echo "round $round of h$1 has failed"
		fi
	done >>errors 2>&1
}

has_lines() { [ "$(wc -l <"$1")" -ge "$2" ]; }

# Waits for further rounds of each client, and runs each host's doctor as cron does.
let_hosts_work() {
	local n
	for n in 1 2 3; do
		wait_for 120 has_lines "keys.$n" $(($(wc -l <"keys.$n") + 3))
		cron_runs "$n" 'shoal doctor'
	done
}

upgrade_host() {
	local daemon
	run_lines "$1" Upgrade
	for daemon in raftd chordd; do
		on "$1" sh -c 'cmp "/proc/$(cat "/run/$1.pid")/exe" "/mnt/local/bin/$1"' - "$daemon"
	done
	let_hosts_work
}

has_all_writes() {
	cat keys.? | on 1 sh -ec 'while read -r key; do
		[ "$(raftctl get "load/$key") $(chordctl get "load-$key")" = "$key $key" ]
	done'
}

server_has_all_runs() {
	local n
	on 1 vigil log -s http://127.0.0.1:8520 -n 100000 --json |
	    jq -r 'select(.job == "client").host' >runs
	for n in 1 2 3; do [ "$(grep -cx "h$n" runs)" = "$(wc -l <"keys.$n")" ]; done
}

@test "a fleet is upgraded host by host under load, without a lost write or a wrong alert" {
	local n
	set_up_previous_fleet
	for n in 1 2 3; do
		: >"keys.$n"
		run_client "$n" 3>&- &
		started $!
	done
	let_hosts_work

	# The host of vigil serve comes first.  The alert stays open while its host is upgraded.
	upgrade_host 1
	exits_with 1 on 3 vigil run payroll 24h -- false
	wait_for 120 has_lines alerts 1
	upgrade_host 2
	upgrade_host 3
	on 3 vigil run payroll 24h -- true
	wait_for 120 has_lines alerts 2

	touch stop
	wait "${children[@]}"
	[ ! -s errors ]
	has_all_writes
	server_has_all_runs
	[ "$(cut -d ' ' -f 1-4 alerts | paste -sd ,)" = \
	    'payroll on h3 failed:,payroll on h3 recovered' ]
	on 1 curl -fsS http://127.0.0.1:8520/v1/problems | jq -e '.count == 0'
}
