# The README's commands as the first command on a bare Debian 12 and 13.  For `make soak`.
#
# Each test has a new system with only make, git and sudo, no package lists, and a clone of the last
# commit.  It installs packages from the apt sources of this machine, and prints how long it took.
bats_require_minimum_version 1.5.0

load lib/debian

setup() {
	[ -n "${SOAK-}" ] || skip "by design: bare systems are built in make soak only"
	[ "$(id -u)" -eq 0 ] || skip "by design: only root may have a system of its own"
	needs debootstrap git
	cd "$BATS_TEST_TMPDIR" || return
}
teardown() { rm -rf --one-file-system "$BATS_TEST_TMPDIR/system"; }

# new_system RELEASE USER: creates a Debian system with a clone in /src that USER owns.
new_system() {
	user=$2
	bootstrap_debian "$debian/$1" "$1" make,git,sudo,ca-certificates >bootstrap.log
	cp -a "$debian/$1" system
	rm -rf system/var/lib/apt/lists/*
	cp /etc/hosts /etc/resolv.conf system/etc/
	git clone -q "file://$debs_top" system/src
	[ "$user" != root ] || return 0
	chroot system useradd --create-home --shell /bin/bash "$user"
	echo "$user ALL=(ALL) NOPASSWD: ALL" >"system/etc/sudoers.d/$user"
	chroot system chown -R "$user:" /src
}

# in_clone COMMAND: runs a shell command in the clone.  Its mounts and processes end with it.
in_clone() {
	env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin LC_ALL=C.UTF-8 \
	    unshare --mount --pid --fork --kill-child bash -euc '
		mount --bind system system
		mount --rbind /dev system/dev
		mount -t tmpfs none system/dev/shm
		mount -t proc none system/proc
		mount -t sysfs -o ro none system/sys
		chroot system runuser -l "$1" -c "cd /src && $2" || exit
	' - "$user" "$1" </dev/null 3>&-
}

# works_first RELEASE USER COMMAND: checks that the command succeeds as the first command on a new
# Debian system, and prints how long it took.
works_first() {
	local begin
	new_system "$1" "$2"
	begin=$SECONDS
	in_clone "$3"
	echo "# time: $3 as $2 on $1: $((SECONDS - begin)) s with installing and building" >&3
}

@test "Debian 12, root: make demo works on a bare system" { works_first bookworm root 'make demo'; }
@test "Debian 12, root: make check passes from scratch" { works_first bookworm root 'make check'; }
@test "Debian 12, a user with sudo: make demo works" { works_first bookworm visitor 'make demo'; }
@test "Debian 12, a user with sudo: make check works" { works_first bookworm visitor 'make check'; }
@test "Debian 13, root: make demo works on a bare system" { works_first trixie root 'make demo'; }
@test "Debian 13, root: make check passes from scratch" { works_first trixie root 'make check'; }
@test "Debian 13, a user with sudo: make demo works" { works_first trixie visitor 'make demo'; }
@test "Debian 13, a user with sudo: make check works" { works_first trixie visitor 'make check'; }

# CI checks the build on Debian 12, and deb.bats checks its packages.
@test "Debian 13: everything compiles without warnings" {
	new_system trixie root
	in_clone 'make deps && make -j"$(nproc)" DEV=1 all tests benches static'
}

@test "Debian 13: lintian reports no problems in the packages" {
	new_system trixie visitor
	in_clone 'make deb'
	run -0 --separate-stderr in_clone \
	    'lintian --fail-on error,warning build/deb/shoal{,-server}_*.deb'
	[ -z "$output" ]
}
