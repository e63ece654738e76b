# Tests dlock's options, exit statuses and handling of the command, with a directory store.
# shellcheck disable=SC2030,SC2031 # bats runs each test in a subshell

load lib/dlock
load ../lib/examples

setup() { dlock_setup; }
teardown() { dlock_teardown; }

# --- the lock ---

# bats test_tags=quick
@test "--timeout limits the wait, as in flock" {
	dlock --timeout 1 job touch ran
	[ -e ran ]
	hold job
	run -75 dlock --timeout 0.1 job true
	run -75 dlock hold --timeout=0.1 --pid $$ job
}

# bats test_tags=quick
@test "an invalid lock name is refused with status 64" {
	local name
	for name in "" "a," ",a" "$(printf 'x%.0s' {1..256})" $'a\nb' $'\xff'; do
		run -64 --separate-stderr dlock -- "$name" true
		[[ $stderr == "dlock: "*"lock"* ]]
	done
	run -64 dlock -- -a true
	dlock "$(printf 'x%.0s' {1..255})" true
	dlock "a b/c" true
	for name in who watch ls assert release hold audit fence doctor help; do
		dlock -- "$name" true
		dlock --lock "$name" true
	done
}

# bats test_tags=quick
@test "options after the name belong to the command, and so does a second --" {
	[ "$(dlock job echo -n -x)" = "-x" ]
	[ "$(dlock job -- echo a)" = a ]
	[ "$(dlock job -- echo -- a)" = "-- a" ]
	[ "$(dlock --lock job echo -- a)" = "-- a" ]
}

# bats test_tags=quick
@test "-c runs a string in the shell, and can come before or after the name" {
	[ "$(SHELL=/bin/sh dlock job -c 'echo a; echo b' | paste -sd ' ')" = "a b" ]
	[ "$(dlock -c 'echo $((1 + 1))' job)" = 2 ]
	[ "$(env -u SHELL dlock --command='echo "$0"' job)" = /bin/sh ]
	run -64 dlock job -c
	run -64 dlock job -c true false
	run -64 dlock -c true job false
	run -64 dlock job
	run -64 dlock
}

# bats test_tags=quick
@test "the command gets the name, token, owner, TTL and store in its environment" {
	DLOCK_STORE=locks dlock --ttl 3s job sh -c 'env | grep "^DLOCK_" | sort' >env1
	owner=$(sed -n 's/^DLOCK_OWNER=//p' env1)
	[[ $owner =~ ^[0-9a-f]{32}$ ]]
	cmp - env1 <<-END
	DLOCK_HELD=$owner
	DLOCK_HELD_STORE=$PWD/locks
	DLOCK_NAME=job
	DLOCK_OUTER_STORE=$PWD/locks
	DLOCK_OWNER=$owner
	DLOCK_STORE=$PWD/locks
	DLOCK_TOKEN=1
	DLOCK_TTL_MS=3000
	END
	dlock job sh -c 'env | grep "^DLOCK_"' >env2
	grep -qx DLOCK_TOKEN=2 env2
	run -1 grep -F "$owner" env2
}

@test "-k must be short enough for --ttl, or dlock exits with status 64" {
	dlock --ttl 10 -k 4 job true
	run -64 --separate-stderr dlock --ttl 10 -k 4.1 job true
	[[ $stderr == *"at most 4 s is allowed with a --ttl of 10 s"* ]]
	run -64 dlock --ttl 0.4 job true
	run -64 dlock --ttl 25h job true
	run -64 dlock -S NOSUCH job true
	run -64 dlock -S 0 job true
	dlock -S SIGINT job true
	dlock -S 2 job true
}

@test "--holders: a suspended waiter does not block other waiters" {
	local stopped
	hold job --holders 1
	dlock --holders 1 job true 3>&- &
	stopped=$!
	started $stopped
	wait_for 60 waits 1
	kill -STOP $stopped
	dlock --holders 1 job touch ran 3>&- &
	started $!
	wait_for 60 waits 2
	kill "$holder"
	wait_for 60 test -e ran
	kill -CONT $stopped
	wait $stopped
}

