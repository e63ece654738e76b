# Several hosts in one cell.  They share the servers and the working directory, but each has its
# own name and local stores.

switch_to_host() {
	export VIGIL_HOST=$1 STATE_DIRECTORY=$CELL/state-$1
	export SAGARUN_KEYS=$CELL/saga-keys-$1
	[[ ${DLOCK_STORE-} != "$CELL"/state* ]] || export DLOCK_STORE=$STATE_DIRECTORY
	[ "$saga_store" != directory ] || export SAGARUN_STORE=$CELL/sagas-$1
}
on_host() (switch_to_host "$1" && "${@:2}")

use_vigil_server() {
	vigil serve -s "$CELL/server" --listen "127.0.0.1:$(free_port)" --port-file vigil.port \
	    --notify true 2>vigil.log &
	started $!
	wait_for 60 test -s vigil.port
	SERVER=http://127.0.0.1:$(<vigil.port)
	export SERVER
}

# A report can change the state of another host's job, so each host reports twice.
has_no_alerts() {
	local host
	for host in h1 h2 h1 h2; do
		on_host "$host" vigil check --no-host --server "$SERVER" >&2 || return
	done
	curl -fsS "$SERVER/v1/problems" | jq -e 'all(.problems[]; .muted)'
}

# ---- A host whose settings are in $CELL/etc/shoal.

use_settings_file() {
	unset EVLOG_STORE
	SHOAL_ENV=$CELL/etc/shoal/env
}

# Backup and restore use fixed paths, so they get a private /etc and /var/lib.
in_own_system() {
	unshare -m sh -ec 'mount --bind "$CELL/etc" /etc; mount -t tmpfs none /var/lib; "$@"' - \
	    env -u SHOAL_ENV -u STATE_DIRECTORY -u DLOCK_STORE HOME="$CELL" "$@"
}

# Replaces the host by a new machine, which joins its fleet before it is restored.
rebuild_host() {
	echo "root:x:0:0::$CELL:/bin/sh" >etc/passwd
	echo root:x:0: >etc/group
	mkdir -p etc/default
	echo "OPTIONS='--listen 127.0.0.2:8500'" >etc/default/raftd
	in_own_system shoal backup "$CELL/backup" || return
	rm -r audit
	echo "OPTIONS='--listen 127.0.0.1:8500'" >etc/default/raftd
	echo FLEET=1 >etc/shoal/env
	printf '%s\n' 'shoal-fleet 1' 'serial 1' 'host 127.0.0.1' end >etc/shoal/fleet
	in_own_system shoal restore "$CELL/backup"
}
