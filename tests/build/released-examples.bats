# Tests scripts/released-examples in a small repository whose only program is `tool`.
bats_require_minimum_version 1.5.0

setup() {
	local root=$BATS_TEST_DIRNAME/../..
	cd "$BATS_TEST_TMPDIR" || return
	mkdir -p build/bin docs scripts tests/{docs,lib,released}
	cp "$root"/scripts/{released-examples,with-build} scripts
	cp "$root/tests/run" tests
	cp "$root"/tests/lib/{choose,examples}.bash tests/lib
	printf '%s\n' '```' '$ tool one >file' '$ cat file' one '$ tool two' 'tool: a message' two \
	    '```' >docs/page.md
	printf '%s\n' 'load ../lib/examples' '@test "page" {' 'cd "$BATS_TEST_TMPDIR"' \
	    'tool prepare' 'run_examples "$BATS_TEST_DIRNAME/../../docs/page.md"' '}' \
	    '@test "its crontab" {' 'tool cron' '}' >tests/docs/guides.bats
	git init -q . && git add -A && git -c user.name=a -c user.email=a@b commit -qm release
	git rev-parse --short HEAD >tests/released/RELEASES
	rm docs/page.md tests/docs/guides.bats # The check must not depend on the current files.
	touch tests/released/{broken,stderr}-examples
}

tool_runs() { printf '#!/bin/sh\n%s\n' "$1" | install /dev/stdin build/bin/tool; }
list() { printf '%b\n' "$@" >tests/released/broken-examples; }

# The inner bats must not see the variables and programs of this one.
check() { env -i PATH="${PATH#"$BATS_LIBEXEC":}" "$@" scripts/released-examples; }

@test "an old example's status and standard output count, but its messages do not" {
	tool_runs 'echo "$1"; echo "tool: other words" >&2'
	run -0 check
	[ "${lines[-1]}" = '4 passed, 0 failed, 0 skipped' ]
	for change in 'echo 2' 'echo two >&2' 'echo two; exit 1'; do
		tool_runs "[ \$1 = two ] || exec echo \$1; $change"
		run -1 check
		[[ $output == *'failed: docs/page.md:5 '*'3 passed, 1 failed'* ]]
	done
}

@test "a listed example must fail and have an upgrade step, and the rest of its page still runs" {
	tool_runs '[ $1 = two ] && echo two'
	list 'Write echo instead.' '\tdocs/page.md:2 echo one >file' '\ttests/docs/guides.bats:7'
	run -0 check
	[ "${lines[-1]}" = '2 passed, 0 failed, 0 skipped' ]
	list 'Write echo instead.' '\tdocs/page.md:2' '' '\tdocs/page.md:3' '' \
	    'Another step.' '\tdocs/page.md:5' '\tdocs/page.md:6'
	run -1 check
	[[ $output == *'page.md:3 has no upgrade step'* && $output == *'page.md:5 works'* ]]
	[[ $output == *'page.md:6 is in '*'not an example'* ]]
	[[ $output == *'guides.bats:7 of '*'0 passed, 4 failed'* ]]
}

@test "an old example that hangs is stopped, and the rest of its page still runs" {
	tool_runs '[ $1 = one ] && exec tail -f /dev/null; echo "$1"'
	list 'Write echo instead.' '\tdocs/page.md:2 echo one >file'
	run -0 check EXAMPLE_SECONDS=5
}

@test "the old examples are skipped in a clone without the release" {
	echo 1234567 >tests/released/RELEASES
	run -0 check
	[[ $output == 'skips: 1 '*'git fetch --unshallow' ]]
}