@test "-v reports the holder of the lock and the time spent waiting" {
	run -0 --separate-stderr dlock -v job true
	[[ $stderr =~ ^"dlock: got 'job' after 0."[0-9]+" s, token 1"$ ]]
	hold job
	run -75 --separate-stderr dlock -n -v job true
	[[ $stderr == "dlock: 'job' is held by process $holder on $(hostname) since 20"* ]]
	[[ $stderr == *": sh -c "* ]]
}

@test "a wait is reported only with -v, in CI as under cron" {
	hold job
	run -75 env CI=true dlock -w 100ms job true
	[ -z "$output" ]
	run -75 env CI=true dlock -n job true
	[ -z "$output" ]
	run -75 dlock -v -w 100ms job true
	[[ $output == "dlock: 'job' is held by "*'timed out waiting for the lock'* ]]
}

@test "status lines report the holder, the acquired lock and the outcome" {
	hold job
	jq -e '.event == "taken" and .name == "job" and .token == "1" and
	    (.owner | length) == 32 and .waited_ms >= 0' job.status
	run -75 dlock -n --status-fd 4 job true 4>status
	jq -s -e --argjson pid "$holder" '.[0].event == "held" and .[0].holder.pid == $pid and
	    .[0].holder.name == "job" and .[0].holder.shared == false and
	    .[1] == {event: "ended", outcome: "held", status: 75} and length == 2' status
	run -75 dlock --status-fd 4 other sh -c 'exit 75' 4>status
	jq -s -e '.[1] == {event: "ended", outcome: "command", status: 75}' status
	run -127 dlock --status-fd 4 other no-such-command 4>status
	jq -s -e '.[1] == {event: "ended", outcome: "failed", status: 127,
	    why: "run \u0027no-such-command\u0027: No such file or directory"}' status
	run -64 dlock --status-fd 9 other true 9>&-
}

@test "--json writes status lines to stderr instead of messages" {
	run -0 --separate-stderr dlock -v --json job echo out
	[ "$output" = out ]
	jq -s -e 'map(.event) == ["taken", "ended"]' <<<"$stderr"
	run -73 --separate-stderr dlock --json --store no/such job true
	jq -s -e 'length == 1 and .[0].status == 73 and (.[0].why | contains("no/such"))' \
	    <<<"$stderr"
}

@test "conflicting options and invalid option values exit with status 64" {
	assert_usage_errors dlock <<-'END'
	--store '' ls
	--once a,b true
	--once=0 a true
	--once=1.5 a true
	--max-hold 0 a true
	--on-lost kill a true
	--json --status-fd 2 a true
	--ttl 20h --takeover-delay 5h a true
	END
}

@test "a failed write of a status line does not affect the command" {
	run -7 --separate-stderr bash -c \
	    'dlock --status-fd 4 job sh -c "exit 7" 4> >(exec 0<&-; touch gone)'
	run -7 dlock --status-fd 4 job sh -c 'exit 7' 4>/dev/full
}

# --- verbs ---

@test "only --store may come before a subcommand such as who; -s there is a usage error" {
	dlock --store other job dlock --store other who job
	run -1 dlock --store other who job
	run -64 --separate-stderr dlock -s who job
	[[ $stderr == *"its options must come after it"* ]]
	run -64 dlock who
	run -64 dlock who a b
	run -64 dlock assert
	[[ $(dlock help who) == "usage: dlock who "* ]]
	[[ $(dlock assert --help) == "usage: dlock assert "* ]]
}

@test "fence does not overwrite a file that is not a fence" {
	for text in precious '{"a":1}' "$(printf 'x%.0s' {1..5000})"; do
		printf %s "$text" >resource
		run -74 --separate-stderr dlock fence --token 5 resource touch ran
		[ "$(<resource)" = "$text" ]
	done
	[ ! -e ran ]
	: >empty
	dlock fence --token 5 empty true
}

