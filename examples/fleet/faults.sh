# shellcheck shell=bash disable=SC2154
# faults: injects the day's faults, and finally destroys all disks. fleet sources this file inside
# its namespaces.

minutes() { sleep $(($1 * MINUTE)); }

# note HOST WHAT: prints an event. It also marks it in the journal and the mail file, so that the
# checks can see which lines came before and after it.
note() {
	printf '%(%T)T  %s %s\n' -1 "$1" "$2"
	echo "$1 $2" >>"$LAB/books/journal"
	echo "-- $1 $2" >>"$LAB/mail"
}

# back HOST: waits until the fleet has recovered by itself after the host's fault has ended.
back() {
	until_so "shoal doctor reports no problems" are_healthy
	note "$1" "has recovered"
	minutes 2
}

reboot() {
	note "$1" "loses its power"
	power_off "$1"
	minutes 3
	start "$1"
	back "$1"
}

fault_reboot() { reboot h2; }
fault_shop() { reboot h4; }
fault_service() { reboot "$(on h5 dlock who counter --json | jq -r 'select(.token).host')"; }
fault_cut() {
	note h3 "is cut off"
	ip link set h3 down
	minutes 8
	ip link set h3 up
	back h3
}
fault_deaf() {
	note h1 "hears no other host"
	hears h1 off
	minutes 8
	hears h1 on
	back h1
}
fault_disk() {
	note h3 "loses its disk"
	power_off h3
	rm -rf "$LAB/disk/h3"
	minutes 3
	install h3
	start h3
	join_vigil h3
	back h3
}

day() {
	local fault
	[ $# -gt 0 ] || set -- reboot cut deaf shop service disk
	for fault; do declare -F "fault_$fault" >/dev/null || die "'$fault' is not a fault"; done
	SECONDS=0 # The alert rate is measured from here.
	note all "have recovered"
	minutes 3
	for fault; do "fault_$fault"; done
	touch "$LAB/books/closed"
	until_so "all orders are shipped" are_done
	minutes 3
	count_day
	note all "lose their disks"
	lose_all
	count_restored
	show_promises || die "a guarantee was violated"
	echo "the hosts are restored and idle; '$here/fleet down' removes them"
}

are_done() {
	local host
	for host in h4 h5; do on "$host" evlog cursor lag --all --max 0 -q || return; done
}

# state HOST: prints the data that a backup must restore.
state() {
	# shellcheck disable=SC2016 # the host's shell runs it
	on "$1" sh -c 'raftctl export settings/; chordctl export | sort; [ ! -e /etc/shop ] || {
		evlog read --all; sagarun list; }'
}

# Uses a resource outside the fleet that rejects tokens older than the newest it has seen.
use_fence() { on "$1" dlock till dlock fence "$LAB/books/till" true; }

lose_all() {
	local host snapshots
	for host in h1 h2 h3; do use_fence "$host"; done
	for host in "${hosts[@]}"; do state "$host" >"$LAB/books/$host.before"; done
	# Retry, because cron may be running a backup now. h1's backup includes the shared stores.
	until_so "a backup of h1" on h1 shoal backup --shared "$LAB/backup"
	for host in "${hosts[@]:1}"; do
		until_so "a backup of $host" on "$host" shoal backup "$LAB/backup"
	done
	shut_down
	for host in "${hosts[@]}"; do
		rm -rf "$LAB/disk/$host"
		install "$host"
		start "$host" rescue
	done
	until_so "a new cluster" on h1 raftctl status
	# cron may have made a newer backup of h1, without the shared stores.
	snapshots=("$LAB"/backup/h1/*/raftd.snap)
	{
		on h1 shoal restore --shared "${snapshots[-1]%/*}"
		for host in "${hosts[@]:1}"; do on "$host" shoal restore "$LAB/backup"; done
	} >"$LAB/log/restore"
}

# shut_down: stops all hosts cleanly. Each host records how many processes remain after a minute.
shut_down() {
	local host
	for host in "${hosts[@]}"; do kill "$(<"$LAB/disk/$host.pid")"; done
	for host in "${hosts[@]}"; do
		until_so "$host ends" eval "! kill -0 $(<"$LAB/disk/$host.pid")"
	done
}
