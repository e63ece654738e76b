# Ignored files in the key of dcache run --git, as dcache-builds(7) documents them.
# shellcheck disable=SC2119,SC2120 # Only some calls of build have options.

load lib/dcache

setup() {
	needs git
	dcache_setup
	dcache_isolate_git
	git init -q one && cd one || exit
	printf '%s\n' '*' '!.gitignore' '!source' '!kept' '!kept/**' >.gitignore
	echo 1 >source
	git add -A && git commit -qm first
	: >../steps
}
teardown() { dcache_teardown; }

# The build also runs the commands in ../steps, which the key does not see.
script='echo >>../ran; sh -e ../ste""ps; mkdir -p dist; cat source >dist/page'
build() { dcache run 1h --git . --output dist "$@" -- sh -ec "$script"; }
built() { [ "$(wc -l <../ran)" -eq "$1" ]; }
put() { mkdir -p "$(dirname "$1")" && echo "${2-$RANDOM}" >"$1"; }

# bats test_tags=quick
@test "an ignored file causes a miss, wherever it is" {
	local file count=1
	build
	for file in .env.production .env.production config/deep/local.json build/build.ninja \
	    build/CACHEDIR.TAG kept/coverage/source.js kept/fixture.log; do
		put "$file"
		build
		build
		built $((++count))
	done
}

@test "dependencies, caches, logs, reports and editor files cause no miss" {
	local file
	put .venv/.gitignore '*'
	put .venv/pyvenv.cfg
	put deep/target/CACHEDIR.TAG
	build
	for file in node_modules/a/b app/__pycache__/a.pyc .cache/a .gradle/a npm-debug.log \
	    coverage/index.html .coverage reports/junit.xml .idea/a .vscode/a .DS_Store \
	    .source.swp source~ .venv/lib/a deep/target/debug/a deep/target/release/a; do
		put "$file"
	done
	build
	built 1
	put deep/targets/a
	build
	built 2
}

@test "a build that leaves objects behind hits in its checkout and in a new clone" {
	echo 'cp source source.o; git init -q fetched; cp source fetched' >../steps
	for _ in miss hit; do build; done
	git clone -q . ../two && cd ../two
	build
	built 1
	[[ $(<dist/page) == 1 && ! -e source.o ]]
	cd ../one
	dcache forget --git . --output dist -- sh -ec "$script"
	cd ../two
	build
	built 2
}

@test "objects from other flags do not reach a clean clone" {
	echo '[ -e main.o ] || echo release >main.o; mkdir -p dist; cp main.o dist' >../steps
	echo debug >main.o
	build
	git clone -q . ../two && cd ../two
	build
	[ "$(<dist/main.o)" = release ]
}

@test "a result is not stored if an ignored file is edited during one run" {
	echo old >.env
	echo 'mkdir -p dist; cp .env dist; echo new >.env' >../steps
	build
	echo 'cp .env dist' >../steps
	build
	[ "$(<dist/.env)" = new ]
	echo old >.env
	build
	[ "$(<dist/.env)" = old ]
}

@test "a build that always changes an ignored file is stored the second time, for the new state" {
	echo 'date +%N >report' >../steps
	echo first >report
	for _ in 1 2 3 4; do [ "$(build 2>&1)" = '' ]; done
	built 2
	echo first >report
	build
	built 3
}

@test "an ignored file that keeps causing misses is named by why, and can be excluded" {
	local name
	for name in 1 2 3; do
		put "tmp/pids/$name"
		run -0 build
	done
	[ "$output" = '' ]
	run -0 dcache why --git . --output dist -- sh -ec "$script"
	[[ $output == *'missed for '*tmp/pids/3* ]]
	for name in 4 5; do
		put "tmp/pids/$name"
		run -0 build --git ':!tmp/pids'
	done
	built 4
}

@test "an ignored file that is rewritten before and during each run is named too" {
	echo 'date +%N >>progress' >../steps
	for _ in 1 2 3; do
		: >progress
		run -0 build
	done
	run -1 dcache why --git . --output dist -- sh -ec "$script"
	[[ $output == *'last result '*'was not stored'*'missed for '*progress ]]
}

@test "unreadable and special ignored files do not turn the cache off" {
	local -a as=(unshare --map-user=1000 --map-group=1000)
	"${as[@]}" true || skip "by design: there are no user namespaces here"
	put volume/data
	put closed/data
	chmod 0 volume/data closed
	mkfifo volume/pipe
	for _ in miss hit; do "${as[@]}" dcache run 1h --git . -- sh -c 'echo >>../ran'; done
	chmod 700 closed
	built 1
}
