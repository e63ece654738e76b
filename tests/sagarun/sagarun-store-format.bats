# The format number of a directory store; shoal-upgrade.bats has the tests for PostgreSQL.

load lib/wrapper

setup() {
	jobs_setup
	define "$(step a)"
}
teardown() { jobs_teardown; }

needs_strace() {
	needs strace
	export ASAN_OPTIONS=${ASAN_OPTIONS-}:detect_leaks=0 # The leak check fails under strace.
}

# has_format NUMBER [STORE]
has_format() { [ "$(head -n 1 "${2-sagas}/FORMAT")" = "evlog $1" ]; }

@test "a saga raises the format before its first step, and keeps the rest of FORMAT" {
	tail -n +2 sagas/FORMAT >settings
	has_format 1
	sagarun run site -- sagarun step a -- cp sagas/FORMAT .
	has_format 2 .
	tail -n +2 sagas/FORMAT | cmp - settings
	evlog verify --deep
}

@test "events, queries and named jobs with inner sagas keep format 1" {
	echo 1 | evlog append -q order -t Placed
	submit one note a
	drain note -- ./note
	define_inner "$(step b)"
	define '{"id":"inner","saga":"inner.json"}'
	submit two s
	drain s.json
	did a b
	sagarun list
	sagarun gc --older 0
	has_format 1
}

@test "raising the format keeps the group and mode of a shared store's file" {
	share_store
	stat -c '%u %g %a' sagas/FORMAT >before
	sagarun run s.json
	has_format 2
	stat -c '%u %g %a' sagas/FORMAT | cmp - before
}

@test "no saga begins if the format cannot be raised" {
	needs_strace
	run -74 strace -f -o /dev/null -P sagas/FORMAT -e inject=fsync:error=EIO sagarun run s.json
	[[ $output == *'raise the format to 2'* ]]
	[[ ! -e did && -z $(ids) ]]
}

@test "a store stays usable if sagarun is killed while it raises the format" {
	local call
	needs_strace
	cp sagas/FORMAT old
	for call in pwrite64 fsync; do
		cp old sagas/FORMAT
		run -137 strace -o /dev/null -P sagas/FORMAT -e "inject=$call:signal=KILL" \
		    sagarun run s.json -i "$call"
		evlog verify --deep
		sagarun run s.json -i "$call"
		has_format 2
	done
	did a a
}

@test "a backup and its restore keep the format, also if the backup is updated" {
	evlog backup copy
	evlog -s first restore copy
	has_format 1 first
	sagarun run s.json
	evlog backup copy
	evlog -s second restore copy
	has_format 2 second
	STATE_DIRECTORY=$PWD/state shoal backup host
	mv sagas lost
	STATE_DIRECTORY=$PWD/state shoal restore host
	has_format 2
}

@test "a backup can be restored if its update is killed at any rename" {
	local call=0 code=137
	needs_strace
	evlog backup old
	sagarun run s.json -i one
	while [ "$code" -eq 137 ]; do
		rm -rf copy restored
		cp -a old copy
		code=0
		strace -o /dev/null -e "inject=/rename:signal=KILL:when=$((++call))" \
		    evlog backup copy || code=$?
		evlog -s restored restore copy
		[ -z "$(sagarun -s restored list)" ] || has_format 2 restored
	done
	[[ $code -eq 0 && $call -gt 3 ]]
}

@test "an import raises the format only if it copies a journal" {
	echo 1 | evlog append -q saga-club -t Joined
	evlog export | evlog -s events import -q
	has_format 1 events
	sagarun run s.json
	evlog export | evlog -s events import -q
	has_format 2 events
	evlog export --move | evlog -s moved import -q --move
	has_format 2 moved
}

@test "compaction and the recovery of a lost FORMAT do not lower the format" {
	sagarun run s.json -i one
	sagarun run s.json -i two
	evlog rm saga-one
	evlog compact
	has_format 2
	rm sagas/FORMAT
	is two committed
	has_format 2
}

@test "a store of a later format is refused" {
	sed -i '1s/.*/evlog 3/' sagas/FORMAT
	fails_with 78 'needs a newer version of shoal' sagarun run s.json
	has_format 3
}
