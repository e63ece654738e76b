# Tests of scripts/lint-unrun, in a small tree with the project's rules for selecting tests.
bats_require_minimum_version 1.5.0

setup() {
	local root=$BATS_TEST_DIRNAME/../..
	cd "$BATS_TEST_TMPDIR" || return
	mkdir -p scripts tests/{lib,tool/{lib,unit,servers/soak}}
	cp "$root/Makefile" .
	cp "$root"/scripts/{lint-unrun,soak} scripts
	cp "$root/tests/lib/choose.bash" tests/lib
	touch tests/tool/{a.bats,servers/a.bats,unit/t_a.c}
}

# write FILE LINE...: the lines have SKIP for skip, so that lint does not report this file.
write() { printf '%s\n' "${@:2}" | sed s/SKIP/skip/ >"tests/$1"; }

reported_files() { scripts/lint-unrun | cut -d : -f 1 | paste -sd ' '; }

@test "a file that neither the full run nor the soak selects is reported" {
	mkdir -p tests/{dlock,sagarun}/servers/soak
	touch tests/{dlock/servers/soak/dlock-sentinel,sagarun/servers/soak/a}.bats
	scripts/lint-unrun
	touch tests/tool/{servers/soak/b.bats,unit/b.c}
	run -1 scripts/lint-unrun
	[ "$(reported_files)" = 'tests/tool/servers/soak/b.bats tests/tool/unit/b.c' ]
}

@test "a test that needs SOAK is reported unless the soak runs its file" {
	local condition
	for condition in '[ -n "${SOAK-}" ] || SKIP' $'is_due ||\n    SKIP "only in make soak"' \
	    $'if [ -z "$SOAK" ]; then\n\tSKIP\nfi'; do
		write tool/a-faults.bats "$condition"
		write tool/a.bats "$condition"
		run -1 scripts/lint-unrun
		[ "$(reported_files)" = tests/tool/a.bats ]
	done
}

@test "if a helper skips tests without SOAK, the soak must run each file that loads the helper" {
	write tool/lib/inner.bash 'connect() { is_due || SKIP "by design: it needs SOAK=1"; }'
	write tool/lib/outer.bash 'source "${BASH_SOURCE[0]%/*}/inner.bash"'
	write tool/a-faults.bats 'load "$here/lib/outer"'
	write lib/outer.bash ''
	write tool/a.bats 'load ../lib/outer'
	scripts/lint-unrun
	ln -s ../a-faults.bats tests/tool/servers/b.bats
	run -1 scripts/lint-unrun
	[ "$(reported_files)" = tests/tool/servers/b.bats ]
}

@test "a test that needs another variable is reported, unlike a test that a variable disables" {
	local condition
	write tool/a.bats '[ -z "${SHOAL_SAN-}" ] || SKIP' '[ -z "${SOAK-}" ] || rounds=9'
	scripts/lint-unrun
	for condition in '[ -n "${SLOW-}" ] ||' '[[ -z $SLOW ]] &&' '[ "${SLOW:-0}" = 1 ] ||'; do
		write tool/a-faults.bats "$condition SKIP"
		run -1 scripts/lint-unrun
		[[ $output == 'tests/tool/a-faults.bats:1: this test needs SLOW,'* ]]
	done
}