@test "fence accepts the highest token so far, and refuses older tokens with status 77" {
	run -64 --separate-stderr dlock fence state echo in
	[[ $stderr == *"missing --token"* ]]
	[ "$(dlock fence --token 5 state echo in)" = in ]
	[ "$(dlock fence --token 5 state echo again)" = again ]
	run -77 --separate-stderr dlock fence --token 4 state touch ran
	[[ $stderr == "dlock: fence 'state': token 4 is older than 5, which "*" remove "* ]]
	[ ! -e ran ]
	run -7 dlock fence --token 18446744073709551615 state sh -c 'exit 7'
	run -77 dlock fence --token 18446744073709551614 state
	run -64 dlock fence --token 0 state
	run -64 dlock fence --token 1x state
	run -73 dlock fence --token 1 no/such/state
	[ "$(dlock job dlock fence other sh -c 'echo $DLOCK_TOKEN')" = 1 ]
	run -127 dlock fence --token 9 third no-such-command
	run -77 dlock fence --token 8 third
}

@test "a newer token passes the fence only after the command of a killed fence has exited" {
	dlock fence --token 1 state sh -c 'echo $$ >pid; exec sleep 1000' 3>&- &
	local old=$!
	pid_in pid >/dev/null
	dlock fence --token 2 state touch ran 3>&- &
	started $!
	kill -9 $old
	wait_for 60 test -e ran
	ended pid
}

