# Tests of dlock that are specific to etcd: the queue, tokens across a restart, and users.

load ../lib/dlock

setup() { dlock_setup; }
teardown() { dlock_teardown; }

# queue NAME: prints the number of holders and waiters of the lock.
queue() {
	etcd_call kv/range "{$(etcd_queue "$1"), \"count_only\": true}" |
	    jq -r '.count // "0"'
}
has_queue() { [ "$(queue "$1")" = "$2" ]; }

# waits NAME WORD [OPTION...]: starts a dlock that appends WORD to the file "order" when it gets the
# lock.  Sets $waiter to its pid.
waits() {
	local name=$1 word=$2 before
	before=$(queue "$name")
	shift 2
	dlock "$@" "$name" sh -c "echo $word >>order" 3>&- 2>>err &
	waiter=$!
	started $waiter
	wait_for 60 has_queue "$name" $((before + 1))
}

@test "tokens keep rising after etcd is killed and restarted" {
	local before
	before=$(dlock job sh -c 'echo $DLOCK_TOKEN')
	kill -9 "$server"
	wait_for 60 gone "$server"
	start_etcd
	[ "$(dlock job sh -c 'echo $DLOCK_TOKEN')" -gt "$before" ]
}

@test "waiters are served in arrival order, even a shared waiter after exclusive waiters" {
	local word
	hold job -s
	for word in a b c; do waits job $word; done
	waits job d -s
	run -75 dlock -n -s job true
	kill "$holder"
	wait_for 60 has_line order d
	[ "$(paste -sd ' ' order)" = "a b c d" ]
}

@test "waiters that exit or die, and callers with -n, do not block the queue" {
	hold job
	run -75 dlock -n job true
	run -75 dlock -w 0.05 job true
	[ "$(queue job)" = 1 ]
	waits job a
	kill "$waiter"
	has_queue job 1 || wait_for 60 has_queue job 1
	waits job b --ttl 2
	kill -9 "$waiter"
	waits job c
	kill "$holder"
	wait_for 60 has_line order c
	[ "$(cat order)" = c ]
	wait_for 60 has_queue job 0
}

@test "a waiter that was suspended beyond its lease moves to the back of the queue" {
	hold job
	waits job slow --ttl 2
	kill -STOP "$waiter"
	local slow=$waiter
	wait_for 60 has_queue job 1
	waits job other
	kill "$holder"
	wait_for 60 has_line order other
	kill -CONT "$slow"
	wait_for 60 has_line order slow
	[ "$(paste -sd ' ' order)" = "other slow" ]
}

@test "a waiter gets the lock even if the queue is longer than one read returns" {
	local i
	for ((i = 0; i < 1200; i += 100)); do
		seq "$i" $((i + 99)) | jq -n -c '{success: [inputs | {request_put:
		    {key: "dlock/job,x\(.)" | @base64, value: "e30="}}]}' >body
		etcd_call kv/txn @body >/dev/null
	done
	has_queue job 1200
	waits job a
	lose job
	wait_for 60 has_line order a
}

@test "an etcd user logs in with a password from a file" {
	local name
	etcd_call auth/user/add '{"name": "root", "password": "pa\"ss"}'
	etcd_call auth/role/add '{"name": "root"}'
	etcd_call auth/user/grant '{"user": "root", "role": "root"}'
	etcd_call auth/enable '{}'
	run -77 --separate-stderr dlock job touch ran
	(umask 077 && echo 'pa"ss' >password)
	dlock --store "etcd://root@localhost?socket=client:0&password-file=password" job true
	echo wrong >password
	run -77 --separate-stderr dlock \
	    --store "etcd://root@localhost?socket=client:0&password-file=password" job touch ran
	[[ $stderr == "dlock: log in as 'root': "* ]]
	run -78 dlock --store "etcd://root@localhost?socket=client:0" job touch ran
	[ ! -e ran ]
}
