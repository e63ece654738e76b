# Prints a page with new tables after its marker lines.  It runs after page_figures.awk.

function named_cell(name, value) { return name == "" ? " |" : " " rounded(value) " (" name ") |" }

function ratio_cell(row) {
	if (!(row in ratio)) return " |"
	return sprintf(ratio[row] < 0.995 ? " **%s** |" : " %s |", rounded(ratio[row]))
}

function print_table(    i, row, line) {
	line = "| case | shoal |" (has_peer[table] ? " peer | ratio |" : "")
	line = line (has_limit[table] ? " limit |" : "")
	print line
	gsub(/[^|]+/, "---", line)
	print line
	for (i = 1; i <= rows[table]; i++) {
		row = table SUBSEP i
		line = "| " title[row] " | " rounded(own[row]) " " unit[row] " |"
		if (has_peer[table])
			line = line named_cell(peer_name[row], peer[row]) ratio_cell(row)
		if (has_limit[table]) line = line named_cell(limit_name[row], limit[row])
		print line
	}
}

$0 == "" { is_old_table = 0 }
!is_old_table { print }
table == "" { next }
!rows[table] {
	print "bench-page: the run has no figures for '" table "' in " FILENAME >"/dev/stderr"
	exit 65
}
{ is_old_table = 1 }
table == "run" { for (n = 1; n <= rows[table]; n++) print "- " title[table, n] }
table != "run" { print_table() }
