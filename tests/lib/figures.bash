# Records the figures of a benchmark for scripts/bench-page.  scripts/bench exports these functions.

# figure TABLE CASE UNIT VALUE [PEER VALUE [LIMIT VALUE]]: each VALUE is an awk expression.  More is
# better if UNIT ends in "/s", and less is better otherwise.  LIMIT names the work that no
# implementation can avoid.  A PEER that begins with "shoal" is left out of the chart.
figure() {
	local value
	{
		printf '%s\t%s' "$1" "$2"
		shift 2
		while [ $# -ge 2 ]; do
			value=
			[ -z "$1" ] || value=$(awk "BEGIN { printf \"%.9g\", ($2) }") || exit
			printf '\t%s\t%s' "$1" "$value"
			shift 2
		done
		echo
	} >>"$FIGURES"
}

# median_ms N: prints the median of the Nth command in the file "times", which bench_time wrote.
median_ms() { awk -v n="$1" 'NR == n { print $1 * 1000 }' times; }

# command_figure TABLE CASE N PEER N: compares two commands in the file "times".  The first command
# in that file is true(1), which serves as the LIMIT.
command_figure() {
	figure "$1" "$2" ms "$(median_ms "$3")" "$4" "$(median_ms "$5")" true "$(median_ms 1)"
}
