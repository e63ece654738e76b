# Rules that every tool keeps, for each program in the build's bin directory.
bats_require_minimum_version 1.5.0

load ../lib/examples

setup() {
	root=$BATS_TEST_DIRNAME/../..
	mapfile -t tools < <(ls "${B:?}/bin" 2>/dev/null)
	[ ${#tools[@]} -gt 0 ] || skip "by design: there is no tool yet"
	cd "$BATS_TEST_TMPDIR" || exit
}

man_page() {
	local page
	for page in "$root/man/$1".[18]; do
		[ -e "$page" ] && echo "$page" && return
	done
	echo "$1 has no man page" >&2
	return 1
}

# Prints the first line of SYNOPSIS, with single spaces between the words.
synopsis() {
	mandoc -T ascii -O width=1000 "$1" | col -bx |
	    awk '/^[^ ]/ { on = $1 == "SYNOPSIS"; next } on && NF { $1 = $1; print; exit }'
}

# Prints each argument as a problem, and fails if there is any.  A test can thus report all
# problems, not only the first.
nothing_wrong() {
	[ $# -eq 0 ] || {
		printf '%s\n' "$@"
		return 1
	}
}

# bats test_tags=quick
@test "a tool has a man page, a bats file and three completions" {
	local wrong=() tool shell
	for tool in "${tools[@]}"; do
		man_page "$tool" || wrong+=("$tool: no man page")
		compgen -G "$root/tests/*/$tool*.bats" >/dev/null || wrong+=("$tool: no bats file")
		for shell in bash zsh fish; do
			[ -s "$B/completions/$shell/$tool" ] || wrong+=("$tool: none for $shell")
		done
	done
	nothing_wrong "${wrong[@]}"
}

# bats test_tags=quick
@test "the completion files in the repository match those that the tools generate" {
	diff -r "$root/completions" "$B/completions" ||
	    nothing_wrong "make completions writes them anew"
}

@test "the shells can parse their completions" {
	local wrong=() tool shell
	for tool in "${tools[@]}"; do
		for shell in bash zsh fish; do
			"$shell" -n "$B/completions/$shell/$tool" || wrong+=("$tool: $shell")
		done
	done
	nothing_wrong "${wrong[@]}"
}

# bats test_tags=quick
@test "--help begins with the man page's SYNOPSIS" {
	local wrong=() tool page said
	for tool in "${tools[@]}"; do
		page=$(man_page "$tool") || continue
		said=$("$tool" --help | awk 'NR > 1 && !/^           / { exit }
		    { sub(/^usage: */, ""); $1 = $1; printf "%s%s", between, $0; between = " " }')
		[ "$said" = "$(synopsis "$page")" ] ||
		    wrong+=("$tool --help: $said" "$tool SYNOPSIS: $(synopsis "$page")")
	done
	nothing_wrong "${wrong[@]}"
}

# bats test_tags=quick
@test "--help has at most 80 columns" {
	local tool verb
	for tool in "${tools[@]}"; do
		"$tool" --help >help
		cat help
		while read -r verb _; do
			[ "$verb" = help ] || "$tool" "$verb" --help
		done < <(sed -n '/^Verbs:/,/^$/{/^  [a-z]/p}' help)
	done | awk 'length > 80 { print; bad = 1 } END { exit bad }'
}

@test "quotation marks in the man pages are balanced, and shoal(7) links to every page" {
	local page name wrong=() open=$'\xe2\x80\x98' shut=$'\xe2\x80\x99'
	local -x LC_ALL=C.UTF-8
	for page in "$root"/man/*.[0-9]; do
		# .Ql puts the rest of its line inside the quotes, even after No.
		! grep -n '^[.].*Ql .* No ' "$page" || wrong+=("$page")
		! mandoc -T utf8 -O width=1000 "$page" | col -bx |
		    grep -o "${open}[^$shut]*$open.*" ||
		    wrong+=("$page")
		name=${page##*/}
		[ "$name" = shoal.7 ] ||
		    sed '1,/^.Sh SEE ALSO/d' "$root/man/shoal.7" |
		    grep -q "^.Xr ${name%.*} ${name##*.}" ||
		    wrong+=("$name is not in SEE ALSO of shoal(7)")
	done
	nothing_wrong "${wrong[@]}"
}

# groff indents wrapped text by the sum of all column widths, and treats a word such as In in a
# heading as a macro.
@test "man page tables set no width for their last column, and headings contain no macros" {
	awk '/^\.Bl -column/ { widths = gsub(/"[^"]*"/, "") ; first = 1; next }
	    first && /^\.It/ && widths > gsub(/ Ta( |$)/, " ") || /^\.Ss (In|An|At|No|Do|So|Ad) / {
	        print FILENAME ":" FNR; bad = 1
	    }
	    { first = 0 }
	    END { exit bad }' "$root"/man/*.[0-9]
}

# cron looks for programs in /usr/bin and /bin only.
@test "each crontab in the pages begins with its PATH" {
	mapfile -t pages < <(find "$root/man" "$root/docs" "$root/README.md" -type f \
	    ! -path '*/docs/reference/*' ! -name '*.png')
	awk '
	FNR == 1 || /^\.([BE]d|S[hs]|Pp)/ || /^ *```/ { has_path = 0 }
	{ sub(/^\.D[l1] /, ""); sub(/^ +/, "") }
	/^PATH=/ { has_path = 1 }
	{ times = $1 $2 $3 $4 $5 }
	NF > 5 && times ~ /^[0-9*\/,-]+$/ || /^@(reboot|hourly|daily|weekly|monthly) / {
		if (has_path) next
		print FILENAME ":" FNR ": " $0
		bad = 1
	}
	END { exit bad }' "${pages[@]}"
}

@test "--version prints the tool's name and version" {
	local wrong=() tool version
	version=$(<"$root/VERSION")
	for tool in "${tools[@]}"; do
		[ "$("$tool" --version)" = "$tool (shoal) $version" ] || wrong+=("$tool")
	done
	nothing_wrong "${wrong[@]}"
}

@test "--help and --version print an error and exit with status 74 on a full disk" {
	local wrong=() tool option
	for tool in "${tools[@]}"; do
		for option in --help --version; do
			run --separate-stderr bash -c '"$1" "$2" >/dev/full' - "$tool" "$option"
			[[ $status -eq 74 && $stderr == "$tool: "* ]] ||
			    wrong+=("$tool $option: exit $status, '$stderr'")
		done
	done
	nothing_wrong "${wrong[@]}"
}

@test "an unknown option exits with status 64 and prints one line on stderr" {
	local wrong=() tool
	for tool in "${tools[@]}"; do
		run --separate-stderr "$tool" --no-such-option
		[[ $status -eq 64 && -z $output && ${#stderr_lines[@]} -eq 1 ]] ||
		    wrong+=("$tool: exit $status, '$output', '$stderr'")
	done
	nothing_wrong "${wrong[@]}"
}

@test "--version works with stdin or stderr closed, and exits with status 74 if stdout is closed" {
	local wrong=() tool
	for tool in "${tools[@]}"; do
		"$tool" --version <&- | grep -q . || wrong+=("$tool: stdin")
		"$tool" --version 2>&- | grep -q . || wrong+=("$tool: stderr")
		run bash -c '"$1" --version >&-' - "$tool"
		[ "$status" -eq 74 ] || wrong+=("$tool: stdout, exit $status")
	done
	nothing_wrong "${wrong[@]}"
}

@test "the first example of the man page also runs with POSIXLY_CORRECT=1" {
	local wrong=() tool page
	for tool in "${tools[@]}"; do
		page=$(man_page "$tool") || continue
		mkdir "$tool" && cd "$tool" || return
		POSIXLY_CORRECT=1 STATE_DIRECTORY=$PWD/state run_examples "$page" first ||
		    wrong+=("$tool")
		cd .. || return
	done
	nothing_wrong "${wrong[@]}"
}

@test "the examples in the docs and in the section 7 man pages run unchanged" {
	local wrong=() page n=0
	for page in "$root"/docs/*.md "$root"/docs/*/*.md "$root"/man/*.7; do
		grep -qE '^(\$ |```sh$)' "$page" || continue
		# These are generated from the man pages, whose examples run already.
		[[ $page != */docs/reference/* ]] || continue
		case ${page#"$root"/} in
		# These run in guides.bats, tutorial.bats, cookbook.bats and evlog-trouble.bats.
		docs/*/README.md | docs/tutorial.md | man/shoal-cookbook.7) continue ;;
		man/evlog-recovery.7) continue ;;
		docs/ci.md) continue ;; # tests/docs/servers/ci.bats
		esac
		mkdir $((++n)) && cd $n || return
		run_examples "$page" || wrong+=("$page")
		cd .. || return
	done
	nothing_wrong "${wrong[@]}"
}

