# chordd and chordctl: values above 1 MiB.
# shellcheck disable=SC2154 # The variables belong to the files in lib.
bats_require_minimum_version 1.5.0

load lib/chordd
load lib/large
load ../lib/faults

setup() {
	chordd_setup
	use_collector_clock
	head -c 5000000 /dev/urandom >a
	head -c 7000000 /dev/urandom >b
}

teardown() {
	stop_started
	chordd_teardown
}

start_single() { start_ring 1 --replicas 1; }
has_value() { chordctl get "$1" >got && cmp got "$2"; }
in_64_mb() { prlimit --data=64000000 --stack=1000000 chordctl "$@"; }
reports_loss() { chordctl check | grep '^lost'; }
version_of() { chordctl get "$1" --json | jq -r .version; }

# bats test_tags=quick
@test "values around each boundary come back from a file and from a pipe" {
	local size
	start_ring 3
	for size in 1048576 1048577 2097152 7340033; do
		head -c "$size" /dev/urandom >file
		chordctl put name <file
		has_value name file
		chordctl put piped < <(cat file)
		has_value piped file
		[ "$(chordctl ls --json | jq -s -c 'map(.size)')" = "[$size,$size]" ]
	done
	chordctl put name small
	[ "$(chordctl get name)" = small ]
	run -65 chordctl add a
	[[ $output == *"'chordctl put'"* ]]
	wait_for_ring -q
}

@test "the recipe of chordctl(1) stores and unpacks a directory" {
	start_single
	mkdir dist out
	cp a b dist
	sed -n 's/\\-/-/g; /releases.v7/p' "$BATS_TEST_DIRNAME/../../man/chordctl.1" >recipe
	sed '1a cd out' recipe | sh -e
	diff -r dist out/dist
}

@test "a terminal shows the progress of a put" {
	needs_terminal
	start_single
	script -qefc 'until [ -e seen ]; do cat b; sleep 0.5; done | chordctl put name' \
	    screen </dev/null >/dev/null 3>&- &
	wait_for 60 grep -q 'put: .* MiB' screen
	touch seen
	wait $!
}

@test "conditions and times to live apply to large values" {
	local version
	start_single
	chordctl put name --if-version none <a
	version=$(version_of name)
	run -1 chordctl put name --if-version none <b
	chordctl put name --if-version "$version" <b
	run -1 chordctl put name --if-version "$version" <a
	has_value name b
	chordctl put brief --ttl 5s <a
	chordctl ls brief --json | jq -e .expires
	chordctl get brief --json | jq -e .expires
	wait_for 60 exits_with 1 chordctl get brief
}

@test "a put that outlasts its time to live fails" {
	start_single
	chordctl put name <a
	begin_slow_put name b --ttl 5s
	chordctl put timer x --ttl 5s
	wait_for 60 exits_with 1 chordctl get timer
	end_slow_put 65
	grep 'time to live' slow.err
	has_value name a
}

@test "a put is invisible until its end, and loses to a later write or deletion" {
	start_single
	chordctl put name <a
	begin_slow_put name b
	has_value name a
	chordctl put name later
	end_slow_put 1
	grep 'written or deleted after this put' slow.err
	[ "$(chordctl get name)" = later ]
	begin_slow_put name b
	chordctl del name
	end_slow_put 1
	run -1 chordctl get name
	collect_until 0
}

@test "the order of a put counts from its start, even if its input is late" {
	local put fd
	start_single
	mkfifo late
	chordctl put name <late 3>&- &
	put=$!
	exec {fd}>late
	is_reading() { grep -q pipe_read "/proc/$put/wchan"; }
	wait_for 60 is_reading
	chordctl put name later
	cat a >&"$fd"
	exec {fd}>&-
	exits_with 1 wait "$put"
	[ "$(chordctl get name)" = later ]
}

@test "an interrupted put frees its pieces at once, and a killed put after a day" {
	local signal
	start_single
	chordctl put name <a
	for signal in INT TERM; do
		begin_slow_put name b
		kill "-$signal" "$slow_put"
		end_slow_put $((128 + $(kill -l "$signal")))
		has_pieces 5
	done
	begin_slow_put name b
	kill -9 "$slow_put"
	end_slow_put 137
	chordctl put other <a
	chordctl del other
	collect_until 8
	pass_minutes 1440
	collect_until 5
	has_value name a
}

