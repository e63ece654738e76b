# Simulated hosts.  Each has a tmpfs as its root directory, with this machine's /usr in it, and its
# own mount, UTS and PID namespaces.  All share the loopback interface of the caller.
#
# The current directory has hosts/HOST, the disk of each host; installed/, the result of
# `make install`; and shared/, which every host sees as /month.

declare -A init_pid=() unshare_pid=() skew=() booted=()

# run_until TIME: runs the hosts up to a time in seconds since 1970.
run_until() {
	local host words=()
	for host in "${!booted[@]}"; do words+=("$host:${skew[$host]-0}:${booted[$host]}"); done
	"$B/tests/programs/month_clock" "$first" "$now" "$1" "${words[@]}"
	now=$1
}

# on HOST COMMAND...: runs a command as root.
on() {
	nsenter --target "${init_pid[$1]}" --mount --uts --pid --root --wd \
	    env -i HOME=/root PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin "${@:2}" </dev/null
}

# write_etc HOST: writes the host's name, time zone, users and groups into ./etc.
write_etc() {
	echo "$1" >etc/hostname
	echo '127.0.0.1 localhost mon locks' >etc/hosts
	printf '%s: files\n' passwd group hosts >etc/nsswitch.conf
	echo /usr/local/lib/month_preload.so >etc/ld.so.preload
	ln -s /usr/share/zoneinfo/"$TZ" etc/localtime
	cp -a /etc/ld.so.cache /etc/alternatives etc/
	cat >etc/passwd <<-END
		root:x:0:0::/root:/bin/sh
		alice:x:1001:1001::/home/alice:/bin/sh
		bob:x:1002:1002::/home/bob:/bin/sh
		shop:x:1003:1003::/nonexistent:/usr/sbin/nologin
	END
	printf '%s\n' root:x:0: alice:x:1001: bob:x:1002: shop:x:1003: \
	    "crontab:x:$(stat -c %g /usr/bin/crontab):" >etc/group
}

# new_disk HOST: creates the host's disk, with a system on which only `make install` has run.
new_disk() {
	local dir
	mkdir -p "hosts/$1"
	mount -t tmpfs -o size=256m,mode=755 disk "hosts/$1"
	(
		cd "hosts/$1" || exit
		mkdir -p dev etc/cron.d home month proc root run srv usr var/lib var/spool/cron
		install -d -m 1777 tmp
		install -d -m 700 -o 1001 -g 1001 home/alice
		install -d -m 700 -o 1002 -g 1002 home/bob
		install -d -m 1730 -g "$(stat -c %g /usr/bin/crontab)" var/spool/cron/crontabs
		for dir in /bin /sbin /lib /lib64; do
			[ ! -e "$dir" ] || ln -s "usr$dir" .
		done
		write_etc "$1"
	)
}

# Runs as the first process of a host.  It hides this machine's memory figures, which must not cause
# an alert.
start_system() { # HOST
	hostname "$1"
	mount --rbind /usr "hosts/$1/usr"
	mount -o remount,bind,ro "hosts/$1/usr"
	mount --bind -o ro installed/usr/local "hosts/$1/usr/local"
	mount --bind shared "hosts/$1/month"
	cd "hosts/$1" || exit
	mount --rbind /dev dev
	mount -t proc proc proc
	cat /proc/sys/kernel/random/uuid >run/month/boot_id
	printf '%s: %d kB\n' MemTotal 4000000 MemAvailable 3000000 >run/month/meminfo
	mount --bind run/month/boot_id proc/sys/kernel/random/boot_id
	mount --bind run/month/meminfo proc/meminfo
	exec env -i "$(command -v chroot)" . /usr/local/sbin/month_cron
}

# ---- The events that are applied to a host from outside.

# event_power_on HOST: boots the host, and first creates its disk if that is missing.
event_power_on() {
	local run=hosts/$1/run
	mountpoint -q "hosts/$1" || new_disk "$1"
	mount -t tmpfs -o mode=1777 run "$run"
	mkdir "$run/month"
	mkfifo -m 666 "$run"/month/{start,ended,hanging}
	booted[$1]=$((now - 30))
	# raftd would mistake each jump of its monotonic clock for a stall.
	[ "$1" != locks ] || booted[$1]=0
	run_until "$now"
	unshare --mount --uts --pid --fork --kill-child \
	    bash -ec "$(declare -f start_system); start_system $1" &
	unshare_pid[$1]=$!
	wait_for 60 test -d "$run/month/booted"
	init_pid[$1]=$(pgrep -P "${unshare_pid[$1]}")
	[ ! -e "hosts/$1/etc/rc.local" ] || on "$1" sh -e /etc/rc.local
}

# event_power_off HOST: kills all processes of the host, and discards its /run.
event_power_off() {
	kill -KILL "${init_pid[$1]}"
	wait "${unshare_pid[$1]}" || :
	unset "booted[$1]" "init_pid[$1]"
	umount "hosts/$1/run"
}

# event_reboot HOST: switches the host off and on again.
event_reboot() {
	event_power_off "$1"
	event_power_on "$1"
}

# A host that is switched off is replaced by a new one with the same name.
event_replace() { # HOST
	umount "hosts/$1"
	event_power_on "$1"
}

# event_clock_jumps HOST MINUTES: moves the host's clock by MINUTES.
event_clock_jumps() {
	skew[$1]=$((${skew[$1]-0} + $2 * 60))
	run_until "$now"
}
