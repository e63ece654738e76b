# raftctl, raftd: deleting, restoring and importing keep what is still needed.
# shellcheck disable=SC2016,SC2030,SC2031,SC2154 # scripts for sh; subshells and $stderr of bats
bats_require_minimum_version 1.5.0

here=$(dirname "$(realpath "$BATS_TEST_FILENAME")")
load "$here/lib/raftd"
load "$here/../lib/faults"

setup() {
	raftd_setup
	start_raftd
	export DLOCK_STORE=$RAFTD_STORE
	raftctl put a b --timeout 60s
}
teardown() {
	end_proxy
	[ -z "${holder-}" ] || ! kill "$holder" 2>/dev/null || wait "$holder" || :
	raftd_teardown
}

# hold [OPTION...]: starts a dlock that holds the lock "job".  Its command keeps a flock on the file
# "running", which shows whether it is still alive.
hold() {
	rm -f held
	dlock --ttl 12s -w 60s "$@" job flock running sh -c 'touch held; exec sleep 1000' 3>&- &
	holder=$!
	wait_for 60 test -e held
}

# second_holder_is_alone OPTION COMMAND...: a dlock waits while COMMAND removes the lock's key.
second_holder_is_alone() {
	local second
	dlock ${1:+"$1"} -w 120s job flock -n running true 3>&- &
	second=$!
	"${@:2}"
	wait "$second"
	wait "$holder" || holder=
	[ -z "$holder" ]
}

@test "snapshot restore stops a lock's holder before a waiting dlock --shared gets the lock" {
	raftctl snapshot save s.snap
	hold
	second_holder_is_alone --shared raftctl snapshot restore s.snap
	[ "$(raftctl get a)" = b ]
}

is_taken_over() { raftctl get dlock/job | grep -q ending_session; }

# run_twice SIGNAL COMMAND...: starts the command, sends it the signal (0: none) while it terminates
# the lock's holder, and then runs the command again.
run_twice() {
	"${@:2}" 3>&- &
	local first=$!
	wait_for 60 is_taken_over_or_ended $first
	kill "-$1" $first 2>/dev/null || :
	"${@:2}"
	wait $first || :
}
is_taken_over_or_ended() { is_taken_over || ! kill -0 "$1" 2>/dev/null; }

@test "a restore that is rerun after kill -9 still waits for the lock holder to exit" {
	raftctl snapshot save s.snap
	hold
	run_twice KILL raftctl snapshot restore s.snap
	dlock -w 120s job flock -n running true
}

@test "del of a lock's key waits for the holder to exit, even if another del is in progress" {
	hold
	run_twice 0 raftctl del dlock/job
	dlock -w 120s job flock -n running true
}

reads() { answer GET /metrics 200 | sed -n 's/^raftd_reads_total //p'; }
has_read_since() { [ "$(reads)" -gt "$1" ]; }

# hold_during_del ARGUMENT...: acquires the lock after raftctl del has looked for its holder, and
# before del gets the reply.  Afterwards the holder must either have the lock or have stopped.
hold_during_del() {
	local before del
	start_proxy "a=${url#http://}"
	link hold a down
	before=$(reads)
	raftctl -s "http://127.0.0.1:$(link_port a)" del --timeout 5m "$@" 3>&- &
	del=$!
	wait_for 60 has_read_since "$before"
	hold --ttl 30s
	link pass a
	wait "$del"
	run dlock -n job flock -n running true
	[[ $status == 0 || $status == 75 ]]
}

@test "del of a key gives no second holder to a lock that is acquired meanwhile" {
	hold_during_del dlock/job
}

@test "del --recurse gives no second holder to a lock that is acquired meanwhile" {
	hold_during_del --recurse dlock/
}

@test "del --all gives no second holder to a lock that is acquired meanwhile" {
	hold_during_del --all
	run -1 raftctl get a
}

# The upload is slow, so that the lock is acquired after raftctl has looked for its holder.
hold_during_restore() {
	local before restore
	head -c 500000 /dev/urandom | raftctl put large -
	raftctl snapshot save s.snap
	raftctl put a changed
	start_proxy "a=${url#http://}"
	link slow=10000 a up
	before=$(reads)
	raftctl -s "http://127.0.0.1:$(link_port a)" snapshot restore s.snap 3>&- &
	restore=$!
	wait_for 60 has_read_since "$before"
	link hold a up
	hold
	link pass a
	wait "$restore"
	dlock -w 60s job flock -n running true
	[ "$(raftctl get a)" = b ]
}

