# The options --no-cache, --mtime and --prefix of dcache(1), with a directory store.

load lib/dcache

setup() { dcache_setup; }
teardown() { dcache_teardown; }

# bats test_tags=quick
@test "--no-cache and DCACHE_DISABLE neither read nor write the store" {
	run -0 dcache run --no-cache 1h --file nosuch --sign nosuch --status-fd 4 -- \
	    sh count 4>lines
	[ "$output" = 1 ]
	[ ! -e cache ]
	[ "$(head -1 lines)" = '{"event":"alone","why":"caching is turned off"}' ]
	[ "$(dcache run 1h --key k -- sh count)" = 2 ]
	[ "$(DCACHE_DISABLE=1 dcache run 1h --key k -- sh count)" = 3 ]
	DCACHE_DISABLE=yes run -7 dcache run 0 --key k -- sh -c 'exit 7'
	[ -z "$output" ]
	for value in '' 0 false NO off; do
		[ "$(DCACHE_DISABLE=$value dcache run 1h --key k -- sh count)" = 2 ]
	done
	[ "$(echo input | dcache run --no-cache --stdin 1h -- cat)" = input ]
	DCACHE_DISABLE=1 dcache forget --key k
}

# bats test_tags=quick
@test "--mtime: the key depends on a file's time, size, name and absence, but not its contents" {
	cached() { dcache run 1h --mtime "${1:-f}" -- sh count; }
	[ "$(cached) $(cached)" = '1 1' ]
	echo a >f
	touch -d @1000.5 f
	[ "$(cached)" = 2 ]
	echo b >f
	touch -d @1000.5 f
	[ "$(cached)" = 2 ]
	touch -d @1000.6 f
	run -1 dcache why --mtime f -- sh count
	[[ $output == *'mtime 1 '*'f, '*'was different' ]]
	[ "$(cached)" = 3 ]
	echo longer >f
	touch -d @1000.6 f
	[ "$(cached)" = 4 ]
	cp -p f g
	[ "$(cached g)" = 5 ]
	ln -s f link
	[ "$(cached link)" = 6 ]
	touch -d 2200-01-01 f
	[ "$(cached link) $(cached link)" = '7 7' ]
	dcache forget --mtime link -- sh count
	run -66 cached f/below
}

@test "--mtime of a directory causes a miss when a file in a subdirectory is touched" {
	mkdir -p src/deep
	touch src/deep/a
	for expected in 1 1; do [ "$(dcache run 1h --mtime src -- sh count)" = $expected ]; done
	touch src/deep/a
	[ "$(dcache run 1h --mtime src -- sh count)" = 2 ]
}

@test "--mtime detects each of several rapid writes to a file" {
	for i in 1 2 3 4 5 6 7 8 9; do
		echo "$i" >f
		# shellcheck disable=SC2094 # dcache only examines f
		[ "$(dcache run 1h --mtime f -- cat <f 2>&1)" = "$i" ]
	done
}

@test "--mtime: a result is not stored if the file changes during the run" {
	touch -d @1000 f
	run -0 dcache run 1h --key k --mtime f -- touch f
	[[ $output == *'--mtime changed while the command ran'* ]]
	touch -d @1000 f
	run -1 dcache why --key k --mtime f
}

@test "--prefix: ls lists only the keys under the prefix" {
	for key in a: a:one a:two b:three; do dcache set "$key" 1h x; done
	[ "$(dcache incr --prefix a: count)" = 1 ]
	[ "$(dcache ls --prefix a: --json | jq -r .key | xargs)" = 'count one two' ]
	[ "$(dcache ls --prefix a: t --json | jq -r .key)" = two ]
	[ "$(dcache ls --json | wc -l)" -eq 5 ]
}

