# The structure of the man pages: their opening examples, their length, and coverage of all options.

load ../lib/examples

setup() {
	root=$BATS_TEST_DIRNAME/../..
	mapfile -t tools < <(ls "${B:?}/bin")
	cd "$root" || return
}

render() { mandoc -T ascii -O width=200 "$@" | col -bx; }

# Prints each line of its input, and fails if there is any.
no_lines() { ! grep .; }

# Prints the verbs of a tool.  dlock and the guards name theirs only in the synopsis.
verbs_of() {
	"$1" --help | sed -n -e '/^Verbs:/,/^$/s/^  \([a-z-]\{1,\}\).*/\1/p' \
	    -e "1,/^\$/s/^[a-z: ]* $1 \([a-z]\{1,\}\).*/\1/p" | grep -vx help | sort -u
}

names_of() { sed -n '/^\.Sh NAME/,/^\.Nd/s/^\.Nm \([^ ]*\).*/\1/p' "$@"; }

@test "a command's page begins with three examples, and has at most 3,000 words" {
	local page
	for page in man/*.[18]; do
		[ "$(render "$page" | wc -w)" -le 3000 ] || echo "$page is too long"
		awk '/^\.S[hs] / { opening = $2 == "DESCRIPTION" }
		    opening && /^\.(Bd|Dl) / { examples++ }
		    END { if (examples < 3) print FILENAME " has too few examples" }' "$page"
		examples_of "$page" | grep -q '^C ' || echo "no test can run the examples of $page"
	done | no_lines
}

@test "if a tool has several man pages, each verb is documented in exactly one of them" {
	local tool verb
	names_of man/* | sort >"$BATS_TEST_TMPDIR/names"
	uniq -d "$BATS_TEST_TMPDIR/names" | grep -vx shoal | no_lines
	for tool in "${tools[@]}"; do
		compgen -G "man/$tool-*.1" >/dev/null || continue
		for verb in $(verbs_of "$tool"); do
			grep -qx "$tool-$verb" "$BATS_TEST_TMPDIR/names" || echo "$tool-$verb"
		done
	done | no_lines
}

@test "each option of --help is in the pages of its tool" {
	local tool verb option text
	for tool in "${tools[@]}"; do
		text=$(render man/"$tool"[.-]* | tr -d '\n')
		for verb in '' $(verbs_of "$tool"); do
			# shellcheck disable=SC2086 # The empty verb must expand to no argument.
			"$tool" $verb --help
		done | grep -oE '^  (-., |    )--[a-z0-9-]+' | grep -oE -- '--.*' | sort -u |
		    while read -r option; do
			[[ $option =~ ^--(help|version|json)$ || $text =~ $option([^a-z-]|$) ]] ||
			    echo "$tool $option"
		done
	done | no_lines
}

@test "only NEWS.md mentions earlier releases" {
	local number='(^|[^0-9.])0\.[1-6]\.0([^0-9.]|\.( |$)|$)|cc249fb|b2da2d5|9464fe2'
	local words='(first|second|earlier|older) (shoal )?releases?|released (version|program)'
	find README.md SECURITY.md man docs -type f \( -name '*.md' -o -name '*.[1-8]' \) \
	    ! -path 'docs/reference/*' ! -path 'docs/dev/*' -print0 |
	    xargs -0 grep -niE "$number|$words" | no_lines
}

@test "NEWS.md gives each release at most 1,200 words, besides its upgrade steps" {
	awk '/^## / { release = $0 } /^###? / { in_steps = /Upgrade steps/ }
	    !in_steps { words[release] += NF }
	    END { for (release in words) if (words[release] > 1200) print release }' NEWS.md |
	    no_lines
}
