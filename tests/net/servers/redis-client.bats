# Behavior that dlock, bulkhead, ratelimit and dcache share as clients of a Redis server.
# shellcheck disable=SC2030,SC2031 # each test is a process

load ../../dlock/lib/dlock
load ../lib/redis_tools

setup() {
	redis_tools_setup
	start_redis
	use_url "$DLOCK_STORE"
}
teardown() { dlock_teardown; }

# login_as USER RULE...: creates the user, and makes the tools log in with it.
login_as() {
	(umask 077 && echo secret >password)
	[ "$(redis acl setuser "$1" reset on '>secret' '~*' '&*' "${@:2}")" = OK ]
	use_url "redis://$1@localhost?socket=$PWD/redis.sock&password-file=$PWD/password"
}

# Prints the commands that the server has received since CONFIG RESETSTAT.
commands_received() {
	redis info commandstats | sed -n 's/^cmdstat_\([a-z]*\).*/\1/p' |
	    grep -vx config | sort | xargs
}

# start_other ARGUMENT...: starts a second server, and makes the tools use it.
start_other() {
	redis-server "$@" --port 0 --unixsocket "$PWD/other.sock" --dir "$PWD" >>other.log 3>&- &
	started $!
	wait_for 60 other ping
	use_url "redis://localhost?socket=$PWD/other.sock"
}
other() { redis-cli -s other.sock "$@"; }

@test "doctor reports a server whose memory is full" {
	redis config set maxmemory 1
	run ! shoal doctor
	[[ $output == *"the server's memory is full"* ]]
	redis config set maxmemory 1gb
	run -0 shoal doctor
}

@test "no further Redis command is sent after a failed SELECT" {
	redis set cart other-app
	redis config resetstat
	use_url "redis://localhost/16?socket=$PWD/redis.sock"
	all_fail 69 "DB index is out of range"
	[ "$(commands_received)" = select ]
	[ "$(redis get cart)" = other-app ]
}

@test "a password file that everybody can read is refused" {
	login_as app +@all
	chmod o+r password
	all_fail 77 'use chmod o-r'
}

@test "no further Redis command is sent after a failed AUTH" {
	(umask 077 && echo secret >password)
	redis config resetstat
	use_url "redis://nobody@localhost/1?socket=$PWD/redis.sock&password-file=$PWD/password"
	all_fail 77 WRONGPASS
	[ "$(commands_received)" = auth ]
}

@test "the tools store their keys in the database number given in the URL" {
	login_as app +@all
	use_url "${DLOCK_STORE/localhost/localhost/2}"
	dlock job true
	ratelimit check -N job 1/h
	dcache set cart 1h value
	[ "$(redis -n 2 exists dlock:job ratelimit:job cart)" = 3 ]
	[ "$(redis dbsize)" = 0 ]
}

@test "without a login and with database 0, a request needs one round trip and no SELECT" {
	local before
	writes() { redis info stats | sed -n 's/^total_writes_processed:\([0-9]*\).*/\1/p'; }
	use_url "redis://localhost/0?socket=$PWD/redis.sock"
	redis config resetstat
	before=$(writes)
	ratelimit check -N job 1/h
	dcache set cart 1h value
	dlock job true
	# The server writes the first INFO, one reply for each tool, and one for the release.
	[ $(($(writes) - before)) -eq 5 ]
	[[ $(commands_received) != *select* ]]
}

@test "dlock reads the password again when it reconnects" {
	login_as app +@all
	hold job
	dlock job touch ran 3>&- &
	started $!
	wait_for 60 waits 1
	echo changed >password
	redis acl setuser app resetpass '>changed'
	redis client kill user app
	kill "$holder"
	wait $!
	[ -e ran ]
}

@test "the command of dcache run inherits no connection, to Redis or memcached" {
	local url sockets=(find /proc/self/fd/ -lname 'socket:*' -printf '%f\n')
	needs memcached
	memcached -u "$(id -un)" -s "$PWD/memcached.sock" -t 1 >memcached.log 2>&1 3>&- &
	started $!
	wait_for 60 socket_listens "$PWD/memcached.sock"
	"${sockets[@]}" >bare
	for url in "$DCACHE_STORE" \
	    "memcached://localhost?socket=$PWD/memcached.sock&timeout=60"; do
		dcache -s "$url" run 1m -- "${sockets[@]}" >wrapped 2>errors
		diff bare wrapped
		[ ! -s errors ]
	done
}

@test "a plain Redis URL that points to a Sentinel is refused with exit status 78" {
	touch sentinel.conf
	start_other "$PWD/sentinel.conf" --sentinel
	all_fail 78 "a Redis Sentinel"
	[[ $output == *"ERR unknown command"* ]]
	run -78 dlock job touch ran
	dcache nodes --json | jq -e '.state == "away" and (.error | test("Sentinel"))'
	run -0 --separate-stderr dcache run 1m -- echo ran
	[[ $output == ran && $stderr == *"a Redis Sentinel"* ]]
}

@test "dlock and bulkhead wait for a read-only replica to become the primary, and warn once" {
	local lock place
	start_other --save '' --replicaof 127.0.0.1 0
	run -75 dlock -n job touch ran
	[[ $output == *READONLY* ]]
	run -69 ratelimit -N job 1/h -- touch ran
	[[ $output == *READONLY* && ! -e ran ]]
	dcache nodes --json | jq -e '.role == "slave"'
	other config resetstat
	dlock job true 2>lock.err 3>&- &
	lock=$!
	started $lock
	bulkhead -N disk -j 1 -- true 2>place.err 3>&- &
	place=$!
	started $place
	wait_for 60 has_line lock.err READONLY
	wait_for 60 has_line place.err READONLY
	wait_for 60 eval 'other info errorstats | grep -Eq "READONLY:count=([5-9]|[0-9]{2})"'
	other replicaof no one
	wait $lock
	wait $place
	[ "$(cat lock.err place.err | wc -l)" -eq 2 ]
}

@test "dlock waits without SUBSCRIBE if the server has disabled it" {
	start_other --save '' --rename-command SUBSCRIBE ''
	hold job
	dlock job touch ran 3>&- &
	started $!
	wait_for 60 waits 1
	kill "$holder"
	wait $!
	[ -e ran ]
}

@test "an ACL user without @dangerous commands can use the tools, and list all rate limits" {
	local i
	login_as app +@all -@dangerous
	redis config set maxmemory 1gb
	redis config set maxmemory-policy allkeys-lru
	redis eval 'for i = 1, 20000 do redis.call("SET", "other:" .. i, 1) end' 0
	for i in {10..19}; do ratelimit check -N "limit$i" 1/h; done
	[ "$(ratelimit status --json | jq -r .name | xargs)" = "$(echo limit{10..19})" ]
	run -0 dlock job true
	[ -z "$output" ]
	dcache nodes --json | jq -e '.state == "up"'
	login_as app +@all -scan
	[ "$(ratelimit status --json | jq -r .name | xargs)" = "$(echo limit{10..19})" ]
}

@test "a server is reached at its second address, and also after a slow lookup" {
	local port
	port=$(free_port)
	redis config set bind 127.0.0.1
	redis config set port "$port"
	export ASAN_OPTIONS=${ASAN_OPTIONS-}:verify_asan_link_order=0
	use_url "redis://store.invalid:$port"
	local names=$B/tests/programs/resolver_preload.so
	FAULT_NAMES=first-dead LD_PRELOAD=$names all_work
	FAULT_NAMES=slow LD_PRELOAD=$names dlock -w 30 job true
}
