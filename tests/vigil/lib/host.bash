# A host with several users, for tests of root's store: load lib/host
#
# host_setup creates a mount namespace in which /etc, /var/lib, /home and /usr/local are private,
# and installs the programs in it.  The users are ann, bob, and www, who has no home directory.

# shellcheck source=tests/vigil/lib/vigil.bash
source "${BASH_SOURCE[0]%/*}/vigil.bash"

host_setup() {
	if [ "$(id -u)" != 0 ] || ! unshare -m true 2>/dev/null; then
		skip 'by design: only root can create a host with several users'
	fi
	cd "$BATS_TEST_TMPDIR" || return
	mkdir etc
	cp -a /etc/{passwd,group,nsswitch.conf,hosts,ld.so.cache,alternatives} etc 2>/dev/null || :
	mkdir etc/cron.d
	chmod 755 etc etc/cron.d
	printf '%s:x:%s:%s::%s:/bin/sh\n' ann 61001 61001 /home/ann bob 61002 61002 /home/bob \
	    www 61003 61003 /nonexistent >>etc/passwd
	# shellcheck disable=SC2016 # the inner shell expands them
	unshare -m sh -ec 'umask 022
		for dir in /var/lib /home; do mount -t tmpfs -o mode=755 none $dir; done
		mount -t tmpfs -o mode=755 none /usr/local
		mkdir /usr/local/bin
		install -d -o 61001 -m 700 /home/ann
		install -d -o 61002 -m 700 /home/bob
		mount -t tmpfs none /dev/shm # libfaketime leaves files there
		[ ! -d /var/spool ] || mount -t tmpfs -o mode=755 none /var/spool
		[ ! -d /run/systemd ] || mount -t tmpfs none /run/systemd # hides the real timers
		mount --bind etc /etc
		touch ready
		exec sleep 3600' 3>&- &
	host_pid=$!
	wait_for 60 test -e ready
	host_install "$(dirname "$(command -v vigil)")"
}

host_teardown() { [ -z "${host_pid-}" ] || stop "$host_pid"; }

# in_host COMMAND...: runs the command on the host as root.  Without -r, entering the namespace
# would leave a chroot in which the tests run.
in_host() { nsenter -t "$host_pid" -m -r env -C / "$@"; }

# host_install DIR: installs the programs that the tests use from DIR, or upgrades to them.
host_install() { install "$1"/{vigil,deadline,dlock} "/proc/$host_pid/root/usr/local/bin"; }

# as USER COMMAND...: runs the command on the host, with an environment like that of cron.
# With $ahead set to an offset such as +5m, the clocks are ahead by that time.
as() {
	local uid home clock=()
	IFS=: read -r _ _ uid _ _ home _ < <(grep "^$1:" "$BATS_TEST_TMPDIR/etc/passwd")
	[ "$1" != root ] || home=/home/root
	[ -z "${ahead-}" ] || clock=(LD_PRELOAD="$clock_library" FAKETIME="$ahead")
	in_host setpriv --reuid "$uid" --regid "$uid" --clear-groups \
	    env -i PATH=/usr/local/bin:/usr/bin:/bin HOME="$home" TZ=UTC VIGIL_HOST=db1 \
	    ASAN_OPTIONS="${ASAN_OPTIONS-}" "${clock[@]}" "${@:2}"
}

# needs_clock: for tests that set $ahead.  All commands then see a faked clock, because a change
# between the real boot time and the faked one would look like a jump of the clock.
needs_clock() {
	needs_faketime
	clock_library=$(faketime -f +0 printenv LD_PRELOAD)
	ahead=+0
}

# mail_of USER [OPTION]...: runs the user's check, and prints its output without times.
mail_of() {
	{ as "$1" vigil check --no-host "${@:2}" 2>&1 || echo "exit $?"; } |
	    sed -E 's/[0-9]{4}-[0-9]{2}-[0-9]{2} [0-9:]{5}/TIME/g; s/, after [0-9.a-z]+//'
}

# jobs_of USER: prints the jobs that the user sees, on one line.
jobs_of() {
	as "$1" vigil ls --json | jq -r '"\(.user):\(.job):\(.state)"' | sort | paste -sd ' '
}
