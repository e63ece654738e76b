# redis_tools: runs every tool that is a client of Redis.  Load it after dlock/lib/dlock.
# shellcheck disable=SC2154 # bats sets $output

redis_tools_setup() {
	cd "$BATS_TEST_TMPDIR" || exit
	umask 077
	unset DEADLINE SHOAL_GUARDS
	# shellcheck disable=SC2034 # read by lib/dlock
	store=redis
}

# A test machine can be too busy for the default timeouts of dcache and breaker.
use_url() {
	export DLOCK_STORE=$1 RATELIMIT_STORE=$1 DCACHE_STORE BREAKER_STORE
	DCACHE_STORE=$(with_param "$1" timeout=60)
	BREAKER_STORE=$DCACHE_STORE
}

# all_work [NAME]: every tool stores something, without a message.
all_work() {
	local name=${1-job}
	{
		dlock -w 60 "$name" true
		bulkhead -N "$name" -j 1 -w 60 -- true
		ratelimit -N "$name" --burst 1000 1/h -- true
		breaker -N "$name" -- true
		dcache set "$name" 1h "value of $name"
		[ "$(dcache get "$name")" = "value of $name" ]
	} 2>errors
	diff /dev/null errors
}

# all_fail STATUS TEXT: every tool exits with the status and prints the text, and nothing runs.
all_fail() {
	run "-$1" dlock -n job touch ran
	[[ $output == *"$2"* ]]
	run "-$1" bulkhead -N job -j 1 -w 0 -- touch ran
	[[ $output == *"$2"* ]]
	run "-$1" ratelimit -N job 1/h -- touch ran
	[[ $output == *"$2"* ]]
	run "-$1" breaker status
	[[ $output == *"$2"* ]]
	run "-$1" dcache del cart
	[[ $output == *"$2"* ]]
	[ ! -e ran ]
}

# outlive_hung_primary PRIMARY REPLICA COMMAND: stops the primary, and runs the command that
# promotes the replica.  dcache fails if it waits for the old primary until its timeout.
outlive_hung_primary() {
	local client port
	port=$(redis_port "$1")
	dcache set '{b}' 1h value
	wait_for 60 redis_says "$2" '^1$' dbsize
	# shellcheck disable=SC2154 # lib/redis sets it
	kill -STOP "${redis_pid[$1]}"
	dcache get '{b}' >value 3>&- &
	client=$!
	started $client
	wait_for 60 is_connected_to "$port" "$client"
	"$3"
	wait $client
	[ "$(<value)" = value ]
}
# is_connected_to PORT PID: succeeds if the process has an established TCP connection to the port.
is_connected_to() {
	local socket
	for socket in $(find "/proc/$2/fd" -lname 'socket:*' -printf '%l\n' | tr -dc '0-9\n'); do
		grep -q ":$(printf %04X "$1") 01 .* $socket " /proc/net/tcp && return
	done
	return 1
}
