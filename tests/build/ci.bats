# Tests the CI scripts in small temporary repositories.
bats_require_minimum_version 1.5.0

load ../lib/common

setup() {
	root=$(realpath "$BATS_TEST_DIRNAME/../..")
	mkdir "$BATS_TEST_TMPDIR/tree"
	cd "$BATS_TEST_TMPDIR/tree" || return
	unset CI B TEST SOAK SHOAL_SAN
	export GIT_{AUTHOR,COMMITTER}_NAME=a GIT_{AUTHOR,COMMITTER}_EMAIL=a@b
	git init -q .
	mkdir -p build/bin tests/{dlock,lib} lib/dlock cmd man
	cp -r "$root"/{.ci,.gitignore,scripts} .
	cp "$root/tests/run" tests
	cp "$root"/tests/lib/choose.bash tests/lib
}

commit() { git add -A && git commit -qm change; }

# Replaces make with a script that logs its calls.  It fails if they match $FAIL, and never ends if
# they match $HANG.
mock_make() {
	install /dev/stdin build/bin/make <<-'END'
	#!/bin/bash
	echo "$* RETRY=$RETRY" >>build/calls
	[[ $* != ${HANG-} ]] || { echo "${SAY-}"; echo $$ >build/pid; exec tail -f /dev/null; }
	[[ $1 != check && $1 != check-servers ]] || echo 'skips: 3 needs a disk'
	[[ $1 != check ]] || printf '%s\n' 'flaky: a.bats: a test' '2 passed, 0 failed'
	[[ $* != ${FAIL-} ]]
	END
	PATH=$PWD/build/bin:$PATH
}

affected() { "$root/scripts/affected" "${@:2}" <<<"$1"; }

@test "a change selects the tests of its product, and shared code selects all tests" {
	[ "$(affected cmd/raftctl/main.c)" = '^(cross/|docs/|raftd/|shoal/|sim/)' ]
	[ "$(affected cmd/span/main.c)" = '^(cross/|docs/|tally/|wrappers/)' ]
	[ "$(affected $'cmd/span/main.c\nlib/os/file.c')" = . ]
	[[ dlock/dlock.bats =~ $(affected man/dlock.1) ]]
	[[ ! dlock/dlock-kill.bats =~ $(affected man/dlock.1) ]]
	[ -z "$(affected $'.ci/last-full\ntests/dlock/deleted.bats')" ]
}

@test "a change selects the tests of the products that depend on it" {
	local path
	[[ sagarun/sagarun.bats =~ $(affected lib/evlog/write/x.c) ]]
	[[ vigil/vigil-run.bats =~ $(affected lib/evlog/write/x.c) ]]
	[[ guard/bulkhead.bats =~ $(affected cmd/dlock/run.c) ]]
	[[ ! evlog/evlog-read.bats =~ $(affected lib/sagarun/x.c) ]]
	for path in cmd/shoal/upgrade.c cmd/evlog/project/target_postgres.c \
	    lib/evlog/shrink/compact_pg.c lib/guard/rate_postgres.c cmd/sagarun/store/lease.c; do
		[[ $(affected "$path" --servers) == *postgres* ]]
	done
}

@test "lint rejects folders that call each other, but accepts a table of functions" {
	check_folders() {
		for part in low high; do cc -c -o "build/lib/$part/x.o" "lib/$part/x.c"; done
		B=build scripts/lint-folders lib/*/x.c
	}
	mkdir -p {.,build}/lib/{low,high}
	echo 'void low(void); void high(void) { low(); }' >lib/high/x.c
	echo 'void high(void); void (*const table[])(void) = {high}; void low(void) {}' >lib/low/x.c
	check_folders
	echo 'void upwards(void) { high(); }' >>lib/low/x.c
	run -1 check_folders
	[[ $output == *'lib/low/x.c: calls high() in lib/high'* ]]
}

@test "every folder of the source selects an existing suite" {
	local folder pattern
	cd "$root"
	for folder in cmd/*/ lib/*/; do
		pattern=$(affected "${folder}x.c")
		find tests -name '*.bats' -printf '%P\n' | grep -vE '^(cross|docs|wrappers)/' |
		    grep -E "$pattern" >/dev/null
	done
}

@test "a change to a backend selects that backend's tests with real servers" {
	[[ dlock/servers/dlock-etcd.bats =~ $(affected lib/dlock/etcd/x.c --servers) ]]
	[[ ! dlock/servers/dlock-redis.bats =~ $(affected lib/dlock/etcd/x.c --servers) ]]
	[ -z "$(affected cmd/dlock/main.c --servers)" ]
}

@test "a full run records its commit, and later runs check all commits after it" {
	mock_make
	commit
	run -0 .ci/run full
	[ "$(scripts/since)" = "$(git rev-parse HEAD)" ]
	run ! grep RETRY=1 build/calls
	touch lib/dlock/x.c
	commit
	touch tests/dlock/a.bats
	commit
	run -0 .ci/run
	grep -qx 'check-examples RETRY=1' build/calls
	grep -qx 'check-all TEST=.*|dlock/|dlock/a.bats|.* RETRY=1' build/calls
	[[ $output == *'==== skipped tests'*' 6  needs a disk'* ]]
	[ "${lines[-2]}" = 'check:flaky: a.bats: a test' ]
	[ "${lines[-1]}" = '2 passed, 0 failed, 0 skipped' ]
}

@test "a failed, single-stage or uncommitted CI run is not recorded as the last full run" {
	mock_make
	commit
	FAIL='lint-slow*' run -1 .ci/run full
	[[ $output == *'failed stages: analyzers'* ]]
	FAIL=check-released run -1 .ci/run full
	[[ $output == *'==== threads'*'failed stages: released'* ]]
	rm build/calls
	run -0 .ci/run full released
	[ "$(<build/calls)" = 'check-released RETRY=' ]
	run -64 .ci/run released
	touch lib/dlock/x.c
	run -0 .ci/run full
	git diff --exit-code .ci/last-full
}

@test "all source counts as changed if the clone lacks the commit of the last full run" {
	mock_make
	touch lib/dlock/x.c
	commit
	run -0 .ci/run suites
	grep -qF '|dlock/|' build/calls
}

@test "soak: a stage is stopped at its time limit, and a failure before that still fails the run" {
	mock_make
	soak() { B=build MINUTES=1 scripts/soak; }
	HANG='* bugs' SAY='01-bug  1 s  SURVIVED' run -1 soak
	[[ ${lines[0]} == failed*'make bugs'* ]]
	wait_for 60 gone "$(<build/pid)"
	HANG='* bugs' run -0 soak
	[[ ${lines[0]} == unfinished*'make bugs'* ]]
	FAIL='* bugs' run -1 soak
}
