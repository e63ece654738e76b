# spaces: test hosts made of namespaces, each with its own network, host name, users and disk.  They
# are not visible or reachable from outside.
#
# bats: load ../lib/spaces
#       setup_file() { spaces_begin; }  teardown_file() { spaces_end; }
#       setup() { spaces_setup; }
#
# The scripts in stand_in replace systemctl, journalctl, scp, mail and apt.

# shellcheck source=tests/packages/lib/fleet.bash
source "${BASH_SOURCE[0]%/*}/fleet.bash"

spaces_begin() {
	unshare -nm true 2>/dev/null ||
	    skip "by design: only root may make hosts of namespaces"
	needs ip nft socat nsenter setpriv crontab groupadd
	cd "$BATS_FILE_TMPDIR" || return
	install_programs local "$B" "$fleet_lib/../../../share"
	# The bridge between the hosts also has its own network namespace.
	unshare -n sh -c 'ip link add lan type bridge && ip link set lan up && : >lan.up &&
	    exec sleep infinity' 3>&- &
	echo $! >lan.pid
	disown
	wait_for 20 test -e lan.up
}
spaces_setup() { cd "$BATS_FILE_TMPDIR" || return; }

spaces_end() {
	local file
	for file in h*.pid lan.pid; do
		[ ! -s "$file" ] || end_space "$(<"$file")"
	done
}

# install_programs DIR BUILD SHARE: copies the files that `make install` would install, without
# building.
install_programs() {
	local unit
	mkdir -p "$1"/{sbin,libexec,lib/systemd/system,share/shoal}
	cp -a "$2/bin" "$1/bin"
	cp -a "$2/libexec" "$1/libexec/shoal"
	cp "$3/systemd/unit" "$1/libexec/shoal/"
	cp "$3/cron/shoal" "$1/share/shoal/cron"
	cp "$fleet_lib"/stand_in/* "$1/sbin/"
	for unit in "$3"/systemd/*.service; do
		sed 's,@PREFIX@,/usr/local,g' "$unit" >"$1/lib/systemd/system/${unit##*/}"
	done
}

# new_disk DIR [PROGRAMS]: creates a host's disk, as if shoal and shoal-server were installed.
# PROGRAMS is a directory of install_programs.
new_disk() {
	local top=$fleet_lib/../../.. name id
	mkdir -p "$1"/{etc/default,etc/cron.d,etc/shoal,lib,root,srv}
	cp -al "${2-local}" "$1/local"
	cp -a /etc/{passwd,group,nsswitch.conf,ld.so.cache,alternatives,nftables.conf} "$1/etc/"
	cp "$1/local/share/shoal/cron" "$1/etc/cron.d/shoal"
	while read -r _ name _; do
		id=$((61000 + ${#name}))
		echo "$name:x:$id:" >>"$1/etc/group"
		echo "$name:x:$id:$id::/:/bin/sh" >>"$1/etc/passwd"
	done <"$top/share/systemd/sysusers.conf"
}

# start_host N [ADDRESS]: starts host N, and first creates its disk if that is missing.
start_host() {
	local name=h$1 init
	[ -d "$name" ] || new_disk "$name"
	rm -f "$name.up"
	unshare -nmuipf --kill-child --mount-proc --propagation private \
	    bash "$fleet_lib/space_init" "$name" >"$name.log" 2>&1 3>&- &
	echo $! >"$name.pid"
	disown
	wait_for 20 test -e "$name.up"
	init=$(pgrep -P "$(<"$name.pid")")
	echo "$init" >"$name.init"
	nsenter -t "$(<lan.pid)" -n sh -ec '
		ip link add "$1" type veth peer name eth0 netns "$2"
		ip link set "$1" master lan up' - "$name" "$init"
	on "$1" sh -ec 'ip addr add "$1/24" dev eth0; ip link set eth0 up
		ip route add default dev eth0' - "${2-10.0.0.$1}"
}
init_of() { echo "$(<"h$1.init")"; }

# lose_host N: kills the host as a power failure would, and removes its network.  hN is kept.
lose_host() {
	end_space "$(<"h$1.pid")"
	# The kernel removes the link of a dead namespace only later.
	nsenter -t "$(<lan.pid)" -n ip link del "h$1" 2>/dev/null || :
	: >"h$1.pid"
}
end_space() {
	kill -9 "$1"
	wait_for 20 gone "$1"
}
