# Tests the directory store: unrelated files in it, its size limit, and its default location.
# shellcheck disable=SC2030,SC2031,SC2317 # each test is a process, and may pass a function

load lib/dcache
load ../lib/faults
load ../lib/released_stores

setup() { dcache_setup; }
teardown() { dcache_teardown; }

# bats test_tags=quick
@test "files that dcache has not written are neither removed nor changed" {
	local name hex=0123456789abcdef0123456789abcdef01234567
	mkdir -m 700 cache
	for name in a-records.zone v-1.2.tar t-notes lock a-x.tmp.1 "a-$hex" "v-$hex"; do
		echo precious >"cache/$name"
	done
	touch -d 2001-01-01 cache/*
	cp -a cache before
	export DCACHE_STORE="file:$PWD/cache?size=1M"
	for name in 1 2 3 4; do
		dcache run 1h --key $name -- head -c 400000 /dev/zero >/dev/null
	done
	run -1 dcache why --key 1
	run -73 dcache forget --tag notes
	run -0 dcache run 1h --tag notes -- true
	for name in before/*; do cmp "$name" "cache/${name#*/}"; done
}

# bats test_tags=quick
@test "the default store is a subdirectory of STATE_DIRECTORY" {
	mkdir service
	echo precious >service/a-records
	unset DCACHE_STORE
	STATE_DIRECTORY=$PWD/service run -0 dcache run 1h -- echo hi
	[ "$output" = hi ]
	[ "$(ls -A service)" = $'a-records\ndcache' ]
	STATE_DIRECTORY=$PWD/service dcache -s service/dcache why -- echo hi
}

use_store_in_state_directory() {
	unpack_case dcache-state-directory
	unset DCACHE_STORE
	export STATE_DIRECTORY=$PWD/service
}

@test "a store that has moved out of STATE_DIRECTORY keeps its values, results and tags" {
	check() {
		[ "$(dcache get greeting)" = hello ]
		[ "$(dcache run --key rates --tag money 3650d -- echo new)" = 1.09 ]
	}
	use_store_in_state_directory
	soon_after_writing check
}

@test "concurrent calls move a store out of STATE_DIRECTORY, and leave other files there" {
	local hex=0123456789abcdef0123456789abcdef01234567
	use_store_in_state_directory
	printf 1800000000000 | tee service/{t-started,"v-$hex"}
	chmod 644 service/t-started
	seq 300 | sed 's/.*/set k& 0 v/' | dcache -s service pipe >/dev/null
	seq 20 | xargs -P 20 -I{} dcache incr visits | sort -n | cmp - <(seq 42 61)
	[ "$(cd service && echo *)" = "dcache lock t-started v-$hex" ]
}

@test "a store in STATE_DIRECTORY stays there if it is named, or if the subdirectory exists" {
	use_store_in_state_directory
	DCACHE_STORE=$PWD/service dcache -s "memcached://localhost?socket=$PWD/none" run 1h -- true
	[ "$(dcache -s service incr visits)" = 42 ]
	mkdir -p service/dcache
	[ "$(dcache incr visits) $(dcache -s service incr visits)" = '1 43' ]
}

@test "a store is not moved out of a STATE_DIRECTORY that other users can write" {
	use_store_in_state_directory
	chmod 777 service
	run ! dcache incr visits
	[[ $output == *'could forge'* && ! -e service/dcache ]]
}

@test "a result or value that is larger than the store evicts nothing" {
	export DCACHE_STORE="file:$PWD/cache?size=2M"
	dcache run 1h -- sh count
	dcache run 1h -- head -c 3000000 /dev/zero 2>err | wc -c >size
	[ "$(<size)" -eq 3000000 ]
	grep -q 'not cached: the data is too large for the store' err
	dcache set k 0 old
	run -65 sh -c 'head -c 3000000 /dev/zero | dcache set k'
	run -1 dcache get k
	[ "$(dcache run 1h -- sh count)" = 1 ]
}

@test "cached results do not evict counters and permanent values" {
	local i
	export DCACHE_STORE="file:$PWD/cache?size=1M"
	dcache incr visits 41
	dcache incr today 6 1d
	dcache set name 0 shoal
	for i in 300000 300001 300002 300003 900000; do
		dcache run 1h -- head -c $i /dev/zero >/dev/null
	done
	[ "$(dcache get name)" = shoal ]
	for i in 1 2 3 4; do head -c 300000 /dev/zero | dcache set "large$i"; done
	[ "$(dcache incr visits)" = 42 ]
	[ "$(dcache incr today)" = 7 ]
	dcache stat --json | jq -e '.bytes <= .bytes_max'
}

@test "set triggers the removal of expired values from a large store" {
	seq 1100 | sed 's/.*/set k& 0.001 v/' | dcache pipe >/dev/null
	wait_for 60 exits_with 1 dcache get k1100
	dcache stat --json | jq -e '.bytes == 0 and .bytes_expired > 4000000'
	rm cache/.dcache-size # The time of the last cleanup is then unknown.
	dcache set new 1h x
	wait_for 60 eval 'dcache stat --json | jq -e ".bytes_expired == 0"'
	[ "$(dcache get new)" = x ]
}

# bats test_tags=quick
@test "ls, stat, touch and del treat a truncated value as missing" {
	local size
	for size in 18 0; do
		dcache set k 0 value
		truncate -s $size cache/v-*
		run -0 dcache ls
		[ -z "$output" ]
		run -1 dcache stat k
		run -1 dcache touch k 1h
		run -1 dcache del k
	done
}

@test "another user's symbolic link to a store is not followed" {
	[ "$(id -u)" -eq 0 ] || skip 'by design: only root can be two users'
	mkdir -m 2770 team
	mkdir -m 700 victim
	ln -s ../victim team/link
	ln -s ../victim team/own
	chown -h 65534:65534 team team/link
	run -77 dcache -s team/link set k 0 v
	[[ $output == *"a link that another user has made"* ]]
	run -77 dcache -s team/link/below set k 0 v
	run -0 dcache -s team/link run 1h -- sh count
	[ -z "$(ls -A victim)" ]
	dcache -s team/own set k 0 v
	dcache -s team/mine set k 0 v
}

@test "without HOME the command runs, with a warning" {
	local user=()
	unset DCACHE_STORE
	[ "$(id -u)" -ne 0 ] || user=(setpriv --reuid 65534 --regid 65534 --clear-groups)
	# The other user may have no access to the directory of the program.
	homeless() {
		env -u HOME -u XDG_STATE_HOME -u STATE_DIRECTORY "${user[@]}" \
		    bash -c 'exec -a dcache /proc/self/fd/7 "$@"' - "$@" 7<"$B/bin/dcache"
	}
	run --separate-stderr -0 homeless run 1h --key k -- echo hi
	[ "$output" = hi ]
	[[ $stderr == *"runs without the cache: "*"HOME is not set"* ]]
	run -78 homeless get k
}

@test "an unrelated file with the name of the size file is left unchanged" {
	local text
	mkdir -m 700 cache
	for text in short 'sixteen bytes..' 'more than sixteen bytes'; do
		echo "$text" >cache/.dcache-size
		dcache set k 1h v
		[ "$(<cache/.dcache-size)" = "$text" ]
	done
	[ -s cache/.dcache-size.2 ]
}

@test "an invalid size= in the store URL exits with status 78, and the error gives the reason" {
	run -78 dcache -s "file:$PWD/cache?size=1GB" get a
	[[ $output == "dcache: invalid size of the store '$PWD/cache': '1GB' is not a size "* ]]
}