@test "a lock whose file is removed keeps its holder, and its tokens keep rising" {
	dlock job true
	dlock job sh -c 'touch runs; exec sleep 1000' 3>&- &
	holder=$!
	wait_for 60 test -e runs
	rm "$DLOCK_STORE"/*
	run -75 dlock -n job touch ran
	[ ! -e ran ]
	dlock who job >/dev/null
	stop "$holder"
	[ "$(dlock -w 60s job sh -c 'echo $DLOCK_TOKEN')" = 3 ]
}

@test "locks restored from a backup do not reuse the tokens that were issued after the backup" {
	dlock job dlock fence state true
	cp -a "$DLOCK_STORE" backup
	for _ in 1 2 3; do dlock job dlock fence state true; done
	rm -r "$DLOCK_STORE"
	mv backup "$DLOCK_STORE"
	dlock job dlock fence state true
}

@test "a damaged fence refuses every token" {
	dlock fence --token 1 state
	dlock fence --token 2 state
	printf xx | dd of=state bs=1 seek=9 conv=notrunc status=none
	printf xx | dd of=state bs=1 seek=4105 conv=notrunc status=none
	run -74 --separate-stderr dlock fence --token 3 state touch ran
	[[ $stderr == *"damaged"* && ! -e ran ]]
}

# --- stores ---

@test "read-only verbs do not create the store directory" {
	local store verb
	export DLOCK_STORE=$PWD/state
	for store in '' --store=new; do
		for verb in ls jobs audit 'who job' 'assert job'; do
			# shellcheck disable=SC2086 # These are split into words, and may be empty.
			run --separate-stderr dlock $verb $store
			[[ $status -le 1 && -z $output$stderr ]]
		done
	done
	[ ! -e state ] && [ ! -e new ] || false
	run -0 dlock --store new job true
	[ -e new/job.lock ]
}

@test "doctor gives the advice to create the parent directory if the store's parent is missing" {
	run ! dlock doctor -q --store no/such
	[[ $output == "bad   lock "*"create the parent directory"* && $output != *TOKEN* ]]
}

@test "the store directory is created on first use, but only if its parent exists" {
	dlock --store new job true
	dlock --store "file:$PWD/new2" job true
	[ "$(stat -c %a new new/job.lock | paste -sd ' ')" = "700 1600" ]
	run -73 dlock --store no/such job touch ran
	run -78 --separate-stderr dlock --store memcached://127.0.0.1:1 job touch ran
	[[ $stderr == *"'memcached:' is not a store for locks"* ]]
	run -64 dlock --store redis://me:secret@a job touch ran
	[ ! -e ran ]
}

@test "raftd gets the credentials in SHOAL_TOKEN_FILE and SHOAL_KEY_FILE from dlock" {
	printf 'write %s me\n' "$(printf sesame | b2sum -l 256 | cut -d ' ' -f 1)" >tokens
	raftctl keygen cluster.key
	raftctl keygen other.key
	start_raftd --token-file tokens --key-file cluster.key
	run -77 --separate-stderr dlock job touch ran
	(umask 077 && echo sesame >token)
	export SHOAL_TOKEN_FILE=$PWD/token
	dlock job dlock assert
	SHOAL_KEY_FILE=cluster.key dlock job dlock assert
	run -69 env SHOAL_KEY_FILE=other.key dlock job touch ran
	[[ $output != *"trying again"* ]]
	run -78 env SHOAL_KEY_FILE=none.key dlock job touch ran
	[ ! -e ran ]
}

@test "an unknown host name fails immediately, without retries" {
	local names=$B/tests/programs/resolver_preload.so
	local -x ASAN_OPTIONS=${ASAN_OPTIONS-}:verify_asan_link_order=0
	run -69 env LD_PRELOAD="$names" FAULT_NAMES=none dlock --store http://a:1,b:1 job touch ran
	[[ $output == "dlock: 'a:1': "*"; 'b:1': "* || $output == "dlock: 'b:1': "*"; 'a:1': "* ]]
	[[ $output != *"trying again"* && ! -e ran ]]
}

@test "a damaged lock file gives status 74, and nothing runs" {
	dlock job true
	printf x | dd of=locks/job.lock bs=1 seek=9 conv=notrunc status=none
	dlock job true
	printf xx | dd of=locks/job.lock bs=1 seek=9 conv=notrunc status=none
	printf xx | dd of=locks/job.lock bs=1 seek=4105 conv=notrunc status=none
	run -74 --separate-stderr dlock job touch ran
	[[ $stderr == *"'job.lock' is damaged"*"'date +%s000' to '.floor'"*increasing ]]
	[ ! -e ran ]
	rm locks/job.lock locks/.job.last
	date +%s000 >locks/.floor
	[ "$(dlock job printenv DLOCK_TOKEN)" -gt "$(<locks/.floor)" ]
}

@test "an inner dlock that cannot identify the holder exits with status 74 instead of waiting" {
	run -74 timeout 60 dlock job sh -c 'dd if=/dev/zero of="$0" bs=12288 count=1 conv=notrunc
	    dlock job touch ran' locks/job.lock
	[ ! -e ran ]
}

@test "a token that cannot be synced is not issued: nothing runs, and the status is 74" {
	dlock job true
	set_disk_faults locks fail
	with_faulty_disk locks run -74 --separate-stderr dlock job touch ran
	[[ $stderr == "dlock: 'job.lock': sync: "* ]]
	set_disk_faults locks fail
	with_faulty_disk locks run -74 sh -c 'eval "$(dlock hold job --pid $$)"; touch ran'
	set_disk_faults locks hang
	with_faulty_disk locks dlock job touch ran 3>&- &
	started $!
	wait_for 60 eval 'dlock who job'
	[ ! -e ran ]
	set_disk_faults locks
	wait $!
	[ -e ran ]
	[ "$(dlock job sh -c 'echo $DLOCK_TOKEN')" = 3 ]
}

# A replaced lock file has no reserved range of tokens, so dlock syncs the new token to disk while
# it prepares the command.
@test "the command does not start if the token for a replaced lock file cannot be synced" {
	dlock job true
	cp locks/job.lock copy
	mv copy locks/job.lock
	set_disk_faults locks fail
	with_faulty_disk locks run -74 dlock job touch ran
	[ ! -e ran ]
}

@test "the examples of the man page run" {
	run_examples "$BATS_TEST_DIRNAME/../../man/dlock.1"
}

@test "the examples of dlock-admin(1) run" {
	dlock --once report true
	hold backup
	run_examples "$BATS_TEST_DIRNAME/../../man/dlock-admin.1"
	run -1 dlock who backup
}

@test "dlock who truncates a long command at a UTF-8 character boundary" {
	local prefix words
	for prefix in a ab abc; do
		words=$prefix$(printf '\342\202\254%.0s' {1..100})
		run -0 dlock --show-command job -- sh -c 'dlock who job --json' "$words"
		jq -e '.command | endswith("\u20ac")' <<<"$output"
	done
}

@test "a misplaced option or the verb run fails without waiting for the lock" {
	hold job
	run -127 timeout 60 dlock job -n true
	[[ $output == "dlock: run '-n': No such file or directory" ]]
	run -127 dlock run timeout 60 dlock --no-reenter run backup -- true
	[[ $output == "dlock: run 'backup': No such file or directory" ]]
	run -0 dlock run env -- echo ran
	[ "$output" = ran ]
}
