# Plain values and the directory store, as dcache(1) documents them.
# shellcheck disable=SC2030,SC2031 # bats runs each test in a subshell

load lib/dcache
load ../lib/examples
load ../lib/faults

setup() { dcache_setup; }
teardown() { dcache_teardown; }

# bats test_tags=quick
@test "the examples of the man page run as they stand" {
	mkdir src
	run_examples "$BATS_TEST_DIRNAME/../../man/dcache.1"
}

# bats test_tags=quick
@test "get prints the value or exits with status 1; set takes an operand or standard input" {
	run --separate-stderr -1 dcache get a
	[ -z "$output$stderr" ]
	printf 'a\0b' | dcache set a
	dcache get a | cmp - <(printf 'a\0b')
	dcache set a 1h hello
	[ "$(dcache get a)" = hello ]
	dcache set a 0 ''
	dcache get a >got
	[ ! -s got ]
	dcache set a 1h - <"$B/bin/dcache"
	dcache get a | cmp - "$B/bin/dcache"
	# A key that looks like a path is an ordinary key.
	dcache set ../../a/b 0 path
	[ "$(dcache get ../../a/b)" = path ]
}

# bats test_tags=quick
@test "a value expires after its TTL, and touch sets a new TTL" {
	dcache set a 0.001 x
	wait_for 60 exits_with 1 dcache get a
	exits_with 1 dcache touch a 1h
	exits_with 1 dcache del a
	dcache set a 0 x
	dcache stat a --json | jq -e '.size == 1 and has("ttl_ms") == false'
	dcache touch a 1h
	dcache stat a --json | jq -e '.ttl_ms > 3000000 and .ttl_ms <= 3600000'
	dcache touch a 0.001
	wait_for 60 exits_with 1 dcache stat a
}

# bats test_tags=quick
@test "ls lists the keys in a directory store, and does not create the directory" {
	export DCACHE_STORE=$PWD/new
	run --separate-stderr dcache ls
	[[ $status -eq 0 && -z $output$stderr && ! -e new ]]
	mkdir -m 700 new
	dcache set user/9 1h hello
	dcache set a 0 ''
	dcache incr user/n
	dcache set gone 0.001 x
	wait_for 60 exits_with 1 dcache get gone
	dcache run 1h -- true
	dcache ls | sed 's/[56][0-9] min/1 h/' | diff - <(printf '%s\n' "KEY     SIZE  LEFT" \
	    "a       0     -" "user/9  5     1 h" "user/n  1     -")
	[ "$(dcache ls user/ --json | jq -r '[.key, .size] | join(" ")')" = $'user/9 5\nuser/n 1' ]
	dcache del user/n
	[ "$(dcache ls user/ --json | jq -r .key)" = user/9 ]
	run -78 dcache -s memcached://127.0.0.1:1 ls
	# ls skips a value file without the xattr that holds its key, but get still finds it.
	mv new/v-* .
	cp -p v-* new
	[ -z "$(dcache ls)" ]
	[ "$(dcache get user/9)" = hello ]
}

# bats test_tags=quick
@test "del removes keys, and its status shows whether any key existed" {
	dcache set a 0 x
	dcache set b 0 x
	dcache del a nosuch
	exits_with 1 dcache del a nosuch
	dcache get b
}

# bats test_tags=quick
@test "incr counts correctly with many concurrent processes" {
	local i pids=()
	[ "$(dcache incr n 5)" = 5 ]
	for ((i = 0; i < 20; i++)); do
		dcache incr n >/dev/null 3>&- &
		pids+=($!)
	done
	wait "${pids[@]}"
	[ "$(dcache get n)" = 25 ]
	dcache set n 0 x
	run -65 dcache incr n
	[ "$output" = "dcache: the value of 'n' is not a number" ]
	dcache incr hour 1 1h
	dcache incr hour 1 2h
	dcache stat hour --json | jq -e '.ttl_ms <= 3600000'
}

@test "set and del are not lost during a concurrent incr of the same key" {
	while [ ! -e enough ]; do
		dcache incr n 0 || :
	done >/dev/null 3>&- &
	started $!
	wait_for 60 dcache get n
	seq 2000 | sed 's/.*/set n 0 &\nget n/' | dcache pipe >got
	seq 2000 | sed 's/.*/set n 0 &\ndel n\nget n/' | dcache pipe >gone
	: >enough
	sed -n 's/.*"value":"\(.*\)"}/\1/p' got | cmp - <(seq 2000)
	run ! grep -q '"value":"[1-9]' gone
}

