# docs/troubleshooting-servers.md, for raftd.  Each test causes a problem in a cluster that a
# client is writing to, and follows the page.  Doctor must then be silent, and no data may be lost.
# shellcheck disable=SC2034,SC2154 # The helpers share the variables.
bats_require_minimum_version 1.5.0

load ../../raftd/lib/raftd_load
load ../../shoal/lib/doctor
load ../lib/troubleshooting

setup() {
	raftd_setup
	doctor_setup
	use_section 'A node has a problem'
}

teardown() {
	rm -f faults-of-*
	stop_started
	! mountpoint -q a || umount -l a
	raftd_teardown
}

use_hosts() {
	local name hosts=
	for name; do hosts+=,${address[$name]}; done
	export RAFTD_STORE=http://${hosts#,}
}

write_until_stopped() {
	local i
	for ((i = 0; ; i++)); do
		[ ! -e stop ] || return 0
		if raftctl put "orders/$i" "$i" --timeout 5s; then echo "orders/$i"; fi
	done >acknowledged 2>writer.log
}

stop_writer() {
	[ ! -e stop ] || return 0
	touch stop
	wait "$writer"
}

# start_busy_cluster [OPTION...]: starts a, b and c.  The leader a also gets the options.
start_busy_cluster() {
	# The long election timeout keeps the leader stable on a busy machine.
	local options=(--bootstrap-expect 3 --election-timeout 1s)
	with_faulty_disk a start_node a "${options[@]}" "$@"
	start_node b "${options[@]}" --join "${address[a]}"
	start_node c "${options[@]}" --join "${address[a]}"
	use_hosts a b c
	raftctl doctor -w 1m
	raftctl transfer a
	raftctl put config/colour red
	raftctl put config/deleted yes
	raftctl del config/deleted
	raftctl export config/ >before
	RAFTD_STORE+="?cluster=$(status_of a .Cluster)" write_until_stopped 3>&- &
	writer=$!
	started "$writer"
	wait_for 60 test -s acknowledged
}

# is_repaired NAME...: doctor is silent, and each of these nodes has all data.
is_repaired() {
	local name
	use_hosts "$@"
	wait_for 60 doctor_is_silent
	stop_writer
	for name; do
		use_hosts "$name"
		raftctl export config/ --timeout 1m | diff before -
		raftctl ls orders/ >present
		run -1 grep -vxFf present acknowledged
	done
}

# join_again NAME MEMBER: starts a stopped node at its old address, with an empty directory.
join_again() {
	rm -r "$1"
	start_node "$1" --listen "${address[$1]}" --join "${address[$2]}"
}

# Makes the directory a look like a container's volume.
mount_volume() {
	mkdir -p a volume/lost+found
	mount --bind volume a || skip 'by design: mounting is not permitted here'
}

lose_majority() {
	use_section 'There is no leader'
	kill_node b
	kill_node c
	wait_for 60 doctor_reports raftd/no-leader 'there is no leader'
}

recover_from_a() {
	stop_writer
	# After this read, node a has every acknowledged write, even if it is no longer the leader.
	raftctl -s "http://${address[a]}" get config/colour
	lose_majority
	stop_node a
	the_DIR=a
	cp -a a unchanged
	run -1 from_page 'raftctl recover DIR'
	diff -r -x lock a unchanged
	from_page 'raftctl recover DIR --yes'
	restart_node a
}

doctor_prints() { [[ $(raftctl doctor) == *"$1"* ]]; }

@test "no leader: starting the missing members repairs the cluster" {
	start_busy_cluster
	lose_majority
	restart_node b
	restart_node c
	is_repaired a b c
}

@test "no leader: raftctl recover on one node and rejoining the others repairs the cluster" {
	start_busy_cluster
	recover_from_a
	restart_node b
	run -1 from_page 'raftctl doctor'
	[[ $output == *'do not empty'* && $output != *'stray node'* ]]
	stop_node b
	# Restart node a, or doctor would report for a minute that it has rejected node b.
	stop_node a
	restart_node a
	join_again b a
	join_again c a
	is_repaired a b c
}

@test "no leader: raftctl recover works if the data directory is a mount point" {
	mount_volume
	start_busy_cluster
	recover_from_a
	diff -r -x lock unchanged/log a/raftd.lost-*/log
	join_again b a
	join_again c a
	is_repaired a b c
}

@test "raftctl recover on a mount point loses no data if it is killed at any rename" {
	local point
	needs strace
	mount_volume
	start_node a
	use_hosts a
	raftctl put colour red
	for point in renameat:when={3..6} renameat2:when={1,2}; do
		stop_node a
		run -137 strace -o trace -e "inject=$point:signal=KILL" raftctl recover a --yes
		raftctl wal repair a --yes
		restart_node a
		[ "$(raftctl get colour --timeout 1m)" = red ]
	done
}

@test "a damaged log on a mount point is repaired" {
	local segment offset
	mount_volume
	start_busy_cluster
	stop_node a
	IFS=: read -r segment offset _ < <(grep -rabo config/colour a/log)
	printf damage | dd of="$segment" bs=1 seek="$offset" conv=notrunc
	run -8 raftctl wal check a
	raftctl wal repair a --yes
	test -s a/raftd.damaged-*/identity
	start_node a --listen "${address[a]}" --join "${address[b]}"
	is_repaired a b c
}

