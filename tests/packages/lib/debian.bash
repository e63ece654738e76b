# debian: creates a minimal Debian 12 once, and boots containers from it.  For `make soak`.
#
# bats: load lib/debian

# shellcheck source=tests/packages/lib/debs.bash
source "${BASH_SOURCE[0]%/*}/debs.bash"
# Each suite has its own root directory, because the suites run in parallel.
debian=$B/debian/$(basename "$BATS_TEST_FILENAME" .bats)

debian_can_run() {
	[ -n "${SOAK-}" ] && debs_can_run && type systemd-nspawn debootstrap git
} >/dev/null 2>&1
debian_setup() {
	[ -n "${SOAK-}" ] || skip "by design: machines start in make soak only"
	needs systemd-nspawn debootstrap git
	debs_setup
}

# debian_for PACKAGE...: creates the system, and downloads the dependencies of these .deb files.
debian_for() {
	bare_debian "$debian" dbus
	mkdir -p "$debian/debs"
	cp "$@" "$debian/debs/"
	chroot "$debian" sh -c 'apt-get install -q -y --download-only /debs/*.deb curl &&
	    apt-get install -q -y --download-only --no-install-recommends autopkgtest dpkg-dev'
	rm -r "$debian/debs"
}

# boot: boots a container with systemd, with the current directory mounted at /mnt.
boot() {
	systemd-nspawn -q --register=no --keep-unit -D "$debian" --volatile=overlay --boot \
	    --private-network --bind="$PWD:/mnt" --machine="shoal-$$" >boot.log 2>&1 3>&- &
	machine=$!
	wait_for 120 is_up
}
is_up() { inside systemctl is-system-running 2>/dev/null | grep -q 'running\|degraded'; }

# inside COMMAND...: runs a command or shell function as root in the container.
inside() {
	local init
	init=$(pgrep -P "$machine" | head -n 1)
	[ -n "$init" ] && nsenter -t "$init" -m -u -i -n -p -- \
	    env -i -C /root HOME=/root PATH=/usr/sbin:/usr/bin:/sbin:/bin \
	    bash -euc "$(declare -f); $(printf '%q ' "$@")" </dev/null
}

# For `inside`: installs the packages in the test's directory, and curl, which debian/tests needs.
install_both() { apt-get install -q -y /mnt/shoal_*.deb /mnt/shoal-server_*.deb curl; }

power_off() {
	[ -n "${machine-}" ] || return 0
	kill -9 "$(pgrep -P "$machine" | head -n 1)" 2>/dev/null || :
	wait "$machine" 2>/dev/null || :
}
