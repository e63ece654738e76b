# debs: builds the Debian packages, and temporary systems to install them on.
#
# bats: load ../lib/debs
#
# These helpers need root.  The systems have no network and do not change the host.

# shellcheck source=tests/lib/common.bash
source "${BASH_SOURCE[0]%/*}/../../lib/common.bash"
debs_top=$(cd "${BASH_SOURCE[0]%/*}/../../.." && pwd)

# setup_file cannot skip tests, so it only checks this condition.  debs_setup skips with a reason.
debs_can_run() { type dpkg-buildpackage dh && unshare -mnp -f true; } >/dev/null 2>&1
debs_setup() {
	needs dpkg-buildpackage dh
	debs_can_run || skip "by design: only root may have a system of its own"
	cd "$BATS_FILE_TMPDIR" || return
}

# debs_of_build DIR: packages the programs in $B without compiling them, which takes only seconds.
debs_of_build() {
	mkdir -p "$1/src"
	tar -C "$debs_top" -c --exclude='./build*' --exclude=./.git --exclude=./tests . |
	    tar -C "$1/src" -x
	ln -s "$B" "$1/src/build"
	sed -i 's/^all:.*/all:/' "$1/src/Makefile"
	(cd "$1/src" && DEB_BUILD_OPTIONS="noautodbgsym" DPKG_DEB_COMPRESSOR_TYPE=none \
	    dpkg-buildpackage -b -us -uc -nc -d) >"$1/log" 2>&1 || {
		tail -n 30 "$1/log"
		return 1
	}
	rm -rf "$1/src"
}

# bootstrap_debian DIR RELEASE PACKAGE,...: creates a minimal Debian with these packages from the
# host's apt sources, unless it exists.  The mount namespace keeps debootstrap from leaving mounts
# behind if it is killed.
bootstrap_debian() {
	local sources=/etc/apt/sources.list.d/debian.sources own
	[ ! -e "$1.done" ] || return 0
	own=$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)
	rm -rf --one-file-system "$1"
	mkdir -p "$1"
	unshare --mount debootstrap --variant=minbase --include="$3" "$2" \
	    "$1" "$(sed -n 's/^URIs: //p' "$sources" | head -n 1)"
	rm -f "$1/etc/apt/sources.list"
	sed "/^Suites:/s/$own/$2/g" "$sources" >"$1$sources"
	cp /etc/apt/apt.conf.d/99* "$1/etc/apt/apt.conf.d/" 2>/dev/null || :
	chroot "$1" apt-get update -q
	touch "$1.done"
}

# bare_debian DIR PACKAGE,...: creates a Debian 12 with systemd and these packages.
bare_debian() { bootstrap_debian "$1" bookworm "systemd,systemd-sysv,$2"; }

# in_system ROOT FUNCTION [ARGUMENT]...: runs the function in an overlay of the system in ROOT,
# which may be /.  The overlay has no state of shoal, and has the current directory at /mnt.
in_system() {
	local root=$1
	shift
	mkdir -p system
	# shellcheck disable=SC2016 # the inner shell's own variables
	unshare --mount --net --pid --fork --kill-child bash -euc '
		here=$PWD
		cd system
		mount -t tmpfs -o mode=755 none .
		cd "$here/system" # enter the new mount
		mkdir new work root
		mount -t overlay none -o "lowerdir=$1,upperdir=new,workdir=work" root
		mount --bind /dev root/dev
		mount -t proc none root/proc
		mount -t tmpfs -o mode=755 none root/run
		mount -t tmpfs -o mode=1777 none root/tmp
		mount --bind "$here" root/mnt
		rm -rf root/var/lib/shoal root/etc/shoal root/etc/cron.d/shoal
		shift
		exec chroot root env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/root "$@"
	' - "$root" bash -euc "$(declare -f); $(printf '%q ' "$@")" </dev/null
}
