# The scripts of CI, tried in small repositories.
bats_require_minimum_version 1.5.0

load ../lib/common

setup() {
	root=$(realpath "$BATS_TEST_DIRNAME/../..")
	programs=$B
	mkdir "$BATS_TEST_TMPDIR/tree"
	cd "$BATS_TEST_TMPDIR/tree" || return
	unset CI B TEST SOAK SHOAL_SAN
	export GIT_{AUTHOR,COMMITTER}_NAME=a GIT_{AUTHOR,COMMITTER}_EMAIL=a@b
	git init -q .
	mkdir -p build/bin tests/{dlock,lib,released} lib/dlock cmd man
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
	[[ $1 != check ]] || printf '%s\n' 'flaky: a.bats: a test' '2 passed, 0 failed'
	[[ $* != ${FAIL-} ]]
	END
	PATH=$PWD/build/bin:$PATH
}

affected() { "$root/scripts/affected" "${@:2}" <<<"$1"; }

@test "a change selects the tests of its product, and shared code selects all tests" {
	[ "$(affected cmd/raftctl/main.c)" = '^(cross/|docs/|raftd/|sim/|wrappers/)' ]
	[ "$(affected cmd/span/main.c)" = '^(cross/|docs/|tally/|wrappers/)' ]
	[ "$(affected $'cmd/span/main.c\nlib/os/file.c')" = . ]
	[[ dlock/dlock.bats =~ $(affected man/dlock.1) ]]
	[[ ! dlock/dlock-kill.bats =~ $(affected man/dlock.1) ]]
	[ -z "$(affected $'.ci/last-full\ntests/dlock/deleted.bats')" ]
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

@test "a change of a backend selects its tests with servers" {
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
	grep -qx 'check-all TEST=.*|dlock/|dlock/a.bats|.* RETRY=1' build/calls
	[ "${lines[-2]}" = 'check:flaky: a.bats: a test' ]
	[ "${lines[-1]}" = '2 passed, 0 failed, 0 skipped' ]
}

@test "a failed run, a single stage and a run with uncommitted changes are not recorded" {
	mock_make
	commit
	FAIL='lint-slow*' run -1 .ci/run full
	[[ $output == *'failed stages: analyzers'* ]]
	FAIL=check-compat run -1 .ci/run full
	[[ $output == *'==== threads'*'failed stages: compat'* ]]
	rm build/calls
	run -0 .ci/run full parser
	[ "$(<build/calls)" = 'check-parser RETRY=' ]
	run -64 .ci/run parser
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

# Commits a release whose test expects the status of the real dlock for wrong usage.
release_dlock() {
	ln -s "$programs/bin/dlock" build/bin/dlock
	echo 'usage=64 # EX_USAGE' >tests/lib/statuses.bash
	printf '%s\n' 'load ../lib/statuses' '@test "wrong usage" {' 'run dlock --unknown' \
	    '[ "$status" = "$usage" ]' '}' '@test "help" { dlock --help; }' >tests/dlock/a.bats
	echo '@test "unchanged" { false; }' >tests/dlock/b.bats
	commit
	echo "release $(git rev-parse HEAD)" >tests/released/MAY_FAIL
}

change_exit_status() {
	printf '#!/bin/bash\n%q "$@" || exit 1\n' "$programs/bin/dlock" |
	    install /dev/stdin build/bin/dlock
}

compat() { B=build scripts/compat; }

@test "compat: a changed exit status is caught although the current test was adapted" {
	release_dlock
	sed -i 's/"$usage"/1/' tests/dlock/a.bats
	run -0 compat
	[ "${lines[-1]}" = '2 passed, 0 failed' ]
	change_exit_status
	run -1 compat
	[ "${lines[-2]}" = 'failed: dlock/a.bats: wrong usage' ]
}

@test "compat: an identical file runs only if code in one of its helpers has changed" {
	release_dlock
	change_exit_status
	printf '%s\n' '# A new comment.' usage=64 other=1 >tests/lib/statuses.bash
	run -0 compat
	[[ $output == *'has changed' ]]
	echo usage=1 >tests/lib/statuses.bash
	run -1 compat
	[ "${lines[-1]}" = '1 passed, 1 failed' ]
}

@test "compat: a listed test may fail, if it exists and has an accepted reason" {
	local list=tests/released/MAY_FAIL
	release_dlock
	change_exit_status
	rm tests/dlock/a.bats
	printf '%s\n' 'corrected: the status was wrong' $'\tdlock/a.bats: help' >>$list
	run -1 compat
	sed -i 's/: help/: wrong usage/' $list
	run -0 compat
	[ "${lines[-1]}" = '1 passed, 0 failed, 1 skipped' ]
	cp $list valid
	for edit in 's/corrected:/nicer:/' /corrected:/d 's/wrong usage/wrong/'; do
		sed "$edit" valid >$list
		run -65 compat
	done
}

@test "soak: work is stopped after its share of the time, and its failures still count" {
	mock_make
	soak() { B=build MINUTES=1 scripts/soak; }
	HANG='* bugs' SAY='01-bug  1 s  SURVIVED' run -1 soak
	[[ ${lines[0]} == failed*'make bugs'* ]]
	wait_for 60 gone "$(<build/pid)"
	HANG='* bugs' run -0 soak
	[[ ${lines[0]} == unfinished*'make bugs'* ]]
	FAIL='* bugs' run -1 soak
}