@test "the collector frees replaced values, but not those of a running put" {
	start_ring 3
	chordctl put name <a
	chordctl put other <a
	begin_slow_put name b
	chordctl put other small
	collect_until 8
	chordctl put other <a
	chordctl del other
	collect_until 8
	end_slow_put 0
	has_value name b
	collect_until 7
	has_value name b
}

@test "a reader gets the version that it began with, or an error" {
	local reader fd
	start_single
	head -c 40M /dev/urandom >file
	mkfifo out
	for collects in false true; do
		chordctl put name <file
		chordctl get name >out 3>&- &
		reader=$!
		exec {fd}<out
		dd bs=1 count=1 <&"$fd" >copy
		chordctl put name <a
		! $collects || collect_until 5
		cat <&"$fd" >>copy
		exec {fd}<&-
		if $collects; then
			exits_with 8 wait "$reader"
		else
			wait "$reader"
			cmp copy file
		fi
	done
}

@test "a put and a get survive the loss of any node" {
	local i reader fd
	start_ring 3
	head -c 40M /dev/urandom >file
	mkfifo out
	for i in 1 2 3; do
		chordctl put name <file
		collect_until 40
		chordctl get name >out 3>&- &
		reader=$!
		exec {fd}<out
		dd bs=1 count=1 <&"$fd" >copy
		begin_slow_put name b
		kill_nodes "$i"
		end_slow_put 0
		cat <&"$fd" >>copy
		exec {fd}<&-
		wait "$reader"
		cmp copy file
		has_value name b
		start_node "$i"
		use_all
		wait_for_ring -q
	done
}

# bats test_tags=quick
@test "HTTP serves large values with lengths and ranges, and refuses to store them" {
	local etag
	start_single
	chordctl put name <a
	http GET /v1/kv/name 200 | cmp - a
	grep -i '^content-length: 5000000' head
	etag=$(sed -n 's/^ETag: \(.*\)\r/\1/p' head)
	http GET /v1/kv/name 206 -r 1048570-3145730 -H "If-Range: $etag" >/dev/null
	tail -c +1048571 a | head -c 2097161 | cmp - body
	grep -i '^content-range: bytes 1048570-3145730/5000000' head
	http GET /v1/kv/name 206 -r -10 | cmp - <(tail -c 10 a)
	http GET /v1/kv/name 416 -r 5000000-
	curl -fsSI "http://${address[1]}/v1/kv/name" | grep -i '^content-length: 5000000'
	head -c 100 a >resumed
	curl -fsS -C - -o resumed "http://${address[1]}/v1/kv/name"
	cmp resumed a
	http GET /v1/kv/name 304 -H "If-None-Match: $etag" >/dev/null
	http GET /v1/kv/name 206 -r 0-0 -H "If-Match: $etag" >/dev/null
	chordctl put name <b
	http GET /v1/kv/name 412 -r 10- -H "If-Match: $etag"
	http GET /v1/kv/name 200 -r 10- -H "If-Range: $etag" | cmp - b
	http PUT /v1/kv/name 413 --data-binary @a | grep 'chordctl put'
}

@test "large values survive a restart and compaction" {
	start_single
	local at=${address[1]}
	chordctl put name <a
	head -c 150M /dev/zero | chordctl put old
	chordctl del old
	collect_until 5
	is_compacted() { [ "$(du -sm d1 | cut -f 1)" -lt 80 ]; }
	wait_for 60 is_compacted
	kill "${pid[1]}"
	wait "${pid[1]}"
	forget_nodes 1
	start_node 1 --replicas 1 --listen "$at"
	use_all
	wait_for_ring -q
	has_value name a
}

@test "export and import copy large values, by prefix, without cached results" {
	start_single
	chordctl put x/a <a
	chordctl put 'x/"b",' --ttl 1h <b
	chordctl put x/small '","upload":"'
	chordctl put y <a
	dcache -s "chordd://${address[1]}" run 1h -- cat a >/dev/null
	[ "$(chordctl export | jq -r .name | sort -u | wc -l)" = 4 ]
	chordctl export x/ >backup
	jq -j 'select(.name == "x/a") | .part_base64' backup | base64 -d | cmp - a
	chordctl del x/a 'x/"b",' x/small y
	chordctl import backup
	has_value x/a a
	has_value 'x/"b",' b
	[[ $(chordctl get x/small) == '","upload":"' && $(chordctl ls x/ --json) == *expires* ]]
	run -1 chordctl get y
}