# bats test_tags=quick
@test "pipe handles many requests, and replies before it waits for more input" {
	dcache pipe >got <<-'END'
	set a 1h x y  z
	get a
	set b 0 "line\nand \"more\""
	get b
	touch a 2h
	incr n 7
	stat n
	del a
	get a
	END
	cmp got - <<-'END'
	{"key":"a","found":true}
	{"key":"a","found":true,"value":"x y  z"}
	{"key":"b","found":true}
	{"key":"b","found":true,"value":"line\nand \"more\""}
	{"key":"a","found":true}
	{"key":"n","found":true,"value":"7"}
	{"key":"n","found":true,"size":1}
	{"key":"a","found":true}
	{"key":"a","found":false}
	END
	printf '\377' | dcache set raw
	run -65 dcache pipe <<<$'get raw\nget\nput a b\nget a b'
	[ "${lines[0]}" = '{"key":"raw","found":true,"base64":"/w=="}' ]
	[ "$(grep -c '"error"' <<<"$output")" -eq 3 ]
	seq 3000 | sed 's/.*/set k& 0 v&/' | dcache pipe | jq -s 'map(.found) | all' | grep true
	coproc dcache pipe 3>&-
	echo 'get k3000' >&"${COPROC[1]}"
	read -r line <&"${COPROC[0]}"
	[ "$line" = '{"key":"k3000","found":true,"value":"v3000"}' ]
}

@test "the size of the directory is bounded, and expired values are removed" {
	local i
	export DCACHE_STORE="file:$PWD/cache?size=1M"
	for ((i = 0; i < 20; i++)); do
		head -c 100000 /dev/zero | dcache set "k$i"
	done
	dcache get k19 >/dev/null
	exits_with 1 dcache get k0
	dcache stat --json | jq -e '.bytes <= .bytes_max'
	dcache set old 0.001 x
	rm cache/.dcache-size # the time of the last cleanup is then unknown
	wait_for 60 exits_with 1 dcache get old
	dcache set new 1h x
	run ! grep -rqx x cache --include="v-$(printf old | b2sum -l 256 | cut -c -40)"
}

@test "a damaged value is treated as missing" {
	dcache set a 0 hello
	flip_bit cache/v-* 17
	exits_with 1 dcache get a
}

@test "on a full disk, output is passed on as usual and nothing is cached" {
	mkdir -m 700 cache
	set_disk_faults cache 'full 0'
	run --separate-stderr -0 with_faulty_disk cache dcache run 1h -- sh count
	[ "$output" = 1 ]
	[[ $stderr == "dcache: the result is not cached: "*": No space left on device" ]]
	set_disk_faults cache
	[ "$(with_faulty_disk cache dcache run 1h -- sh count)" = 2 ]
	[ "$(with_faulty_disk cache dcache run 1h -- sh count)" = 2 ]
}

@test "on a full disk, all waiters run the command concurrently" {
	local i pids=()
	cat >slow <<-'END'
	echo run >>ran
	[ -e went ] || { : >went; read -r _ <go; exit; }
	until [ "$(wc -l <ran)" -eq 3 ]; do read -rt 0.01 <>tick || :; done
	END
	mkfifo go tick
	mkdir -m 700 cache
	set_disk_faults cache 'full 0'
	for i in 1 2 3; do
		with_faulty_disk cache dcache run 1h --status-fd 4 -- bash slow \
		    4>"status$i" 2>/dev/null 3>&- &
		pids+=($!)
	done
	wait_for 60 eval '[ "$(grep -l event.:.wait status* | wc -l)" -eq 2 ]'
	echo >go
	wait_for 60 runs 3
	wait "${pids[@]}"
}

@test "a damaged result is treated as missing" {
	dcache run 1h -- sh count
	for file in cache/a-*; do
		flip_bit "$file" 80
	done
	[ "$(dcache run 1h -- sh count)" = 2 ]
	for file in cache/a-*; do
		truncate -s -1 "$file"
	done
	[ "$(dcache run 1h -- sh count)" = 3 ]
}

@test "a signed failure record is not accepted in place of a cached result" {
	local answer
	dcache keygen ours >trusted
	export DCACHE_SIGN=ours DCACHE_TRUST=trusted
	run -9 dcache run 1h --key k -- sh -c 'echo broken; exit 9'
	mv cache/v-* note
	dcache run 1h --key k -- echo good
	answer=$(echo cache/a-*)
	tail -c +17 note >"$answer" # skip the header of a plain value
	[ "$(dcache run 1h --key k --ok 0,9 -- echo anew)" = anew ]
}

# bats test_tags=quick
@test "a directory store refuses the nodes verb, unsafe permissions and a missing parent" {
	run -78 dcache nodes
	[[ $output == "dcache: this store has no nodes; "* ]]
	mkdir -m 777 open
	run -77 dcache -s open get a
	run -73 dcache -s a/b/c get a
}

@test "invalid arguments are usage errors" {
	assert_usage_errors dcache <<-'END'
	get
	get a b
	get ''
	get 'a b'
	get dcache:end:x
	get $(printf %0251d 0)
	set
	set a x
	set a 1h x y
	touch a
	touch a x
	incr a x
	incr a -1
	stat 'a b'
	pipe x
	nodes x y
	END
}

@test "SIGTERM gives status 143 even if the command exits 0 and the output reader is stalled" {
	mkfifo stalled
	exec 6<>stalled
	dcache run 1h -- sh -c 'trap "exit 0" TERM; seq 100000; : >ready
	    while :; do sleep 0.02; done' >stalled 6<&- 3>&- &
	wrapper=$!
	wait_for 60 test -e ready
	kill "$wrapper"
	wait_for 60 gone "$wrapper"
	exits_with 143 wait "$wrapper"
	exec 6<&-
}
