# Lists the cells of the table, runs them, and compares the results with ../failing.

variations=$(realpath "${BASH_SOURCE[0]%/*}/..")
# shellcheck source=tests/wrappers/lib/prefixes.bash
source "$variations/../wrappers/lib/prefixes.bash"

# for_each_recipe FUNCTION: calls the function with the name of each recipe, after loading it.
for_each_recipe() {
	local file
	for file in "$variations"/recipes/*.bash; do
		file=${file##*/}
		(
			trap - DEBUG # The tracing of bats would take most of the time.
			# shellcheck source=/dev/null
			source "$variations/lib/recipe.bash"
			load_recipe "${file%.bash}"
			"$1" "${file%.bash}"
		) || return
	done
}

meets() { # [!]PROPERTY...
	local property
	for property; do
		case $property in
		!*) ! has "${property#!}" || return ;;
		*) has "$property" || return ;;
		esac
	done
}

is_neighbour() { # WRAPPER
	case $1 in
	raftctl-elect | sagarun-step) return 1 ;; # They need a cluster or a saga around them.
	jlog-run) ! has output || return ;;       # Its purpose is to turn the output into a log.
	esac
	[[ " $before $tool " != *" ${1%-*} "* ]]
}

print_cells() { # RECIPE
	local column needs wrapper
	[[ "$before $tool" != *'$name'* ]] || properties+=' name'
	! has audit || ! unshare -m true 2>/dev/null || properties+=' root'
	while read -r column needs; do
		# shellcheck disable=SC2086 # It is a list.
		if [[ $column != [a-z]* ]] || ! meets $needs; then
			continue
		elif [[ $column == *WRAPPER ]]; then
			for wrapper in "${!wrappers[@]}"; do
				! is_neighbour "$wrapper" || echo "$1/${column%WRAPPER}$wrapper"
			done
		else
			echo "$1/$column"
		fi
	done <"$variations/columns"
}
print_serverless_cells() { has server || print_cells "$1"; }

all_cells() { for_each_recipe print_cells | sort; }
serverless_cells() { for_each_recipe print_serverless_cells | sort; }

# sample COUNT: prints the lines of standard input that SEED chooses.
sample() {
	echo "SEED=${SEED:=$RANDOM}" >&2
	awk -v seed="$SEED" 'BEGIN { srand(seed) } { print rand(), $0 }' | sort -n |
	    sed -n "1,$1s/^[^ ]* //p"
}

# Prints the lines "CELL wrong" and "CELL hang" of the cells that are known to fail.
failing_cells() { awk '/^\t/ { print $1, $2 }' "$variations/failing"; }

# run_cells EXPECTED: runs the cells on standard input, prints their results, and saves their
# scripts and output in the directory "logs".  If the file EXPECTED says that a cell hangs, the cell
# gets only a few seconds.
run_cells() {
	mkdir -p logs
	awk 'FILENAME != "-" { if ($2 == "hang") seconds[$1] = 3; next }
	    { log_name = $1; sub("/", ".", log_name); print $1, log_name, seconds[$1] }' "$1" - |
	    sed 's/ $//' | xargs -r -L 1 -P $(($(nproc) * 3)) \
	    sh -c 'HANG_SECONDS=$3 "$0" "$1" 2>"logs/$2" || :' "$variations/cell" 3>&-
}

# check_cells CELLS EXPECTED: runs the cells in the first file.  It fails unless the cells in the
# second file fail as listed there, and all others pass.
check_cells() {
	local cell result why listed bad=0
	local -A listed_as=()
	[ -s "$1" ] || { echo 'no cell was chosen' && return 1; }
	run_cells "$2" <"$1" | sort >results
	dlock doctor >/dev/null 2>&1 || : # It removes the empty cgroups of killed tools.
	while read -r cell result; do listed_as[$cell]=$result; done <"$2"
	while read -r cell result why; do
		listed=${listed_as[$cell]-}
		[[ $result != @(${listed:-same|refused}) ]] || continue
		echo "$cell: ${result:-no result}${why:+: $why}${listed:+; it is listed as $listed}"
		[ $((++bad)) -gt 3 ] || sed 's/^/    /' "logs/${cell/\//.}"
	done < <(sort "$1" | join -a 1 - results)
	echo "# time: $(wc -l <"$1") variations in $SECONDS s;" \
	    "$(cut -d ' ' -f 2 results | sort | uniq -c | xargs)" >&3
	[ "$bad" -eq 0 ]
}