# Prints the paths of the Markdown pages, relative to the repository.
pages() { (cd "$root" && printf '%s\n' *.md docs/*.md docs/*/*.md); }

@test "links between the pages resolve" {
	cd "$root" || return
	# shellcheck disable=SC2046 # names without blanks
	awk '
	function is_there(path,    line) {
		if (!(path in there)) there[path] = (getline line < path) >= 0
		close(path)
		return there[path]
	}
	FNR == 1 { fenced = 0; dir = FILENAME; if (!sub(/[^\/]*$/, "", dir)) dir = "" }
	/^ *```/ { fenced = !fenced }
	fenced { next }
	/^#/ { # convert the heading to its anchor
		name = tolower($0); sub(/^#+ /, "", name); gsub(/ /, "-", name)
		gsub(/[^a-z0-9_-]/, "", name)
		heading[FILENAME "#" name] = 1
	}
	{
		rest = $0
		while (match(rest, /\]\([^) ]+\)/)) {
			link = substr(rest, RSTART + 2, RLENGTH - 3)
			rest = substr(rest, RSTART + RLENGTH)
			if (link ~ /:\/\//) continue
			to = link ~ /^#/ ? FILENAME link : dir link
			while (sub(/[^\/]+\/\.\.\//, "", to)) ;
			links[to] = FILENAME ": " link
		}
	}
	END {
		for (to in links) {
			page = to; sub(/#.*/, "", page)
			if (is_there(page) && (to !~ /#/ || to in heading)) continue
			print links[to]
			bad = 1
		}
		exit bad
	}' $(pages)
}

@test "files that the docs mention exist" {
	(cd "$root" && find cmd lib tests scripts examples completions man share) >files
	cd "$root" || return
	# shellcheck disable=SC2046 # names without blanks
	awk '
	FILENAME ~ /files$/ { # record the path and each of its suffixes
		path = $0
		do there[path] = 1; while (sub(/^[^\/]*\//, "", path))
		next
	}
	{
		n = split($0, part, "`")
		for (i = 2; i <= n; i += 2) {
			name = part[i]; sub(/\/$/, "", name)
			if (name !~ /^[a-zA-Z0-9_.\/-]+$/ || name ~ /[A-Z][A-Z]/ || name in there ||
			    name !~ /[.](c|h|bash|bats|sh)$|^(lib|cmd|tests|scripts|examples)\//)
				continue
			print FILENAME ": " name
			bad = 1
		}
	}
	END { exit bad }' "$BATS_TEST_TMPDIR/files" $(pages | grep ^docs/ |
	    grep -Ev '/reference/|^docs/ci.md')
}