@test "a restore gives no second holder to a lock that is acquired meanwhile" {
	hold_during_restore
}

use_follower() {
	local name=a
	start_cluster 2
	[ "$(leader)" != a ] || name=b
	url=http://$(address_of $name)
	export RAFTD_STORE=$url DLOCK_STORE=$url
	raftctl put a b --timeout 60s
}

@test "del --all through a follower gives no second holder to a lock that is acquired meanwhile" {
	use_follower
	hold_during_del --all
	run -1 raftctl get a
}

@test "a restore through a follower gives no second holder to a lock that is acquired meanwhile" {
	use_follower
	hold_during_restore
}

delete_all='[{"KV":{"Verb":"delete-tree","Key":""}},
    {"KV":{"Verb":"delete-cas","Key":"dlock/","Index":0}}]'

@test "the retry of a deletion of all keys succeeds and keeps a lock that was acquired since" {
	answer PUT /v1/txn 200 -H 'Idempotency-Key: 1' -d "$delete_all"
	hold --ttl 10m
	answer PUT /v1/txn 200 -H 'Idempotency-Key: 1' -d "$delete_all"
	answer PUT /v1/txn 409 -H 'Idempotency-Key: 2' -d "$delete_all"
	run -75 dlock -n job true
}

proposals() { answer GET /metrics 200 | sed -n 's/^raftd_proposals_total //p'; }
has_proposed() { [ "$(proposals)" -ge "$1" ]; }

@test "a deletion of all keys is refused for a lock that is in the log but not yet committed" {
	local follower=a session before lock del
	start_node a --bootstrap-expect 2 --election-timeout 10s
	start_node b --bootstrap-expect 2 --election-timeout 10s --join "$(address_of a)"
	wait_for 120 has_leader "$(address_of a)"
	[ "$(leader)" != a ] || follower=b
	url=http://$(address_of "$(leader)")
	session=$(raftctl -s "$url" session create)
	before=$(proposals)
	kill -STOP "${pid_of[$follower]}"
	curl -sS -X PUT "$url/v1/kv/dlock/job?acquire=$session" >locked 3>&- &
	lock=$!
	wait_for 60 has_proposed $((before + 1))
	curl -sS -X PUT -o /dev/null -w '%{http_code}' -d "$delete_all" "$url/v1/txn" >code 3>&- &
	del=$!
	wait_for 60 has_proposed $((before + 2))
	kill -CONT "${pid_of[$follower]}"
	wait "$lock" "$del"
	[[ $(<locked) == true && $(<code) == 409 ]]
}

@test "del --recurse deletes more locks than one transaction holds, and the key itself" {
	seq -f '{"key":"dlock/%g","value":""}' 200 | raftctl import
	raftctl put dlock v
	raftctl put dlock.bak v
	hold
	second_holder_is_alone '' raftctl del --recurse dlock
	[ "$(raftctl ls | grep -v '^dlock[/,].*job' | xargs)" = 'a dlock.bak' ]
}

@test "txn does not delete a held lock" {
	local index fields
	raftctl txn <<<'[{"KV":{"Verb":"delete-tree","Key":"d"}}]'
	hold --ttl 10m
	index=$(raftctl get dlock/job --json | jq -r .index)
	for fields in '"delete","Key":"dlock/job"' '"delete-tree","Key":"dlock/j"' \
	    '"delete-tree","Key":"d"' '"delete-cas","Key":"dlock/job","Index":'"$index"; do
		run -1 raftctl txn \
		    <<<'[{"KV":{"Verb":"delete","Key":"a"}},{"KV":{"Verb":'"$fields"'}}]'
		[ "$(jq .operation <<<"$output")" = 1 ]
	done
	[ "$(raftctl get a)" = b ]
	run -75 dlock -n job true
	raftctl put dlock/free ''
	index=$(raftctl get dlock/free --json | jq -r .index)
	raftctl txn <<<'[{"KV":{"Verb":"delete-cas","Key":"dlock/free","Index":'"$index"'}},
	    {"KV":{"Verb":"delete-tree","Key":"dlock.bak"}},{"KV":{"Verb":"delete","Key":"d"}}]'
	run -1 raftctl get dlock/free
}

