# shellcheck shell=bash disable=SC2154
# hosts: installs, starts and breaks hosts. fleet sources this file inside its namespaces.
hosts=(h1 h2 h3 h4 h5)

# install HOST: sets up a new disk with the files that shoal-fleet(7) lists.
install() {
	local disk=$LAB/disk/$1 me=10.0.0.${1#h} file
	mkdir -p "$disk"/etc/{cron.d,default,shoal} "$disk/lib/root"
	cp -p "$LAB/key" "$disk/etc/shoal/key"
	cat >"$disk/etc/shoal/env" <<-END
	FLEET=1
	SHOAL_KEY_FILE=/etc/shoal/key
	RAFTD_STORE=http://10.0.0.1:8500,10.0.0.2:8500,10.0.0.3:8500
	CHORDD_STORE=http://10.0.0.1:8510,10.0.0.2:8510,10.0.0.3:8510
	END
	options "$1" chordd "--listen $me:8510 --bootstrap-expect 3 --join 10.0.0.1:8510"
	case $1 in
	h[123]) options "$1" raftd "--listen $me:8500 --bootstrap-expect 3 --join 10.0.0.1:8500" ;;
	*) touch "$disk/etc/shop" ;; # h4 and h5 take orders
	esac
	[ "$1" != h1 ] || options h1 vigil "--listen $me:8520 --notify \"cat >>$LAB/mail\""
	cp "$here/../../share/cron/shoal" "$here/cron" "$disk/etc/cron.d/"
	for file in /etc/*; do # The other files are links to this machine's /etc.
		[ -e "$disk/etc/${file##*/}" ] || ln -s "/run/etc/${file##*/}" "$disk/etc/"
	done
}
options() { echo "OPTIONS='$3'" >"$LAB/disk/$1/etc/default/$2"; }

# start HOST [rescue]: boots the host. With "rescue", only raftd and chordd start.
start() {
	ip link del "$1" 2>/dev/null || :
	env -i PATH="$PATH" HOME=/var/lib/root LAB="$LAB" MINUTE="$MINUTE" JOBS="$here/jobs" \
	    setsid unshare --fork --pid --mount --net --uts "$here/host" "$@" \
	    </dev/null >>"$LAB/log/$1" 2>&1 &
	until_so "process 1 of $1" pgrep -P $!
	pgrep -P $! >"$LAB/disk/$1.pid"
	ip link add "$1" type veth peer name "to-$1"
	ip link set "to-$1" netns "$(<"$LAB/disk/$1.pid")" name eth0
	ip link set "$1" master switch up
}

# power_off HOST: kills the host. Its link goes down first, so that its peers are not notified.
power_off() {
	ip link set "$1" down
	kill -9 "$(<"$LAB/disk/$1.pid")"
}

# hears HOST on|off: sets whether the host receives packets. It can send packets in either case.
hears() {
	ip link set "$1" type bridge_slave learning "$2" flood "$2" bcast_flood "$2" \
	    mcast_flood "$2" fdb_flush
}

# on HOST COMMAND...: runs the command as root on the host.
on() {
	nsenter --mount --net --pid --uts -t "$(<"$LAB/disk/$1.pid")" env -i PATH="$PATH" \
	    HOME=/var/lib/root TERM="${TERM-dumb}" LAB="$LAB" MINUTE="$MINUTE" "${@:2}"
}

# Succeeds if all hosts are healthy. Recently failed jobs are ignored, because vigil reports them
# until they have succeeded several times.
are_healthy() {
	local host
	for host in "${hosts[@]}"; do
		! on "$host" shoal doctor 2>&1 | grep -qv '^vigil: job' || return
	done
}

join_vigil() {
	# shellcheck disable=SC2016 # the host's shell runs it
	until_so "$1 joins vigil" on "$1" sh -c 'vigil join http://10.0.0.1:8520 </etc/shoal/key'
}

up() {
	local host
	for host in "${hosts[@]}"; do
		install "$host"
		start "$host"
	done
	for host in "${hosts[@]}"; do join_vigil "$host"; done
	until_so "shoal doctor reports no problems" are_healthy
	echo "five hosts are up; '$here/fleet enter h1' opens a shell on h1"
}

status() { on h1 shoal status; }

enter() {
	local host=${1:?which host?}
	shift
	[ $# -gt 0 ] || set -- bash --norc
	on "$host" "$@"
}
