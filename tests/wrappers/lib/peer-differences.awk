# Reports the differences that peer-differences does not list.  With is_whole=1 it also reports the
# patterns that match no difference.
#
# usage: awk -v is_whole=0|1 -f peer-differences.awk PEER_DIFFERENCES OBSERVATIONS

function to_regex(word,    count, parts, i, regex) {
	count = split(word, parts, ",")
	for (i = 1; i <= count; i++) {
		gsub(/[.+]/, "[&]", parts[i])
		gsub(/\*/, "[^ ]*", parts[i])
		regex = regex (i > 1 ? "|" : "") (parts[i] in groups ? groups[parts[i]] : parts[i])
	}
	return "(" regex ")"
}

function compare(peer, cell, aspect, theirs, ours,    difference, line, is_listed) {
	# A run that has failed has no observations, and has reported its own error.
	if (theirs == ours || theirs == "")
		return
	difference = peer " " cell " " aspect " " theirs " -> " ours
	for (line in patterns)
		if (" " difference ~ "^" patterns[line] "$")
			used[line] = is_listed = 1
	if (!is_listed)
		report("not listed: " difference)
}

function report(message) {
	print message | "sort"
	failed = 1
}

FILENAME == ARGV[2] { values[$1 " " $2 " " $3 " " $4, $5, $6] = $7; next }
/^#/ { next }
$2 == "=" { groups[$1] = to_regex($3); next }
{ for (i = 1; i <= NF; i++) patterns[FNR] = patterns[FNR] " " to_regex($i) }

END {
	for (key in values)
		keys[++key_count] = key
	for (k = 1; k <= key_count; k++) {
		split(keys[k], part, SUBSEP)
		cell = local_cell = part[1]
		aspect = part[3]
		ours = values[keys[k]]
		sub(/redis$/, "dir", local_cell)
		if (part[2] == "dlock") {
			compare("flock", cell, aspect, values[local_cell, "flock", aspect], ours)
			compare("bulkhead", cell, aspect, values[cell, "bulkhead", aspect], ours)
		}
	}
	for (line in patterns)
		if (is_whole && !used[line])
			report("never occurs: line " line " of peer-differences")
	close("sort")
	exit failed
}