@test "del --all terminates a shared lock's holder before an exclusive holder can start" {
	hold --holders 2
	second_holder_is_alone '' raftctl del --all
	run -1 raftctl get a
	[ -z "$(raftctl session ls --json | grep raftctl: || :)" ]
}

@test "an import and the deletion of other keys leave a lock with its holder" {
	dlock job true
	raftctl export >lines
	hold --ttl 10m
	raftctl import lines
	raftctl del dlock/jo
	raftctl del dlock/other --recurse
	run -75 dlock -n job true
	kill -0 "$holder"
}

@test "del --all refuses to run under a dlock lock that it would delete" {
	run -78 dlock --ttl 10m job raftctl del --all
	[[ $output == *"this command runs under the lock 'dlock/job'"* ]]
	[ "$(raftctl get a)" = b ]
}

@test "export and import do not make a key with a time to live permanent" {
	raftctl put alive/web1 up --ttl 1h
	raftctl export >lines
	[ "$(jq -r 'select(.temporary).key' lines)" = alive/web1 ]
	raftctl del --all
	run -0 raftctl import lines
	[[ $output == *"skipped 1 temporary key"* ]]
	[ "$(raftctl ls)" = a ]
}

@test "import refuses an array that is not Consul's" {
	run -65 raftctl import <<<'[{"key":"a","flags":"3","value":"Yg=="}]'
	run -65 raftctl import <<<'[{"key":"a","value":"blue"}]'
	[[ $output == *"jq -c '.[]'"* && $(raftctl get a) == b ]]
	raftctl import <<<'[{"key":"x","flags":0,"value":"Yg=="}]'
	[ "$(raftctl get x)" = b ]
}

@test "snapshot save keeps files that are not backups" {
	echo notes >s
	echo more >s.1
	run -0 raftctl snapshot save s --keep 2
	[[ $output == *"'s' is not known as a backup"* ]]
	run -0 raftctl snapshot save s --keep 2
	[ -z "$output" ]
	[ "$(cat s.kept-1 s.1.kept-1)" = $'notes\nmore' ]
}

@test "recover and raftd do not delete unrelated files that are in a log directory" {
	start_raftd --data d
	raftctl put a b --timeout 60s
	kill "$raftd"
	wait "$raftd"
	mkdir -p d.new/log
	echo mine >d.new/log/app.log
	run -73 raftctl recover d
	[ -e d.new/log/app.log ]
	raftd --data e --listen "127.0.0.1:$(free_port)" --bootstrap-expect 3 2>>log 3>&- &
	wait_for 60 test -e e/identity
	kill -9 $!
	wait $! || :
	mv d.new/log e/log
	run -78 timeout 60 raftd --data e --listen "127.0.0.1:$(free_port)" --bootstrap-expect 3
	[ -e e/log/app.log ]
}

@test "import skips keys that a session holds" {
	start_raftd
	export DLOCK_STORE=$RAFTD_STORE
	dlock v true
	raftctl export dlock/v >lines
	answer PUT "/v1/kv/alive?acquire=$(raftctl session create)" 200 -d new
	printf '{"key":"%s","value":"old"}\n' alive plain dlock/free >>lines
	run -0 dlock --ttl 10m v sh -c 'raftctl import lines; [ $? = 1 ] && dlock assert'
	[[ $output == *"skipped 'dlock/v': a session holds it"*"skipped 'alive'"* ]]
	[[ $(raftctl get alive) == new && $(raftctl get plain) == old ]]
	[ "$(raftctl get dlock/free)" = old ]
}

@test "a completed dlock --once job does not run again after an import or a restore" {
	use_noon_zone
	start_raftd
	export DLOCK_STORE=$RAFTD_STORE
	dlock --once=21000d early mkdir early
	raftctl snapshot save backup
	dlock --once=21000d bill mkdir bill
	raftctl export dlock,note/bill >finished
	run -0 raftctl import <<<'{"key":"dlock,note/bill","value":""}'
	[[ $output == *"skipped 'dlock,note/bill'"* ]]
	dlock --once=21000d bill mkdir bill
	run -0 raftctl snapshot restore backup
	dlock --once=21000d bill mkdir bill
	[ "$(dlock jobs --json | jq -r .name | paste -sd ' ')" = "bill early" ]
	raftctl del dlock,note/ --recurse
	raftctl snapshot restore backup
	dlock --once=21000d early mkdir early
	run -1 raftctl get dlock,note/bill
	raftctl import finished
	dlock --once=21000d bill mkdir bill
}
