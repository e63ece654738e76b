# Runs the documented backups and restores, with the commands of the pages, on stores that are in
# use.  tests/packages/servers/fleet.bats covers shoal-fleet(7) and the crontab.
bats_require_minimum_version 1.5.0

load ../../lib/common

setup() {
	top=$BATS_TEST_DIRNAME/../../..
	cd "$BATS_TEST_TMPDIR" || return
	export STATE_DIRECTORY=$PWD/state EVLOG_STORE=$PWD/events
	export DLOCK_STORE=$STATE_DIRECTORY
	start_servers raftd chordd
	seq 3 | evlog append -q orders -t Placed
	tally inc orders_total 3
	raftctl put config/color blue
	chordctl put greeting hello
	print_data >before
}

teardown() {
	stop_started
	[ -z "${vault-}" ] || rm -rf "$vault"
}

# start_servers DAEMON...: starts empty servers, and directs the clients to them.
start_servers() {
	local name
	for name; do
		rm -f port
		"$name" --dev --listen 127.0.0.1:0 --port-file port 2>>log 3>&- &
		started $!
		wait_for 60 test -s port
		export "${name^^}_STORE=http://127.0.0.1:$(<port)"
	done
	chordctl check -q -w 60s
}

print_data() {
	evlog read orders
	tally get orders_total
	raftctl export config/
	chordctl get greeting
}

check_data() {
	print_data | diff before -
	run -0 shoal doctor
	[ -z "$output" ]
}

# from_page PAGE PATTERN: runs the first matching line or `quotation`, with /srv in this directory.
from_page() {
	local command
	command=$(sed -e 's/\\-/-/g; s/^\$ //' -e "s|/srv/|$PWD/srv/|g" "$top/$1" | tr '`' '\n' |
	    grep -m 1 "^$2")
	bash -ec "$command"
}

# during_writes COMMAND...: runs the command while other data is written to each store.
during_writes() {
	local writer
	touch writing
	while [ -e writing ]; do
		echo 1 | evlog append -q busy -t Tick
		raftctl put busy 1
		chordctl put busy 1
	done 3>&- &
	writer=$!
	started "$writer"
	"$@"
	rm writing
	wait "$writer"
}

# The host "vault" is an unprivileged sshd.  nss_wrapper gives it a private list of users.
start_vault() {
	local port
	port=$(free_port)
	vault=$(mktemp -d /tmp/shoal-vault.XXXXXX)
	ssh-keygen -q -t ed25519 -N '' -f key
	cp key key.pub "$vault"
	printf '%s\n' "ListenAddress 127.0.0.1:$port" "HostKey $vault/key" 'PidFile none' \
	    "AuthorizedKeysFile $vault/key.pub" 'AuthenticationMethods publickey' \
	    'StrictModes no' 'DisableForwarding yes' >"$vault/config"
	printf '%s\n' 'HostName 127.0.0.1' "Port $port" 'IdentityFile key' \
	    'UserKnownHostsFile known_hosts' 'IdentityAgent none' 'BatchMode yes' >ssh_config
	echo "[127.0.0.1]:$port $(<key.pub)" >known_hosts
	echo "backup:x:$(id -u nobody):$(id -g nobody)::$vault:/bin/sh" >"$vault/passwd"
	chown -R nobody "$vault"
	setpriv --reuid nobody --regid nogroup --clear-groups env LD_PRELOAD=libnss_wrapper.so \
	    NSS_WRAPPER_PASSWD="$vault/passwd" NSS_WRAPPER_GROUP=/etc/group \
	    /usr/sbin/sshd -D -e -f "$vault/config" >sshd.log 2>&1 3>&- &
	started $!
	wait_for 60 grep -qs 'Server listening' sshd.log
	export RSYNC_RSH='ssh -F ssh_config'
}

@test "shoal(1): a lost host, cluster and ring are restored from the remote copy" {
	[ "$(id -u)" = 0 ] || skip 'by design: only root can start sshd as another user'
	needs rsync ssh /usr/sbin/sshd
	start_vault
	during_writes from_page man/shoal.1 'shoal backup --shared'
	from_page man/shoal.1 'rsync .*vault:shoal/$'
	rm -r srv state events
	from_page man/shoal.1 mkdir
	from_page man/shoal.1 'rsync .*vault:shoal/ '
	from_page man/shoal.1 'shoal restore'
	check_data
	rm -r state events
	start_servers raftd chordd
	shoal restore --shared srv/backup/shoal
	check_data
}

@test "shoal(1) and the cookbook: a damaged event store is replaced with its backup" {
	local page
	for page in man/shoal.1 man/shoal-cookbook.7; do
		during_writes from_page "$page" 'shoal backup --keep'
		echo damage | tee events/log/*.evl
		run -1 shoal doctor
		from_page man/shoal.1 'mv .*shoal restore'
		check_data
		rm -r backups damaged
	done
}

@test "the raftd guide: deleted keys and a lost cluster are restored from the snapshot" {
	during_writes from_page docs/raftd/README.md 'raftctl snapshot save'
	raftctl del config/color
	from_page docs/raftd/README.md 'raftctl snapshot restore'
	check_data
	start_servers raftd
	from_page docs/raftd/README.md 'raftctl snapshot restore'
	check_data
}

@test "the chordd guide and chordctl(1): a lost ring is restored from the export" {
	local page
	for page in docs/chordd/README.md man/chordctl.1; do
		during_writes from_page "$page" '.*chordctl export.*>backup'
		start_servers chordd
		from_page docs/chordd/README.md 'chordctl import backup'
		check_data
		rm backup.jsonl
	done
}
