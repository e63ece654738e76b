# docs/troubleshooting-servers.md: the repairs of Redis, etcd and buckets, while a lock is held.
# shellcheck disable=SC2030,SC2031,SC2034,SC2154 # The libraries share the variables.
bats_require_minimum_version 1.5.0

load ../../lib/common
load ../../lib/redis
load ../../lib/s3
load ../../dlock/lib/etcd
load ../../shoal/lib/doctor
load ../lib/troubleshooting
load ../lib/repair

setup() {
	use_section 'Locks are slow or unsafe'
	use_ordinary_user
}

teardown() {
	# The holder needs its server to release the lock.
	[ -z "${kept_holder-}" ] || stop "$kept_holder"
	stop_started
	stop_etcd
	remove_user
}

use_redis() {
	redis_node data r1 --appendonly yes --appendfsync always
	DLOCK_STORE=$(redis_url '' '' r1)
	export DCACHE_STORE=$DLOCK_STORE
	add_other_data
}

# repair_redis PREFIX: enters the page's command and saves it.  A restart must not undo the repair.
repair_redis() {
	[ "$(page_text "$1" | redis_cli r1)" = OK ]
	[ "$(page_text 'config rewrite' | redis_cli r1)" = OK ]
	is_repaired
	redis_kill r1
	redis_node data r1
	is_repaired
}

@test "doctor reports that Redis may evict locks, and the documented fix works" {
	use_redis
	redis_cli r1 config set maxmemory 1gb
	redis_cli r1 config set maxmemory-policy allkeys-lru
	redis_cli r1 config rewrite
	doctor_reports dlock/eviction 'may evict locks'
	repair_redis 'config set maxmemory-policy'
}

@test "doctor reports that the memory of Redis is full, and the documented fix works" {
	use_redis
	redis_cli r1 <<<$'config set maxmemory 1\nconfig rewrite'
	doctor_reports dlock/memory 'memory is full'
	the_SIZE=1gb repair_redis 'config set maxmemory SIZE'
}

@test "doctor reports a Redis user without access to channels, and the documented fix works" {
	use_redis
	redis_cli r1 <<<'acl setuser team on >secret resetchannels ~* +@all -@pubsub'
	redis_cli r1 config rewrite
	as-user sh -c 'umask 077; echo secret >password'
	DLOCK_STORE="redis://team@127.0.0.1:$(redis_port r1)?password-file=$PWD/password"
	doctor_reports dlock/channels 'may not use channels'
	the_NAME=team repair_redis 'acl setuser'
}

@test "doctor reports a cache server that is down, until it is restarted" {
	use_section 'The cache always misses'
	use_redis
	redis_kill r1
	doctor_reports dcache/server 'is down'
	run from_page 'dcache nodes'
	[[ $output == *refused* ]]
	redis_node data r1 --appendonly yes
	is_repaired
}

@test "doctor reports a stopped Redis server of a quorum, until it is restarted" {
	local name
	for name in r1 r2 r3; do redis_node data $name --appendonly yes --appendfsync always; done
	DLOCK_STORE=$(redis_url +quorum '' r1 r2 r3)
	add_other_data
	redis_kill r3
	doctor_reports dlock/servers-down 'some servers do not reply'
	redis_node data r3 --appendonly yes
	is_repaired
}

@test "doctor reports an unfinished Redis slot migration, and the documented fix works" {
	local name from to slot
	redis_deploy cluster
	DLOCK_STORE=$redis_store
	add_other_data
	for name in r1 r2 r3; do
		if redis_says $name kept keys '*'; then from=$name; else to=$name; fi
	done
	slot=$(redis_cli "$from" cluster keyslot "$(redis_cli "$from" keys '*kept*' | head -n 1)")
	redis_cli "$to" cluster setslot "$slot" importing "$(redis_cli "$from" cluster myid)"
	redis_cli "$from" cluster setslot "$slot" migrating "$(redis_cli "$to" cluster myid)"
	doctor_reports dlock/resharding 'the move of a slot is not finishing'
	the_HOST=127.0.0.1 the_PORT=$(redis_port r1) from_page 'redis-cli --cluster'
	is_repaired
}

# use_etcd OPTION...: starts three etcd members as the lock store, and adds data that the repair
# must keep.
use_etcd() {
	needs etcd etcdctl
	start_etcd 3 "$@"
	DLOCK_STORE=etcd://$(IFS=, && echo "${etcd_addresses[*]}")
	export ETCDCTL_ENDPOINTS=${etcd_addresses[0]}
	add_other_data
}

@test "doctor reports that the database of etcd is full, and the documented fix works" {
	use_etcd --quota-backend-bytes 2000000
	printf '%0100000d\n' 1 >value
	wait_for 60 eval 'etcdctl put other <value 2>&1 | grep -q "space exceeded"'
	shoal doctor | grep "etcd's database is full"
	from_page 'etcdctl alarm list' | grep NOSPACE
	the_REVISION=$(from_page 'etcdctl endpoint status' | sed -n 's/^"Revision" : //p')
	from_page 'etcdctl compact'
	from_page 'etcdctl defrag'
	from_page 'etcdctl alarm disarm'
	is_repaired
	[ "$(etcdctl get other --print-value-only)" = "$(<value)" ]
}

@test "doctor reports a stopped etcd member, until it is restarted" {
	local command
	use_etcd
	mapfile -d '' command <"/proc/${etcd_pids[2]}/cmdline"
	stop "${etcd_pids[2]}"
	wait_for 60 doctor_reports dlock/member 'does not reply'
	"${command[@]}" 2>>etcd2.log 3>&- &
	etcd_pids[2]=$!
	is_repaired
}

@test "doctor reports an S3 proxy that lets a lock have two holders, until it is bypassed" {
	start_minio
	start_s3_proxy
	DLOCK_STORE=s3://ci-data/locks
	add_other_data
	dlock dlock-doctor true
	# Doctor's five locks and its probe come before the competing writes.
	printf '%s\n' 'PUT pass'{,,,,,,,,,,,} 'PUT blind'{,,} >s3_faults
	doctor_reports dlock/conditions 'a lock can have two holders'
	s3_use "$(<minio.port)"
	is_repaired
}