@test "each docs page has at most 1,800 words, except for the tables of figures" {
	local wrong=() page
	while read -r page; do
		[ "$(wc -w <"$root/$page")" -le 1800 ] || wrong+=("$page has more than 1,800 words")
	done < <(pages | grep ^docs/ | grep -v -e ^docs/reference/ -e ^docs/benchmarks.md)
	nothing_wrong "${wrong[@]}"
}

@test "the figures in README.md match docs/benchmarks.md" {
	local wrong=() figure n=0
	while read -r figure; do
		n=$((n + 1))
		grep -qwF -- "$figure" "$root/docs/benchmarks.md" || wrong+=("$figure")
	done < <(tr '\n' ' ' <"$root/README.md" | grep -oE '[0-9.]+[kM] +[a-z]+/s' | cut -d' ' -f1)
	[ "$n" -ge 2 ]
	nothing_wrong "${wrong[@]}"
}

# Daemons have their page in section 8.  They start only once, so they may load more libraries.
@test "tools load only libc, and daemons also load libuv and zlib" {
	local wrong=() tool library allowed small=
	[ -z "${SHOAL_SAN-}" ] || skip "by design: sanitizers bring their own libraries"
	# These libraries are normally linked statically; see the Makefile.
	[[ -z ${SHARED-} && -e $(${CC:-cc} -print-file-name=libsodium.a) ]] ||
	    small='|sodium|llhttp|hiredis'
	for tool in "${tools[@]}"; do
		allowed="^lib(c|m$small)\.so"
		[ ! -e "$root/man/$tool.8" ] || allowed="^lib(c|m|uv|z$small)\.so"
		while read -r library; do
			[[ $library =~ $allowed ]] || wrong+=("$tool: $library")
		done < <(readelf -d "$B/bin/$tool" | sed -n 's/.*(NEEDED).*\[\(.*\)\]/\1/p')
	done
	nothing_wrong "${wrong[@]}"
}

@test "each man page in section 1 or 8 has a matching tool" {
	local wrong=() page name
	for page in "$root"/man/*.[18]; do
		[ -e "$page" ] || continue
		name=$(basename "$page" ".${page##*.}")
		# TOOL-VERB describes some verbs of a tool.
		[ -x "$B/bin/$name" ] || [ -x "$B/bin/${name%%-*}" ] || wrong+=("$page")
	done
	nothing_wrong "${wrong[@]}"
}
