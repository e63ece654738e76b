# Tests of scripts/compat, in a small repository whose only program is `tool`.
bats_require_minimum_version 1.5.0

setup() {
	root=$(realpath "$BATS_TEST_DIRNAME/../..")
	releases=tests/released/compat
	mkdir "$BATS_TEST_TMPDIR/tree"
	cd "$BATS_TEST_TMPDIR/tree" || return
	unset CI B TEST RELEASE SOAK SHOAL_SAN
	export GIT_{AUTHOR,COMMITTER}_NAME=a GIT_{AUTHOR,COMMITTER}_EMAIL=a@b
	echo 1.0.0 >VERSION
	git init -q .
	mkdir -p build/bin tests/{tool,lib} $releases man
	cp -r "$root"/{.gitignore,scripts} .
	cp "$root/tests/run" tests
	cp "$root/tests/lib/choose.bash" tests/lib
	cp "$root/$releases"/{*.py,omitted-tests} $releases
	write_tests
	install_tool 'echo hello; exit 64'
	release 0.9.0
}

# The '> ' prefix keeps bats from treating these tests as part of this file.
write_tests() {
	sed 's/^> //' >tests/tool/a.bats <<-'END'
	> load ../lib/outer
	> @test "status (\$?)" {
	> 	run tool
	> 	has_status usage
	> 	[ "$output" = hello ]
	> }
	> @test "page" {
	> 	grep -q "$(tool)" "$BATS_TEST_DIRNAME/../../man/tool.1"
	> }
	END
	cat >tests/lib/outer.bash <<-'END'
	source "${BASH_SOURCE[0]%/*}/inner.bash"
	has_status() { "is_$1"; }
	END
	echo 'is_usage() { [ "$status" = 64 ]; }' >tests/lib/inner.bash
	echo hello >man/tool.1
}

install_tool() { printf '#!/bin/sh\n%s\n' "$1" | install /dev/stdin build/bin/tool; }

release() { # VERSION
	git add -A
	git commit -qm "$1"
	mkdir "$releases/$1"
	git rev-parse HEAD >"$releases/$1/commit"
}

save_patch() { # SED-SCRIPT REASON
	sed -i "$1" "$(scripts/compat edit 0.9.0)/tests/tool/a.bats"
	scripts/compat save 0.9.0 change "$2"
}

@test "breaking a test of an older release fails the run, even if later tests were adapted" {
	install_tool 'echo hello; exit 1'
	sed -i s/64/1/ tests/lib/inner.bash
	release 0.10.0
	rm tests/tool/a.bats
	run -1 scripts/compat
	[[ $output == *'2 tests of 0.10.0'*'2 passed, 0 failed'* ]]
	[ "${lines[-2]}" = 'failed: 0.9.0 tool/a.bats: status ($?)' ]
	[ "${lines[-1]}" = '0 passed, 1 failed' ]
}

@test "a release's test runs only if its body, a helper that it uses or an input has changed" {
	printf '%s\n' '# A new comment.' 'unused() { false; }' >>tests/lib/inner.bash
	run -0 scripts/compat
	[[ $output == *'identical to a newer test' ]]
	sed -i /output/d tests/tool/a.bats
	[ "$(scripts/compat list)" = '0.9.0 tool/a.bats: status (\$?)' ]
	write_tests
	echo changed >man/tool.1
	[ "$(scripts/compat list)" = '0.9.0 tool/a.bats: page' ]
	for line in 'export TOOL_QUIET=1' 'setup() { cd /; }' 'tool() { echo hello; }'; do
		write_tests
		echo "$line" >>tests/lib/inner.bash
		[ "$(scripts/compat list | wc -l)" = 2 ]
	done
}

@test "RELEASE and TEST select a file or a test, even if it has not changed" {
	release 0.10.0
	[ "$(TEST=tool/a.bats scripts/compat list | wc -l)" = 4 ]
	[ "$(RELEASE=0.9.0 TEST=page scripts/compat list)" = '0.9.0 tool/a.bats: page' ]
	TEST=missing run -66 scripts/compat
	RELEASE=0.8.0 run -66 scripts/compat
}

@test "the tests in omitted-tests do not run, and the other tests of their files do" {
	install_tool 'echo goodbye; exit 64'
	rm tests/tool/a.bats
	echo 'tool/a.bats: (other|pa)' >>"$releases"/omitted-tests
	[ "$(scripts/compat list)" = '0.9.0 tool/a.bats: status (\$?)' ]
	TEST=page run -66 scripts/compat
}

@test "a patch changes one assertion, and the rest of the test still runs" {
	install_tool 'echo hello; exit 1'
	save_patch 's/has_status usage/((status == 1))/' 'corrected: the status was wrong'
	run -0 scripts/compat
	[ "${lines[-1]}" = '1 passed, 0 failed' ]
	install_tool 'echo goodbye; exit 1'
	run -1 scripts/compat
	run -0 save_patch s/hello/goodbye/ 'corrected: the output was wrong'
	[ "$output" = "$releases/0.9.0/002-change.patch" ]
	run -0 scripts/compat
}

@test "a patch must apply and have an accepted reason" {
	patch=$(save_patch s/hello/goodbye/ 'corrected: the output was wrong')
	cp "$patch" valid
	for reason in '' corrected: 'nicer: a' 'added: a warning' 'warning released in 0.3.0: a'; do
		sed "1s/.*/$reason/" valid >"$patch"
		run -65 scripts/compat
	done
	sed 's/run tool/run other/' valid >"$patch"
	run -65 scripts/compat
	[[ $output == *'does not apply' ]]
}

@test "a patch must not skip, remove or empty a test" {
	for edit in '2a skip' '3a return 0' '4s/$/ || true/' 2,6d 3,5d '8c true' '8s/^/#/'; do
		run -65 save_patch "$edit" 'corrected: the output was wrong'
		[[ $output == *'must not skip, remove or empty a test' ]]
	done
	[ "$(ls "$releases/0.9.0")" = commit ]
}

@test "the patches in this repository are valid" {
	B=$PWD/build TEST=dlock.bats run "$root/scripts/compat" list
	[ "$status" != 69 ] || skip 'by design: this clone lacks the commits of the releases'
	[ "$status" = 0 ]
}