@test "doctor reports an unreachable member, and restarting or replacing it repairs the cluster" {
	start_busy_cluster
	kill_node c
	wait_for 60 doctor_reports raftd/member 'cannot be reached'
	restart_node c
	wait_for 60 doctor_is_silent
	stop_node c
	join_again c a
	is_repaired a b c
}

@test "a dead member can be removed and later rejoined with the documented commands" {
	start_busy_cluster
	kill_node c
	wait_for 60 doctor_reports raftd/member 'cannot be reached'
	the_NAME=b
	run -1 from_page 'raftctl member rm'
	the_NAME=c
	from_page 'raftctl member rm'
	wait_for 60 doctor_reports raftd/even-voters 'voters tolerate no more failures'
	restart_node c
	wait_for 60 grep -q 'this node was removed' log.c
	wait_for 60 doctor_prints 'c was removed from the cluster'
	run -1 raftctl -s "http://${address[c]}" doctor
	[[ $output == *'stop this node'* && $output != *network* ]]
	stop_node c
	join_again c a
	is_repaired a b c
}

@test "doctor reports an even number of voters, and removing the fourth voter fixes it" {
	start_busy_cluster
	start_node d --join "${address[a]}"
	wait_for 60 doctor_reports raftd/even-voters 'voters tolerate no more failures'
	the_NAME=a
	from_page 'raftctl member rm'
	is_repaired b c d
}

read_names_full_disk() { answer_of a GET /v1/kv/config/colour 503 | grep -q 'disk .* is full'; }

@test "doctor, /readyz and the log report a full disk, and freeing space fixes it" {
	start_busy_cluster
	set_disk_faults a 'full 0'
	wait_for 60 leads_another a a
	wait_for 60 read_names_full_disk
	answer_of a GET /readyz 503 | grep 'the disk is full'
	grep 'the disk is full' log.a
	doctor_reports raftd/disk 'the disk is full'
	[ "$(raftctl get config/colour --timeout 1m)" = red ]
	set_disk_faults a
	is_repaired a b c
}

@test "doctor reports a stalled disk, and rejoining the node with an empty directory fixes it" {
	start_busy_cluster
	set_disk_faults a hang
	wait_for 60 doctor_reports raftd/disk 'has been stalled'
	kill_node a
	join_again a b
	is_repaired a b c
}

@test "doctor reports a slow disk, and moving the node's data fixes it" {
	start_busy_cluster
	set_disk_faults a 'slow 260'
	wait_for 60 doctor_reports raftd/slow-disk 'took over 250 ms'
	stop_node a
	mv a slow
	cp -a slow a
	restart_node a
	is_repaired a b c
}

start_stray_node() {
	stop_node a
	mv a unmounted
	restart_node a
	wait_for 60 leads_another b a
	wait_for 60 leads_another c a
	wait_for 60 doctor_reports raftd/other-cluster 'belongs to cluster'
	for _ in {1..15}; do
		[[ $(from_page 'raftctl doctor') != *'stray node is '[bc]* ]]
	done
	wait_for 60 doctor_prints "the stray node is a at ${address[a]}"
	stop_node a
}

@test "doctor reports a node that started without its data, and restoring the data fixes it" {
	start_busy_cluster
	start_stray_node
	rm -r a
	mv unmounted a
	restart_node a
	is_repaired a b c
}

@test "doctor reports a node that formed its own cluster, and rejoining it empty fixes it" {
	start_busy_cluster
	start_stray_node
	join_again a b
	is_repaired a b c
}

@test "doctor reports an expired certificate, and the documented renewal fixes it" {
	the_HOST=127.0.0.1
	faketime -f -900d raftctl keygen --tls old
	raftctl keygen --tls "$the_HOST"
	start_busy_cluster --tls-cert "$the_HOST.pem" --tls-key "$the_HOST.key"
	mv old.pem "$the_HOST.pem"
	mv old.key "$the_HOST.key"
	kill -HUP "${pid_of[a]}"
	wait_for 60 doctor_reports raftd/certificate 'has expired'
	grep 'the certificate has expired' log.a
	rm "$the_HOST".{pem,key}
	from_page 'raftctl keygen'
	kill -HUP "${pid_of[a]}"
	is_repaired a b c
	curl -fsS --cacert ca.pem "https://${address[a]}/healthz"
}

@test "doctor warns against emptying a recovered node when the old members come back" {
	start_busy_cluster
	for node in a b c; do stop_node $node; done
	raftctl recover a --yes
	restart_node a
	wait_for 60 raftctl -s "http://${address[a]}" put new value
	curl -fsZ -X PUT -d value "http://${address[a]}/v1/kv/new[1-2000]" &>/dev/null
	for node in b c; do
		raftd --data $node --name $node --listen "${address[$node]}" 2>"$node.log" 3>&- &
		started $!
	done
	wait_for 60 raftctl -s "http://${address[b]}" put old value
	wait_for 60 doctor_prints 'belongs to cluster'
	run -1 raftctl doctor
	[[ $output == *'do not empty'* && $output != *'stray node'* ]]
}
