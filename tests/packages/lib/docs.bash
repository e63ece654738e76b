# docs: checks the documentation that an installation or a package contains.
#
# bats: load lib/docs

docs_top=$(cd "${BASH_SOURCE[0]%/*}/../../.." && pwd)

# docs_are_complete DIR: DIR has every page and example, and every relative link leads to a file.
docs_are_complete() {
	local file link links=0 wrong=()
	while read -r file; do
		[ -f "$1/$file" ] || wrong+=("missing: $file")
		[[ ! -x $docs_top/$file || -x $1/$file ]] || wrong+=("not executable: $file")
	done < <(cd "$docs_top" &&
	    find README.md NEWS.md docs examples -type f ! -name '.*' ! -name '*~')
	while IFS=: read -r file link; do
		link=${link#"]("}
		[[ $link != *:* ]] || continue
		links=$((links + 1))
		[ -e "$1/${file%/*}/$link" ] || wrong+=("$file: broken link to $link")
	done < <(cd "$1" && grep -roE --include='*.md' '\]\([A-Za-z0-9._][^)# ]*' . |
	    grep -E '\]\(.*[./]' | sort -u)
	printf '%s\n' "${wrong[@]}"
	[[ ${#wrong[@]} -eq 0 && $links -gt 50 ]]
}
