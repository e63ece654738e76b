# `make check` runs the bats tests with the tag "quick".  They have to cover every verb.
bats_require_minimum_version 1.5.0

load ../lib/verbs

# Prints the bodies of the quick tests in these files, without their comments.
quick_bodies() { # FILE...
	awk '/^# bats test_tags=quick$/ { inside = 1 }
	    { sub(/(^|[ \t])#.*/, "") }
	    inside && /^@test/ {
		sub(/^@test "([^"\\]|\\.)*" [{]/, "")
		if (/}$/) { print; inside = 0 }
	    }
	    inside
	    /^}$/ { inside = 0 }' "$@"
}

# Prints the bodies of the quick tests, except in the folders that check all tools in a loop.
quick_commands() {
	local file files=()
	for file in "$BATS_TEST_DIRNAME"/../*/*.bats; do
		[[ $file =~ /\.\./(build|cross|docs)/ ]] || files+=("$file")
	done
	quick_bodies "${files[@]}"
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

@test "a verb in a comment, in the name of a test or in a slow test does not count as tested" {
	# The '> ' prefix keeps bats from treating these tests as part of this file.
	run -0 quick_bodies <(sed 's/^> //' <<-'END'
	> # bats test_tags=quick
	> @test "raftctl leader" {
	> 	# raftctl leader
	> 	raftctl status # This prints the leader.
	> 	[ "${#lines[@]}" = "$#" ] && raftctl get
	> }
	> # bats test_tags=quick
	> @test "raftctl leader" { raftctl put; }
	> @test "slow" {
	> 	raftctl leader
	> }
	END
	)
	[[ $output == *'raftctl status'*'raftctl get'*'raftctl put'* && $output != *leader* ]]
}
