# raftctl(1) with Consul itself: the verbs for keys and sessions.

load ../../dlock/lib/dlock

setup() {
	cd "$BATS_TEST_TMPDIR" || exit
	start_consul
	export RAFTD_STORE=$DLOCK_STORE
}
teardown() { dlock_teardown; }

@test "keys on a Consul server are read, written, listed and exported" {
	local index
	raftctl put a/x $'one\n'
	printf 'a\0b' | raftctl put a/y -
	[ "$(raftctl get a/x)" = one ]
	raftctl get a/y | cmp - <(printf 'a\0b')
	index=$(raftctl get --json a/x | jq -r .index)
	raftctl cas a/x "$index" two
	run -1 raftctl cas a/x "$index" three
	[ "$(raftctl ls a/ | paste -sd ' ')" = "a/x a/y" ]
	raftctl export >keys
	raftctl del a/x
	run -1 raftctl get a/x
	raftctl import <keys
	raftctl export | cmp - keys
}

@test "txn applies either all of its operations or no operation" {
	raftctl txn <<<'[{"KV":{"Verb":"set","Key":"b","Value":"NQ=="}}]'
	run -1 raftctl txn <<-'END'
	[{"KV":{"Verb":"set","Key":"b","Value":"Ng=="}},
	 {"KV":{"Verb":"check-not-exists","Key":"b"}}]
	END
	[ "$(raftctl get b)" = 5 ]
}

@test "del stops the holders of locks on a Consul server, and txn refuses to delete them" {
	dlock team/free true
	dlock --ttl 20s team/job flock running sh -c 'touch held; exec sleep 1000' 3>&- &
	wait_for 60 test -e held
	run -1 raftctl txn <<<'[{"KV":{"Verb":"delete","Key":"dlock/team/job"}}]'
	raftctl del --recurse dlock/team
	flock -n running true
	[ -z "$(raftctl ls dlock/)" ]
	wait $! || :
}

@test "del --all empties a Consul server" {
	raftctl del --all
	raftctl put a v
	dlock job true
	raftctl del --all
	[ -z "$(raftctl ls)" ]
}

@test "bench prints figures for puts and gets on a Consul server" {
	[ "$(raftctl bench -n 10 | grep -cE '^(put|get) ')" -eq 2 ]
}

@test "watch reports a change" {
	raftctl put a 1
	raftctl watch a >changes 3>&- &
	started $!
	# The watch does not report when it is ready, and Consul ignores an unchanged value.
	wait_for 60 eval 'raftctl put a "$RANDOM"; [ -s changes ]'
	has_line changes '"key":"a","value":'
}

@test "sessions are created, renewed and destroyed, and elect runs its command" {
	local id
	id=$(raftctl session create --ttl 20s --name x)
	raftctl session renew "$id"
	raftctl session info "$id" | jq -e '.name == "x" and .ttl == "20s"'
	raftctl session destroy "$id"
	[ -z "$(raftctl session ls)" ]
	run -7 raftctl elect job -- sh -c 'exit 7'
}

@test "features that only raftd has are refused on a Consul server" {
	run -78 raftctl status
	[[ $output == *"is not a raftd server"* ]]
	run ! raftctl snapshot save file
	[ ! -e file ]
}

@test "writes on a Consul server remove a time to live, and deletions stay below their key" {
	local key
	for key in put cas txn import; do raftctl put "$key" old --ttl 1h; done
	raftctl put put new
	raftctl cas cas "$(raftctl get cas --json | jq -r .index)" new
	raftctl txn <<<'[{"KV":{"Verb":"set","Key":"txn","Value":"bmV3"}}]' |
	    jq -se 'length == 1 and .[0].session == null'
	raftctl import <<<'{"key":"import","value":"new"}'
	raftctl session ls | xargs -n1 raftctl session destroy
	for key in pu pu/a; do raftctl put "$key" v; done
	raftctl del --recurse pu
	run -1 raftctl del --recurse pu
	run -65 raftctl txn <<<'[{"KV":{"Verb":"delete-tree","Prefix":"env/"}}]'
	[ "$(raftctl export | jq -r .value | xargs)" = 'new new new new' ]
}
