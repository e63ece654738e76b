# Tests dlock with an etcd that requires authentication or is out of space.

load ../lib/dlock

setup() { cd "$BATS_TEST_TMPDIR" || exit; }
teardown() { dlock_teardown; }

# begin_etcd OPTION...: starts an etcd with fast password hashing, and sets $store for lib/dlock.
begin_etcd() {
	# shellcheck disable=SC2034
	store=etcd
	start_etcd --bcrypt-cost 4 "$@"
}

# has_users: creates the users "root" and "locks".  The latter may access the keys of locks, and is
# the user in $DLOCK_STORE.
has_users() {
	local range name
	for name in root locks; do
		etcd_call auth/user/add "{\"name\": \"$name\", \"password\": \"secret\"}"
		etcd_call auth/role/add "{\"name\": \"$name\"}"
		etcd_call auth/user/grant "{\"user\": \"$name\", \"role\": \"$name\"}"
	done
	range="\"key\": \"$(printf dlock | base64)\", \"range_end\": \"$(printf dlocl | base64)\""
	etcd_call auth/role/grant \
	    "{\"name\": \"locks\", \"perm\": {\"permType\": \"READWRITE\", $range}}"
	etcd_call auth/enable '{}'
	(umask 077 && echo secret >password)
	export DLOCK_STORE="etcd://locks@localhost?socket=$PWD/client:0&password-file=$PWD/password"
}

# as_root PATH BODY: sends a request to etcd's JSON API as the etcd user "root".
as_root() {
	local token
	token=$(etcd_call auth/authenticate '{"name": "root", "password": "secret"}' | jq -r .token)
	curl -sS --fail --unix-socket client:0 -H "Authorization: $token" \
	    "http://localhost/v3/$1" -d "$2"
}

@test "a change to the etcd users interrupts neither holders nor waiters" {
	local i
	openssl genrsa -out key 2048 2>/dev/null
	openssl rsa -in key -pubout -out key.pub 2>/dev/null
	begin_etcd --auth-token "jwt,pub-key=$PWD/key.pub,priv-key=$PWD/key,sign-method=RS256"
	has_users
	use_short_ttl
	hold job --ttl $((ttl + 2))
	dlock job touch ran 3>&- &
	started $!
	wait_for 60 eval 'dlock who job --json | grep -q waits'
	for i in 1 2 3; do
		as_root auth/user/add "{\"name\": \"eve$i\", \"password\": \"x\"}"
		run -75 dlock -w $((ttl * 2 / 3)) job true
	done
	kill -0 "$holder"
	[ ! -e ran ]
	kill "$holder"
	wait_for 60 test -e ran
	[ "$(jq -r .event job.status | paste -sd ,)" = taken,ended ]
}

@test "a change to the etcd users just after dlock logs in gives the retryable status 75" {
	printf '%s\n' '200 {"token": "a"}' \
	    '400 {"error": "etcdserver: revision of auth store is old", "code": 3}' >replies
	cat replies replies >script
	"$B/tests/programs/answers" port script log 3>&- &
	started $!
	wait_for 60 test -s port
	(umask 077 && echo secret >password)
	run -75 dlock --store "etcd://u@127.0.0.1:$(<port)?password-file=password" -n job true
	[[ $output == *"revision of auth store is old"* ]]
}

@test "doctor finds no problems when authentication is enabled" {
	begin_etcd
	has_users
	run -0 dlock doctor -q
	[ -z "$output" ]
}

# No etcd 3.6 with this restriction is available, so a mock server sends scripted replies.
@test "doctor succeeds if only administrators may read the server version" {
	local i key range port
	key=$(printf 'dlock/dlock-doctor,x%016x' 7 | base64 -w 0)
	range="{\"response_range\": {\"kvs\": [{\"key\": \"$key\", \"create_revision\": \"5\"}]}}"
	for ((i = 0; i < 5; i++)); do # These replies grant and release a lock.
		cat <<-END
			200 {"ID": "7", "TTL": "10"}
			200 {"succeeded": true, "responses": [{"response_put": {}}, $range]}
			200 {"deleted": "1"}
			200 {}
		END
	done >script
	echo '403 {"error": "etcdserver: permission denied", "code": 7}' >>script
	"$B/tests/programs/answers" port script log 3>&- &
	started $!
	wait_for 60 test -s port
	port=$(<port)
	run -0 dlock doctor --store "etcd://127.0.0.1:$port"
	[[ $output != *bad* && $(tail -n 1 log) == *"/v3/maintenance/status"* ]]
}

@test "a full etcd still renews locks, and dlock reports why it cannot get a new lock" {
	begin_etcd --quota-backend-bytes 300000
	use_short_ttl
	hold job --ttl "$ttl"
	head -c 60000 /dev/zero | base64 -w 0 >value
	jq -n -c --rawfile v value '{key: "Zg==", value: $v}' >body
	wait_for 60 eval 'etcd_call kv/put @body | grep -q "space exceeded"'
	run -75 --separate-stderr dlock -n other touch ran
	[[ $stderr == *"etcd's database is full"*"etcdctl alarm disarm"* && ! -e ran ]]
	run -75 dlock -w $((ttl + 1)) job true
	kill -0 "$holder"
	run -75 dlock doctor -q
	[[ $output == *"database is full"* ]]
	kill "$holder"
	wait_for 60 exits_with 1 dlock who job
}

@test "a missing etcd permission gives status 77 and an error that names the key" {
	local grant=(etcdctl --endpoints unix://client:0 --user root:secret role)
	begin_etcd
	has_users
	"${grant[@]}" revoke-permission locks --prefix dlock
	"${grant[@]}" grant-permission locks --prefix readwrite dlock/
	run -77 dlock --once job true
	[[ $output == *"the key 'dlock-note/job'"*"dlock/ and dlock-" ]]
	hold held
	run -77 dlock release --force held --why test
	[[ $output == *"the key 'dlock-forced/"* ]]
	"${grant[@]}" grant-permission locks --prefix readwrite dlock-
	run -0 sh -ec 'dlock --once job true; dlock jobs; dlock ls; dlock doctor
	    dlock release --force held --why test; dlock audit'
	[[ $output != *"not permitted"* ]]
}
