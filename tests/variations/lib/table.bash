# Lists the cells of the table, and runs them.

variations=$(realpath "${BASH_SOURCE[0]%/*}/..")
# shellcheck source=tests/wrappers/lib/prefixes.bash
source "$variations/../wrappers/lib/prefixes.bash"

# These habits are bugs of the script itself, so no tool can make their cells pass.  Each line has
# such a cell, and the words with which sagarun-script(1) names its limit.
limits='saga-rollback/quoted-undo not the script'\''s arguments, so an undo that uses them fails
saga-deploy/late-background must wait for its background jobs
saga-deploy-postgres/late-background must wait for its background jobs
saga-resume/late-background must wait for its background jobs'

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

without_limits() { grep -vxF "$(cut -d ' ' -f 1 <<<"$limits")"; }
all_cells() { for_each_recipe print_cells | without_limits | sort; }
serverless_cells() { for_each_recipe print_serverless_cells | without_limits | sort; }

# sample COUNT: prints the lines of standard input that SEED chooses.
sample() {
	echo "SEED=${SEED:=$RANDOM}" >&2
	awk -v seed="$SEED" 'BEGIN { srand(seed) } { print rand(), $0 }' | sort -n |
	    sed -n "1,$1s/^[^ ]* //p"
}

# Runs the cells on standard input, prints their results, and saves their scripts and output in the
# directory "logs".
run_cells() {
	mkdir -p logs
	awk '{ log_name = $1; sub("/", ".", log_name); print $1, log_name }' |
	    xargs -r -L 1 -P $(($(nproc) * 3)) \
	    sh -c '"$0" "$1" 2>"logs/$2" || :' "$variations/cell" 3>&-
}

# check_cells FILE: runs the cells in the file, and fails unless all of them pass.
check_cells() {
	local cell result why bad=0
	[ -s "$1" ] || { echo 'no cell was chosen' && return 1; }
	run_cells <"$1" | sort >results
	dlock doctor >/dev/null 2>&1 || : # It removes the empty cgroups of killed tools.
	while read -r cell result why; do
		[[ $result != @(same|refused) ]] || continue
		echo "$cell: ${result:-no result}${why:+: $why}"
		[ $((++bad)) -gt 3 ] || sed 's/^/    /' "logs/${cell/\//.}"
	done < <(sort "$1" | join -a 1 - results)
	echo "# time: $(wc -l <"$1") variations in $SECONDS s;" \
	    "$(cut -d ' ' -f 2 results | sort | uniq -c | xargs)" >&3
	[ "$bad" -eq 0 ]
}
