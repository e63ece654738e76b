# hosts: systemd containers with the packages of this tree, each in its own network namespace.
#
# bats: load lib/hosts
#       setup_file() { hosts_build; }       builds the packages and installs them in a system
#       setup() { hosts_setup; }  teardown() { hosts_teardown; }
#
# It needs root, systemd-nspawn and debootstrap: `make soak` only.

# shellcheck source=tests/packages/lib/fleet.bash
source "${BASH_SOURCE[0]%/*}/fleet.bash"
# shellcheck source=tests/packages/lib/debs.bash
source "${BASH_SOURCE[0]%/*}/debs.bash"

hosts_can_run() {
	[ -n "${SOAK-}" ] || skip "by design: machines start in make soak only"
	[ "$(id -u)" -eq 0 ] || skip "by design: machines take root"
	needs systemd-nspawn debootstrap ip dpkg-buildpackage
}

# Creates the base system once, and installs the packages of this build in it.  Its mail program is
# setuid, and delivers to /var/mail.
hosts_build() {
	[[ -n ${SOAK-} && $(id -u) -eq 0 ]] || return 0
	local base=$B/hosts/base
	bare_debian "$base" dbus,cron,jq,curl
	rm -rf "$B/hosts/debs" "$base"/*.deb "$base"/root/*.deb
	debs_of_build "$B/hosts/debs"
	cp "$B"/hosts/debs/*.deb "$base/"
	systemd-nspawn -q --register=no --keep-unit -D "$base" sh -ec '
		export DEBIAN_FRONTEND=noninteractive
		apt-get update -qq
		apt-get install -y --no-install-recommends exim4-daemon-light bsd-mailx nftables
		apt-get install -y --reinstall --no-install-recommends /*.deb'
	cp "$fleet_lib/stand_in/scp" "$base/usr/local/bin/"
	next_debs
}

# Repacks the packages with a higher version, into root's home directory.
next_debs() {
	local deb new=$B/hosts/new
	for deb in "$base"/*.deb; do
		rm -rf "$new"
		dpkg-deb -R "$deb" "$new"
		sed -i -E 's/^Version: .*/&+1/; s/(shoal \(= [^)]*)/\1+1/' "$new/DEBIAN/control"
		dpkg-deb -Znone --root-owner-group -b "$new" "$base/root/"
	done
	rm -rf "$new" "$base"/*.deb
}

hosts_setup() {
	hosts_can_run
	cd "$BATS_TEST_TMPDIR" || return
	bridge=shoal$$
	hosts=()
	ip link add "$bridge" type bridge
	ip link set "$bridge" up
}

hosts_teardown() {
	local n
	for n in "${hosts[@]}"; do lose_host "$n"; done
	[ -z "${bridge-}" ] || ip link del "$bridge" 2>/dev/null || :
}

# start_host N: boots host N, and first creates its disk if that is missing.
start_host() {
	local n=$1 net=$bridge.$1
	[ -d "h$n" ] || cp -a --reflink=auto "$B/hosts/base" "h$n"
	echo "h$n" >"h$n/etc/hostname"
	ip netns add "$net"
	ip link add "s$$-$n" type veth peer name host0 netns "$net"
	ip link set "s$$-$n" master "$bridge" up
	ip -n "$net" addr add "10.0.0.$n/24" dev host0
	ip -n "$net" link set host0 up
	ip -n "$net" link set lo up
	systemd-nspawn -q --register=no --keep-unit -D "h$n" --boot --machine="h$n-$$" \
	    --network-namespace-path="/run/netns/$net" --capability=CAP_NET_ADMIN \
	    --bind="$PWD:/mnt" >"h$n.log" 2>&1 3>&- &
	machine[n]=$!
	hosts+=("$n")
	wait_for 120 is_up "$n"
}
is_up() { on "$1" systemctl is-system-running 2>/dev/null | grep -q 'running\|degraded'; }

init_of() { pgrep -P "${machine[$1]}" | head -n 1; }

# lose_host N: kills the host as a power failure would, and removes its network.  hN is kept.
lose_host() {
	kill -9 "$(init_of "$1")" 2>/dev/null || :
	wait "${machine[$1]}" 2>/dev/null || :
	ip netns del "$bridge.$1" 2>/dev/null || :
	ip link del "s$$-$1" 2>/dev/null || :
}
