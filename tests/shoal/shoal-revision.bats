# A change to an SQL file reaches existing databases only with a new revision; see
# docs/dev/schemas.md.

setup() { cd "$BATS_TEST_DIRNAME/../.." || return; }

read_revision() { awk '$1 == "#define" && $2 == "PG_REVISION" { print $3 }'; }

@test "the revision is raised if an SQL file has changed since the last release" {
	local release released
	release=$(tail -n 1 tests/released/RELEASES | cut -d ' ' -f 1)
	git cat-file -e "$release" 2>/dev/null ||
	    skip "by design: this clone has no history to compare with $release"
	released=$(git show "$release:lib/net/pg/pg_upgrade.h" | read_revision)
	git diff --stat --exit-code "$release" -- 'lib/*.sql' ':!lib/net/pg/pg_upgrade.sql' \
	    ':!lib/net/pg/pg_init.sql' ||
	    [ "$(read_revision <lib/net/pg/pg_upgrade.h)" -gt "$released" ]
}

@test "the SQL of all four schemas has the revision that shoal upgrade expects" {
	local revision
	revision=$(read_revision <lib/net/pg/pg_upgrade.h)
	[ "$(grep -rl --include='*.sql' "_revision() .* 'select $revision';" lib | wc -l)" -eq 4 ]
}
