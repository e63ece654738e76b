# Helpers for the suites of shoal backup and restore: load lib/backup
bats_require_minimum_version 1.5.0

# shellcheck source=tests/vigil/lib/host.bash
source "${BASH_SOURCE[0]%/*}/../../vigil/lib/host.bash"

# A backup is named after its time in seconds, so the next backup must wait for a later second.
next_second() { [[ $(date -u +%Y%m%dT%H%M%SZ) > ${1##*/} ]]; }

# back_up [OPTION]... DIR: makes a backup that succeeds, and sets $made to its name.
back_up() {
	[ -z "${made-}" ] || wait_for 10 next_second "$made"
	made=$(shoal backup "$@")
}

# state_of BACKUP STORE: the state that the backup lists for the store.
state_of() { jq -r --arg name "$2" 'select(.name == $name).state' "$1/CONTENTS"; }

# full_host_setup: creates the host of tests/vigil/lib/host.bash with all tools.  The users ann and
# bob are in the group shop, and /srv/backup survives lose_host.
full_host_setup() {
	local build
	host_setup
	build=$(dirname "$(command -v shoal)")/..
	root=/proc/$host_pid/root
	cp -a "$build"/bin "$build"/libexec "$root/usr/local"
	chmod -R a+rX "$root/usr/local"
	printf '%s\n' ann:x:61001: bob:x:61002: shop:x:61010:ann,bob >>etc/group
	in_host sh -ec 'mount -t tmpfs -o mode=755 none /srv
		mount -t tmpfs -o mode=1777 none /var/tmp
		mkdir -m 700 /srv/backup /home/root'
	host_name=web1
}

# on USER SCRIPT: runs a shell script in the user's home directory, on the host named $host_name.
on() {
	local uid home
	IFS=: read -r _ _ uid _ _ home _ < <(grep "^$1:" "$BATS_TEST_TMPDIR/etc/passwd")
	[ "$1" != root ] || home=/home/root
	# shellcheck disable=SC2016 # the inner shells expand them
	in_host unshare -u sh -c 'hostname "$0" && exec "$@"' "$host_name" \
	    setpriv --reuid "$uid" --regid "$uid" --init-groups \
	    env -i PATH=/usr/local/bin:/usr/bin:/bin HOME="$home" TZ=UTC \
	    ASAN_OPTIONS="${ASAN_OPTIONS-}" \
	    sh -ec 'umask 022; cd 2>/dev/null || cd /; eval "$0"' "$2"
}

# lose_host: leaves only the programs, the accounts and /srv/backup, and renames the host.
lose_host() {
	on root 'rm -rf /var/lib/* /home/ann /home/bob /home/root/* /home/root/.[a-z]* /etc/shoal \
		/etc/cron.d/*; find /srv -mindepth 1 -maxdepth 1 ! -name backup -exec rm -rf {} +'
	host_name=web2
}
