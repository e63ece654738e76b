# raftctl watch --batch runs its command once for all changes of a reply.
# shellcheck disable=SC2317 # callbacks of wait_for
bats_require_minimum_version 1.5.0

load lib/raftd

setup() {
	raftd_setup
	start_raftd
	# The command records each batch as one line, and fails as long as the file busy exists.
	cat >apply <<-'SH'
	batch=$(jq -rs 'map(if .key then "\(.key)=\(.value // "")" else .event end) | join(" ")')
	if [ -e busy ]; then echo "$batch" >>failed; exit 75; fi
	echo "$batch" >>applied
	SH
}

teardown() {
	stop_started
	raftd_teardown
}

# commit KEY=VALUE...: sets the keys in one transaction.  An empty value deletes the key.
commit() {
	jq -n '$ARGS.positional | map(split("=") | {KV: {Key: .[0], Value: (.[1] | @base64),
	    Verb: (if .[1] == "" then "delete" else "set" end)}})' --args "$@" |
	    raftctl txn >/dev/null
}

start_watch() {
	raftctl watch "$@" 3>&- &
	started $!
}

@test "watch --batch runs its command once for the existing keys and once for a transaction" {
	raftctl put p/a 1
	raftctl put p/b 1
	start_watch p/ --batch --since 0 -- sh apply
	wait_for 60 test -s applied
	commit p/b=2 p/c=2 p/a=
	wait_for 60 grep -q p/c applied
	[ "$(<applied)" = $'p/a=1 p/b=1\np/b=2 p/c=2 p/a=' ]
}

@test "watch --batch --once reports a whole batch, and exits with the status of its command" {
	commit p/a=1 p/b=1
	[ "$(raftctl watch p/ --batch --since 0 --once | jq -r .key | xargs)" = 'p/a p/b' ]
	run -3 raftctl watch p/a --batch --since 0 --once -- sh -c 'sh apply; exit 3'
	[ "$(<applied)" = p/a=1 ]
	run -1 raftctl watch none/ --batch --since 0 --timeout 200ms -- touch ran
	[ ! -e ran ]
}

@test "watch --batch passes a large batch, also to a command that does not read it" {
	local i
	for i in 1 2 3 4 5 6; do head -c 500000 /dev/zero | tr '\0' x | raftctl put "p/$i" -; done
	[ "$(raftctl watch p/ --batch --since 0 --once -- jq -s 'map(.value | length) | add')" = \
	    3000000 ]
	[ "$(raftctl watch p/ --batch --since 0 --once -- echo reload)" = reload ]
}

@test "watch --batch retries a failed batch with its markers, merged with later changes" {
	touch busy
	commit p/a=1 p/b=1
	start_watch p/ --batch --since 0 --synced -- sh apply
	wait_for 60 grep -qsx 'syncing p/a=1 p/b=1 synced' failed
	commit p/a=2 p/c=2
	wait_for 60 grep -q p/c failed
	rm busy
	wait_for 60 test -s applied
	commit p/d=3
	wait_for 60 grep -q p/d applied
	[ "$(<applied)" = $'syncing p/b=1 p/a=2 p/c=2 synced\np/d=3' ]
}

@test "watch --batch retries the list of an empty prefix" {
	touch busy
	start_watch p/ --batch --since 0 --synced -- sh apply
	wait_for 60 test -s failed
	rm busy
	wait_for 60 grep -qsx 'syncing synced' applied
}

@test "watch --batch exits with status 75 if it ends while a batch awaits its retry" {
	commit p/a=1
	run -75 raftctl watch p/ --batch --since 0 --timeout 500ms -- sh -c 'exit 75'
}

@test "the unit raftctl-watch@ runs a batch with the settings of shoal-fleet(7)" {
	local top=$BATS_TEST_DIRNAME/../.. start
	start=$(sed -n 's,^ExecStart=@PREFIX@/bin/,,p' "$top/share/systemd/raftctl-watch@.service")
	# Both systemd and the shell split $NAME into words, and drop it if it is not set.
	start_unit() {
		env "$@" COMMAND='sh apply' sh -c "exec $start" 3>&- &
		started $!
	}
	commit config/a=1 config/b=1 old/a=1 old/b=1
	mapfile -t settings < <(sed -n 's/\\-/-/g; /^KEY=/p; /^WATCH_OPTIONS=/p' \
	    "$top/man/shoal-fleet.7")
	start_unit "${settings[@]}"
	wait_for 60 grep -qsx 'config/a=1 config/b=1' applied
	start_unit KEY=old/
	wait_for 60 grep -qx 'old/b=1' applied
}
