# docs/reference has the man pages as Markdown, and the other pages link to it.
bats_require_minimum_version 1.5.0

setup() {
	root=$BATS_TEST_DIRNAME/../..
	cd "$BATS_TEST_TMPDIR" || exit
}

# An awk rule that skips fenced blocks.
skip_fenced='FNR == 1 { fenced = 0 } /^ *```/ { fenced = !fenced; next } fenced { next }'

# broken_links PAGE...: prints the links that lead to none of these pages or of their headings.
broken_links() {
	awk "$skip_fenced"'
	/^#+ / {
		name = tolower($0); sub(/^#+ /, "", name); gsub(/ /, "-", name)
		gsub(/[^a-z0-9_-]/, "", name)
		name = FILENAME "#" name
		exists[FILENAME] = exists[name (count[name] ? "-" count[name] : "")] = 1
		count[name]++
	}
	{
		gsub(/`[^`]*`/, "")
		for (rest = $0; match(rest, /\]\([^)]*\)/); rest = substr(rest, RSTART + RLENGTH)) {
			to = substr(rest, RSTART + 2, RLENGTH - 3)
			if (to !~ /:/) links[(to ~ /^#/ ? FILENAME : "") to] = FILENAME ":" FNR
		}
	}
	END { for (to in links) if (!(to in exists)) print links[to] ": " to }' "$@"
}

# unlinked_mentions PAGE...: prints where a man page of shoal is named outside of code, headings and
# links.
unlinked_mentions() {
	awk -v names=" $(cd "$root/man" && echo *) " "$skip_fenced"'
	FNR == 1 || !NF { in_code = 0 }
	/^#+ / { next }
	{
		gsub(/\[[^]]*\]\([^)]*\)/, "")
		rest = ""
		parts = split($0, part, /`+/)
		for (i = 1; i <= parts; i++) {
			if (i > 1) in_code = !in_code
			if (!in_code) rest = rest " " part[i]
		}
		for (; match(rest, /[a-z_-]+\([0-9]\)/); rest = substr(rest, RSTART + RLENGTH)) {
			mention = name = substr(rest, RSTART, RLENGTH)
			sub(/\(/, ".", name); sub(/\)/, " ", name)
			if (index(names, " " name)) print FILENAME ":" FNR ": " mention
		}
	}' "$@"
}

# man_page NAME: writes NAME.1 with the DESCRIPTION on stdin.
man_page() {
	printf '%s\n' '.Dd January 1, 2026' '.Dt X 1' .Os '.Sh NAME' ".Nm $1" '.Nd an example' \
	    '.Sh DESCRIPTION' "$(cat)" >"$1.1"
}

@test "no page of the reference is stale, missing or left over" {
	"$root/scripts/reference" fresh
	diff -rq "$root/docs/reference" fresh || {
		echo 'docs/reference differs from the man pages; run "make reference"'
		return 1
	}
}

@test "all links and anchors in the reference resolve" {
	printf '%s\n' '# A' '[a](#a) [b](#b) [c](c.md) [a](a.md#a)' >a.md
	[ "$(broken_links a.md | sort)" = $'a.md:2: a.md#b\na.md:2: c.md' ]
	cd "$root/docs/reference" || return
	pages=(*.md)
	run -0 broken_links "${pages[@]}"
	echo "$output"
	[ -z "$output" ]
}

@test "every mention of a man page in README.md and docs is a link" {
	echo '[dlock(1)](x) `evlog(1)` flock(1) vigil(1)' >a.md
	[ "$(unlinked_mentions a.md)" = 'a.md:1: vigil(1)' ]
	cd "$root" || return
	mapfile -t pages < <(find README.md docs -name '*.md')
	run -0 unlinked_mentions "${pages[@]}"
	printf '%s\n' 'These need a link to docs/reference/NAME.N.md:' "$output"
	[ -z "$output" ]
}

@test "scripts/reference converts man page lists, tables, examples and links to Markdown" {
	man_page one <<-'PAGE'
	See
	.Xr one 1 ,
	.Xr flock 1
	and
	.Sx Read-only mode .
	.Pp
	1. a_b _c_ *d* <e> &amp;
	.Ss Read-only mode
	.Bl -tag -width Ds
	.It Fl w Ar TIME , Fl -wait Ar TIME
	Wait for
	.Ql a`b .
	.Bd -literal
	$ echo '*' \e
	.Ed
	.El
	.Bl -column "name"
	.It Em name Ta Em value
	.It or Ta Ql a|b
	.El
	PAGE
	"$root/scripts/reference" out one.1
	sed '1,/^## DESCRIPTION/d; /^$/d' out/one.1.md >got
	diff - got <<-'PAGE'
	See [one(1)](one.1.md), flock(1) and [Read-only mode](#read-only-mode).
	1\. a_b \_c\_ \*d\* \<e> \&amp;
	### Read-only mode
	- **`-w TIME`, `--wait TIME`**<br>
	  Wait for ``a`b``.
	  ```console
	  $ echo '*' \
	  ```
	| name | value |
	|---|---|
	| or | `a\|b` |
	PAGE
	grep -qxF '| [one(1)](one.1.md) | an example |' out/README.md
}

@test "scripts/reference deletes stale pages, and fails on a link to a missing section" {
	man_page one <<<'Text.'
	man_page two <<<'.Sx Nowhere'
	"$root/scripts/reference" out one.1
	cp out/one.1.md out/old.1.md
	echo 'Not generated.' >out/notes.md
	"$root/scripts/reference" out one.1
	[ "$(cd out && echo *)" = 'README.md notes.md one.1.md' ]
	run -1 "$root/scripts/reference" out two.1
	[[ $output == *'two.1: Sx names no section of this page: Nowhere' ]]
	[ -e out/one.1.md ]
}
