# Reads the first file, which has the lines of tests/lib/figures.bash, for scripts/bench-page.

NR == FNR {
	row = $1 SUBSEP (++rows[$1])
	title[row] = $2; unit[row] = $3; own[row] = $4
	peer_name[row] = $5; peer[row] = $6; limit_name[row] = $7; limit[row] = $8
	if ($5 != "") has_peer[$1] = 1
	if ($7 != "") has_limit[$1] = 1
	if ($4 + 0 > 0 && $6 + 0 > 0) ratio[row] = $3 ~ /\/s$/ ? $4 / $6 : $6 / $4
	next
}

# Sets `table` to the name in a page's marker line, or to "" on any other line.
{
	table = $0
	if (!sub(/^<!-- figures: /, "", table) || !sub(/ -->$/, "", table)) table = ""
}

# Returns a number with about three digits.
function rounded(n) {
	if (n >= 1e6) return rounded(n / 1e6) "M"
	if (n >= 1e4) return rounded(n / 1e3) "k"
	return sprintf(n >= 100 || n == int(n) ? "%.0f" : n >= 10 ? "%.1f" : "%.2f", n)
}
