# repair: an ordinary user whose stores are in use, for the tests of docs/troubleshooting.md.
#
# Load it after shoal/lib/doctor and troubleshooting, and call remove_user in teardown.

# use_ordinary_user: changes to a new home directory, which holds all stores.  If the tests run as
# root, the tools and `as-user COMMAND...` then run as nobody, in the mount namespace of the process
# $MOUNTS_OF if that is set.  The tools are copied, because the build may be closed to that user.
use_ordinary_user() {
	local tool switch=
	user_dir=$(mktemp -d /tmp/shoal-user.XXXXXX)
	mkdir "$user_dir"/{bin,wrappers,home}
	if [ "$(id -u)" -eq 0 ]; then
		switch='setpriv --reuid nobody --regid nogroup --clear-groups'
		chown nobody "$user_dir/home"
	fi
	# The user cannot open the shared memory that libfaketime creates for root.
	cat >"$user_dir/wrappers/as-user" <<-END
		#!/bin/sh
		[ "\${0##*/}" = as-user ] || set -- "\${0##*/}" "\$@"
		set -- env PATH="$user_dir/bin:/usr/bin:/bin" TMPDIR=/tmp "\$@"
		set -- env LD_PRELOAD="\$LD_PRELOAD" "\$@"
		unset LD_PRELOAD FAKETIME_SHARED
		exec \${MOUNTS_OF:+nsenter -t \$MOUNTS_OF -m -r -w} $switch "\$@"
	END
	for tool in shoal evlog sagarun vigil dlock dcache breaker ratelimit raftctl; do
		cp "$(type -P $tool)" "$user_dir/bin"
		ln -s as-user "$user_dir/wrappers/$tool"
	done
	cp -r "$B/libexec" "$user_dir"
	chmod -R 755 "$user_dir"
	umask 022
	PATH=$user_dir/wrappers:$PATH
	cd "$user_dir/home" || return
	doctor_setup
	export SAGARUN_KEYS=$PWD/keys
	unset STATE_DIRECTORY "${!XDG_@}"
}

remove_user() { [ -z "${user_dir-}" ] || rm -rf "$user_dir"; }

# add_other_data: gives each store some data that no repair may change, including a held lock.
add_other_data() {
	seq 3 | evlog append kept -q -t T
	evlog consume kept kept -- true
	sagarun submit kept -q -i kept-done
	sagarun work --drain kept -- true
	vigil run kept -- true
	dcache set kept 30d value
	breaker -N kept -- true
	dlock --ttl 10m kept sh -c ': >kept.held; exec tail -f /dev/null' 3>&- &
	kept_holder=$!
	started $kept_holder
	wait_for 60 test -e kept.held
	other_data >other.before
}

other_data() {
	evlog export kept
	# The consumer would print the events if it had lost its position.
	evlog consume kept kept -- cat
	sagarun log kept-done --json
	vigil log kept --json | jq -c '{job, status}'
	dcache get kept
	breaker status --json | jq -c 'select(.name == "kept") | .state'
	dlock who kept --json | jq -c '{pid, token}'
}

# begin_repair HEADING: prepares a test of that section with local stores.
begin_repair() {
	use_section "$1"
	use_ordinary_user
	add_other_data
}

# is_repaired: doctor prints nothing, and the other data is unchanged.
is_repaired() {
	wait_for 60 doctor_is_silent
	other_data >other.after
	diff other.before other.after
	exits_with 1 gone "$kept_holder"
}
