# The docs and examples that `make install` installs.
bats_require_minimum_version 1.5.0

load lib/docs

# `-o all` installs the programs under test as they are, whatever flags they were built with.
run_make() {
	make -s -C "$docs_top" -o all B="$(realpath --relative-to="$docs_top" "$B")" \
	    DESTDIR="$BATS_TEST_TMPDIR/root" PREFIX=/usr "$1"
}

@test "make install installs the docs and examples with working links; uninstall removes them" {
	local docs=$BATS_TEST_TMPDIR/root/usr/share/doc/shoal
	run_make install
	docs_are_complete "$docs"
	[ -f "$docs/examples/fleet/../../share/cron/shoal" ]
	diff -r "$docs_top/share/prometheus" "$docs/../../shoal/prometheus"
	diff -r "$docs_top/share/grafana" "$docs/../../shoal/grafana"
	run_make uninstall
	[ ! -e "$docs" ]
	[ ! -e "${docs%/doc/shoal}/shoal" ]
}
