# raftctl watch retries a command that fails.
bats_require_minimum_version 1.5.0

load lib/raftd

setup() {
	raftd_setup
	start_raftd
	# The command fails for a value as long as the file busy.VALUE exists.
	cat >apply <<-'SH'
	value=$(jq -r '.value // "deleted"')
	if [ -e "busy.$value" ]; then echo "$value" >>failed; exit 1; fi
	echo "$value" >>applied
	SH
}

teardown() {
	stop_started
	raftd_teardown
}

@test "watch retries its command for a put or a deletion until the command succeeds" {
	touch busy.first busy.deleted
	raftctl put k first
	raftctl watch k --since 0 -- sh apply 3>&- &
	started $!
	wait_for 60 grep -qs first failed
	rm busy.first
	wait_for 60 grep -qs first applied
	answer DELETE /v1/kv/k 200
	wait_for 60 grep -q deleted failed
	rm busy.deleted
	wait_for 60 grep -q deleted applied
}

@test "watch retries a command that is missing during a deployment, unless it has never run" {
	raftctl put k first
	run -127 raftctl watch k --since 0 -- ./hook
	printf '#!/bin/sh\nexec sh apply\n' >hook
	chmod +x hook
	raftctl watch k --since 0 -- ./hook 2>log 3>&- &
	started $!
	wait_for 60 grep -qs first applied
	mv hook aside
	raftctl put k second
	wait_for 60 grep -q 'will be retried' log
	mv aside hook
	wait_for 60 grep -q second applied
}

@test "watch stops retrying its command for an old value when the key gets a newer value" {
	touch busy.old busy.last
	raftctl put p/a old
	raftctl put p/b other
	raftctl watch p/ --since 0 -- sh apply 3>&- &
	started $!
	wait_for 60 grep -qs other applied
	raftctl put p/a new
	raftctl put p/c last
	wait_for 60 grep -q last failed
	rm busy.*
	wait_for 60 grep -q last applied
	[ "$(xargs <applied)" = 'other new last' ]
}

@test "watch exits with status 75 if it ends while its command still needs a retry" {
	raftctl put k v
	run -75 raftctl watch k --since 0 --timeout 200ms -- sh -c 'exit 75'
	run -75 raftctl watch k --since 0 --once -- sh -c 'exit 75'
}

@test "watch retries a failed marker, and reports synced only after every key has succeeded" {
	raftctl put p/a v
	raftctl watch p/ --since 0 --synced -- sh -c \
	    'event=$(jq -r .event); echo "$event" >>events
	    ! mkdir "failed.$event" 2>/dev/null' 3>&- &
	started $!
	wait_for 60 eval '[ "$(grep -sc synced events)" = 2 ]'
	[ "$(xargs <events)" = 'syncing syncing put put synced synced' ]
}

@test "watch --once does not retry its command" {
	raftctl put k v
	run -3 raftctl watch k --since 0 --once -- sh -c 'echo ran; exit 3'
	[ "$output" = ran ]
}
