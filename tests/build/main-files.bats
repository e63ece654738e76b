# A program's main.c calls the other files.  A call in the other direction would be a cycle.
bats_require_minimum_version 1.5.0

# bats test_tags=quick
@test "no main.c defines a global symbol other than main" {
	local source symbols bad=0
	cd "$BATS_TEST_DIRNAME/../.." || return
	for source in cmd/*/main.c; do
		symbols=$(nm -gP --defined-only "$B/${source%.c}.o")
		# Names that begin with an underscore come from the compiler and its sanitizers.
		if grep -vE '^(main |_)' <<<"$symbols"; then
			echo "$source: make these symbols static, or move them to another file"
			bad=1
		fi
	done
	[ "$bad" -eq 0 ]
}