@test "--prefix: invalid prefixes, and keys that are invalid with the prefix, are refused" {
	for prefix in 'a b' dcache:x "$(printf %065d 0)"; do
		run -64 dcache run --prefix "$prefix" 1h -- sh count
		DCACHE_PREFIX=$prefix run -78 dcache run 1h -- sh count
	done
	[ ! -e ran ]
	run -64 dcache get --prefix dca che:x
	run -64 dcache get --prefix a: dcache:x
	dcache set --prefix a: "$(printf %0248d 0)" 1h x
	run -64 dcache get --prefix a: "$(printf %0249d 0)"
	run -65 dcache pipe --prefix a: <<<"get $(printf %0249d 0)"
	[[ $output == *'251 bytes with its prefix'* ]]
}

@test "--mtime notices a link that is switched to a file with the same size and time" {
	mkdir v1 v2 dir
	echo v1 >v1/f
	echo v2 >v2/f
	ln -s ../cur/f dir/link
	touch -d @1 v1/f v2/f v1 v2 dir
	for path in cur/f cur dir dir/link "$PWD/cur/f"; do
		for version in v1 v2; do
			ln -sfn $version cur
			[ "$(dcache run 1h --mtime "$path" -- cat cur/f)" = $version ]
		done
	done
}

@test "--mtime gives copies of a directory the same key, also with links" {
	mkdir -p a/src a/work
	touch a/f
	ln -s ../f a/src/link
	touch -d @1 a/f a/src
	mkdir deeper
	cp -a a deeper/b
	[ "$(cd a/work && dcache run 1h --key k --mtime ../src -- echo a)" = a ]
	[ "$(cd deeper/b/work && dcache run 1h --key k --mtime ../src -- echo b)" = a ]
}

@test "--mtime refuses an empty name, and reports the path that contains a symlink loop" {
	run -66 dcache run 1h --mtime '' -- sh count
	mkdir looped
	ln -s . looped/self
	run -66 dcache run 1h --mtime looped -- sh count
	[[ $output == *"--mtime 'looped': "* ]]
}

@test "a repeated --stale-on adds to the list, and a repeated --ok replaces it with a warning" {
	dcache run 0 --key k -- echo old
	for code in 7 28; do
		run -0 dcache run 0 --key k --stale-on 7 --stale-on 28 -- sh -c "exit $code"
		[[ $output == *old* ]]
	done
	run -9 dcache run 0 --key k --stale-on 7 --stale-on 28 -- sh -c 'exit 9'
	run -1 dcache run 1h --key other --ok 1 --ok 2 -- false
	dcache why --key other
}

@test "options that would keep the key from changing are usage errors" {
	assert_usage_errors dcache <<-'END'
	run 1h --mtime *.nosuch -- true
	run 1h --optional-file *.nosuch -- true
	run 1h --env A,B -- true
	run 1h --env VITE_* -- true
	run 1h --key= -- true
	END
	dcache run 1h --optional-file 'pages/[id].js' -- true
}

@test "set KEY 42 without a value is refused, and keeps the old value" {
	dcache set count 42s <<<in
	run -64 dcache set count 42 </dev/null
	[[ $output == *"'42' could be the value or the TTL"* && $(dcache get count) == in ]]
}

@test "vigil records a run with a stale result as skipped" {
	export VIGIL_STORE=$PWD/jobs
	echo old >f
	vigil run r 1h -- dcache run 0 --stale 1d --key k -- cat f
	rm f
	[ "$(vigil run r 1h -- dcache run 0 --stale 1d --key k -- cat f)" = old ]
	[ "$(vigil ls --json | jq -r .skipped)" = stale ]
	vigil run r 1h -- backoff -- \
	    sh -c 'dcache run 0 --stale 1d --key k -- cat f; backoff -- true'
	[ "$(vigil ls --json | jq -r .skipped)" = stale ]
	dlock --store locks --once=365d r dcache run 0 --stale 1d --key k -- cat f
	vigil run r 1h -- dlock --store locks --once=365d r \
	    dcache run 0 --stale 1d --key k -- cat f
	[ "$(vigil ls --json | jq -r .skipped)" = refused ]
	run vigil run r 1h --max 5 -- sh -c 'dcache run 0 --stale 1d --key k -- cat f; echo 99'
	[[ $(vigil check --no-host) == *'99 is above the maximum 5'* ]]
}
