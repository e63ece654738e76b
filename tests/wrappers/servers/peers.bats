# Compares dlock with flock, and bulkhead with dlock, around real programs that leave processes
# behind.  ../peer-differences describes the table and lists the differences.
#
# CELLS=REGEX runs the matching cells, such as CELLS='^gpg .* redis', instead of a sample.
# bats file_tags=quick

load ../../lib/postgres
load ../../lib/redis

wrappers=$BATS_TEST_DIRNAME/..
results=$B/tests/log/wrappers/peers

setup() {
	needs_pid_namespace
	needs_cgroup
	needs_terminal
	needs flock gpg gpg-agent ssh /usr/sbin/{sshd,nginx} git tmux su sudo "$POSTGRES_BIN/initdb"
	# The directory of the tests may be closed to the user of initdb and sshd.
	scratch=$(mktemp -d /tmp/shoal-peers.XXXXXX)
	umask 022
	chmod 755 "$scratch"
	cd "$scratch" || return
}

teardown() {
	stop_started
	# A killed bulkhead can leave an empty cgroup, which the doctor removes.
	dlock doctor >/dev/null 2>&1 || :
	[ -z "${scratch-}" ] || rm -rf "$scratch"
}

install_files() {
	install -D -t files/bin "$B"/bin/{dlock,bulkhead} "$wrappers"/bin/{job,daemon}
	install "$wrappers/lib/prelude.bash" files
	echo 'pid pid; events {}' >files/nginx.conf
	install -d -o nobody files/data
	as_postgres "$POSTGRES_BIN/initdb" -A trust --no-sync --wal-segsize=1 "$PWD/files/data" \
	    >/dev/null
}

# The server is unprivileged, and allows neither commands nor forwarding.  nss_wrapper gives it a
# private list of users, so that the test needs no login on the system.
start_sshd() {
	local port
	port=$(free_port)
	ssh-keygen -q -t ed25519 -N '' -f key
	chown nobody key
	printf '%s\n' "ListenAddress 127.0.0.1:$port" "HostKey $PWD/key" 'PidFile none' \
	    "AuthorizedKeysFile $PWD/key.pub" 'AuthenticationMethods publickey' 'StrictModes no' \
	    'MaxSessions 0' 'DisableForwarding yes' 'MaxStartups 1000' >sshd_config
	printf '%s\n' 'HostName 127.0.0.1' "Port $port" 'User ann' 'IdentityFile key' \
	    'UserKnownHostsFile files/known_hosts' 'UpdateHostKeys no' 'BatchMode yes' \
	    'KexAlgorithms curve25519-sha256' >files/ssh_config
	echo "[127.0.0.1]:$port $(<key.pub)" >files/known_hosts
	echo "ann:x:$(id -u nobody):$(id -g nobody)::/:/bin/false" >passwd
	setpriv --reuid nobody --regid nogroup --clear-groups env LD_PRELOAD=libnss_wrapper.so \
	    NSS_WRAPPER_PASSWD="$PWD/passwd" NSS_WRAPPER_GROUP=/etc/group \
	    /usr/sbin/sshd -D -e -f "$PWD/sshd_config" >sshd.log 2>&1 3>&- &
	started $!
	wait_for 60 grep -qs 'Server listening' sshd.log
}

# Prints all test cases (cells) as "PROGRAM ENDING USER STORE".  su and sudo are left out for the
# ordinary user, who would need a password or a rule in sudoers.
all_cells() {
	local row
	sed -n 's/^\([a-z_-]*\)).*/\1/p' "$wrappers/bin/job" | while read -r row; do
		printf '%s\n' "$row "{success,failure,ctrl-c,term,kill}\ {root,nobody}\ {dir,redis}
	done | grep -Ev '^(su|su-.*|sudo) .* nobody '
}

# Prints 20 random test cases, and a fixed set: an interrupted script, a cancelled deployment, and
# gpg under a lock on a server.
sample_cells() {
	all_cells |
	    grep -E '^(nothing ctrl-c|(service|ssh-persist) ctrl-c .* dir|gpg success .* redis)'
	all_cells | awk -v seed="$SEED" 'BEGIN { srand(seed) } { print rand(), $0 }' | sort -n |
	    sed -n '1,20s/^[^ ]* //p'
}

# Runs the test cases on standard input under each wrapper, and prints "CASE WRAPPER ASPECT VALUE".
# flock has no server, so its run in a directory is compared with both stores.
observe_cells() {
	awk '{ print $0, "dlock\n" $0, "bulkhead"; print $1, $2, $3, "dir flock" }' |
	    sort -u | REDIS_URL=$(redis_url '' '' redis) xargs -L 1 -P $(($(nproc) * 4)) \
	    setpriv --pdeathsig KILL unshare --pid --ipc --uts --mount-proc --kill-child \
	    /usr/bin/python3 -IS "$wrappers/lib/observe.py" 3>&-
}

@test "dlock and bulkhead differ from comparable tools only as listed in peer-differences" {
	local failed=0 is_whole=0
	echo "SEED=${SEED:=$RANDOM}; the observations are in $results"
	if [ -n "${CELLS-}" ]; then
		all_cells | grep -E "$CELLS"
	elif [ -n "${SOAK-}" ]; then
		is_whole=1
		all_cells
	else
		sample_cells | sort -u
	fi >cells
	install_files
	start_sshd
	redis_node data redis
	mkdir -p "${results%/*}"
	: >"$results"
	observe_cells <cells >>"$results" || failed=1
	sort -o "$results" "$results"
	awk -v is_whole=$is_whole -f "$wrappers/lib/peer-differences.awk" \
	    "$wrappers/peer-differences" "$results"
	echo "# time: $(wc -l <cells) cells of the wrappers' table in $SECONDS s" >&3
	[ $failed = 0 ]
}