@test "import stores no value that lacks a part, and frees its pieces" {
	local edit
	start_single
	chordctl put name <b
	chordctl export >backup
	chordctl put name <a
	collect_until 5
	for edit in 1d 4d \$d '3{h;d};4G' '$s/.\{9\}$//' '3s/A/B/9'; do
		sed "$edit" backup >damaged
		run -65 chordctl import damaged
		[[ $output == *"'name' was not imported: part "*" is missing"* ]]
		has_value name a
		has_pieces 5
	done
	cat backup backup | sed 's/$/\r/' | chordctl import
	has_value name b
}

@test "check names the values that lack a piece, and import --lost replaces them" {
	local i upload
	start_ring 3 --replicas 1
	head -c 30M /dev/urandom >file
	for i in 1 2 3 4 5 6; do chordctl put "v$i" <file; done
	chordctl export >backup
	wait_for_neighbours
	kill_nodes "$(chordctl ring -o json | jq -s -r 'max_by(.records).address' | cut -c 9)"
	wait_for 60 reports_loss
	wait_for 60 chordctl import --lost backup
	chordctl check --forget -w 60s
	for i in 1 2 3 4 5 6; do has_value "v$i" file; done

	upload=$(chordctl export v1 | jq -r .upload | uniq)
	curl -fsS -X DELETE "${CHORDD_STORE%%,*}/v1/pieces/v1?upload=$upload&number=9"
	run -1 chordctl check
	[[ $output == "'v1' lacks a piece; "* && ${#lines[@]} = 1 ]]
	run -8 --separate-stderr sh -c 'chordctl get v1 >got'
	run ! curl -fsS -o got "${CHORDD_STORE%%,*}/v1/kv/v1"
	run -75 sh -c 'chordctl export >got'
	[ "$(chordctl import --lost backup 2>/dev/null)" = 'restored 1 record' ]
	has_value v1 file
	chordctl check
}

@test "import --lost keeps a newer value whose pieces may still return" {
	local dead at i
	start_ring 3 --replicas 1
	head -c 30M /dev/urandom >file
	for i in {1..9}; do chordctl put "v$i" <a; done
	chordctl export >backup
	for i in {1..9}; do chordctl put "v$i" <file; done
	wait_for_neighbours
	at=$(chordctl ring -o json | jq -s -r 'sort_by(.records)[1].address')
	dead=${at:8:1}
	kill_nodes "$dead"
	wait_for 60 reports_loss
	wait_for 60 chordctl import --lost backup
	start_node "$dead" --replicas 1 --listen "$at"
	use_all
	wait_for_ring -q
	for i in {1..9}; do has_value "v$i" file; done
}

@test "clients and nodes stay within their memory, however many clients write" {
	local i writers=()
	[ -z "${SHOAL_SAN-}" ] || skip 'by design: sanitizers use far more memory'
	start_ring 3
	for i in {1..24}; do
		head -c 10M /dev/zero | chordctl put "v$i" --timeout 5m 3>&- &
		writers+=($!)
	done
	for i in "${writers[@]}"; do wait "$i"; done
	for i in "${pid[@]}"; do
		[ "$(awk '$1 == "VmHWM:" { print $2 }' "/proc/$i/status")" -lt 250000 ]
	done
	head -c 100M /dev/zero | in_64_mb put big
	in_64_mb get big | cmp - <(head -c 100M /dev/zero)
	in_64_mb export big >backup
	in_64_mb import backup
}

@test "a limited token uses large values and the cache only inside its prefix" {
	raftctl keygen key
	(umask 077 && echo 'admin key operators' >tokens)
	export SHOAL_KEY_FILE=$PWD/key SHOAL_TOKEN
	token=$(raftctl token add ci --write shop/ --file tokens)
	start_ring 1 --replicas 1 --token-file tokens
	chordctl put bank/a <a
	SHOAL_KEY_FILE='' SHOAL_TOKEN=$token
	chordctl put shop/a <a
	has_value shop/a a
	[ "$(chordctl export shop/ | jq -r .name | uniq)" = shop/a ]
	run -77 chordctl put bank/a <b
	run -77 chordctl get bank/a
	run -77 chordctl export bank/
	export DCACHE_STORE=chordd://${address[1]}
	dcache run --prefix shop/ 1h -- date +%N >first
	dcache run --prefix shop/ 1h -- date +%N | cmp - first
	[ "$(dcache run 1h -- echo runs 2>messages)" = runs ]
	grep -q 'needs --prefix' messages
}

@test "dcache runs the command if the ring is unreachable" {
	run -0 --separate-stderr dcache -s "chordd://127.0.0.1:$(free_port)" run 1h -- echo runs
	[ "$output" = runs ]
}
