# Released and current dlock contend for one lock on each kind of store.  They must exclude each
# other, and neither may starve.
# shellcheck disable=SC2034 # lib/dlock reads these variables

load ../dlock/lib/dlock
load ../lib/released

setup() { cd "$BATS_TEST_TMPDIR" || exit; }
teardown() {
	touch stop
	dlock_teardown
	[ -z "${disk-}" ] || ! mountpoint -q "$disk" || umount "$disk"
}

# take_turns WHOSE OPTION...: takes the lock repeatedly until the file stop exists.  If two holders
# overlap, that is recorded in the file both.
take_turns() {
	local whose=$1
	shift
	until [ -e stop ]; do
		dlock --ttl 10s "$@" job sh -c 'mkdir inside || echo "$0" >>both
		    echo "$0" >>turns; rmdir inside' "$whose" 2>>"trouble.$whose" || :
	done
}
has_turns() { [ "$(grep -csx "$1" turns)" -ge "$2" ]; }

# contend OPTION...: runs two contenders of each version, and checks that each gets the lock.
contend() {
	local i
	rm -f stop turns both trouble.*
	for i in 1 2; do
		with_old take_turns "old$i" "$@" 3>&- &
		started $!
		take_turns "new$i" "$@" 3>&- &
		started $!
	done
	for i in old1 old2 new1 new2; do
		wait_for 60 has_turns "$i" "$(rounds 5)" || {
			sort turns | uniq -c
			tail -n 3 trouble.*
			return 1
		}
	done
	touch stop
	wait "${children[@]: -4}"
	[ ! -e both ]
}

# A shared lock of either version admits the other version's readers, and excludes its writers.
share() {
	with_old hold job -s
	dlock -n -s job true
	run -75 dlock -n job true
	stop "$holder"
	hold job -s
	run -75 with_old dlock -n job true
	with_old dlock -n -s job true
	stop "$holder"
}

excludes() {
	contend
	share
	! has_order || contend --fair
}

@test "released and current dlock exclude each other on a lock in a directory" {
	store="file" DLOCK_STORE=$PWD/locks
	export DLOCK_STORE
	each_old excludes
}

log_token() { dlock --store "$locks" "$@" job printenv DLOCK_TOKEN >>tokens; }

shares_tokens() {
	local option
	local locks=$PWD/locks
	for option in -x -s; do
		log_token $option
		log_token $option
		log_token $option
		with_old log_token $option
	done
	log_token
	log_token
	# A released dlock must recognize a holder whose token is from a reserved range.
	DLOCK_STORE=$locks dlock job \
	    sh -c 'echo $DLOCK_TOKEN >>tokens; "$0" -n job printenv DLOCK_TOKEN >inner' \
	    "$released/$release/bin/dlock"
	[ "$(<inner)" = "$(tail -n 1 tokens)" ]
	log_token
	sort -c -n -u tokens
}

@test "tokens in a directory increase when released and current dlock take turns" {
	each_old shares_tokens
}

# A copy of the device of a mounted file system lacks the unsynced writes, as after a power loss.
cut_power() {
	cp --sparse=always image crashed
	umount "$disk"
	mv crashed image
	mount -o loop image "$disk"
}

survives_power_loss() {
	local first i
	disk=$PWD/disk
	mkdir "$disk"
	truncate -s 16M image
	needs mkfs.ext4
	mkfs.ext4 -q image
	mount -o loop image "$disk" || skip "by design: no loop devices here"
	local locks=$disk/locks
	for first in with_old ''; do
		for i in 1 2 3; do log_token; done
		sync "$locks/job.lock" # The later tokens are not synced, and get lost.
		for i in 1 2 3; do log_token; done
		cut_power
		$first log_token
	done
	umount "$disk"
	sort -c -n -u tokens
}

@test "tokens increase whichever version runs first after a power loss" {
	each_old survives_power_loss
}

excludes_in_old_raftd() {
	with_old start_raftd
	excludes
}

@test "released and current dlock exclude each other on a lock in raftd" {
	store=raftd
	start_raftd
	each_old_in_soak excludes
	each_old_in_soak excludes_in_old_raftd
}

@test "released and current dlock exclude each other on a lock in Redis" {
	store=redis
	start_redis
	each_old_in_soak excludes
}

@test "released and current dlock exclude each other on a lock in a majority of Redis servers" {
	store=quorum
	start_quorum
	started "$server"
	each_old_in_soak excludes
}

@test "released and current dlock exclude each other on a lock in etcd" {
	store=etcd
	start_etcd
	each_old_in_soak excludes
}

@test "released and current dlock exclude each other on a lock in Consul" {
	store=consul
	start_consul
	each_old_in_soak excludes
}
