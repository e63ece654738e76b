# `make check` runs the bats tests with the tag "quick".  They have to cover every verb.
bats_require_minimum_version 1.5.0

load ../lib/verbs

# Prints the bodies of the quick tests, except in the folders that check all tools in a loop.
quick_commands() {
	local file files=()
	for file in "$BATS_TEST_DIRNAME"/../*/*.bats; do
		[[ $file =~ /\.\./(build|cross|docs)/ ]] || files+=("$file")
	done
	awk '/^# bats test_tags=quick$/ { inside = 1 }
	    inside && !/^(@test|\t*#)/
	    /^}$/ { inside = 0 }' "${files[@]}"
}

# bats test_tags=quick
@test "each verb has a test in make check" {
	local tool verb missing=0
	cd "$BATS_TEST_TMPDIR" || return
	quick_commands >commands
	for tool in "$B"/bin/*; do
		while read -r verb; do
			# This verb takes minutes, and `make check-paper` runs it.
			[ "$verb" != 'chordsim paper' ] || continue
			# Options may appear between the tool and its verb.
			grep -qwE "${verb// /( [^|;]*)? }" commands || {
				echo "no test with the tag 'quick' runs $verb"
				missing=1
			}
		done < <(verbs_of "${tool##*/}")
	done
	[ "$missing" -eq 0 ]
}
