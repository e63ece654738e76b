# choose: selects the parts that tests/run runs, according to TEST, SUITE, SHARD and SOAK.
#
# choose_parts sets the arrays unit, fuzz, crash and bats to the names of the parts, and sets filter
# and tags to the arguments of bats's --filter and --filter-tags.
# shellcheck disable=SC2034 # tests/run reads these variables.

matches_pattern() { [[ -z ${TEST-} || $1 =~ $TEST ]]; }

choose_programs() {
	local file name
	unit=() fuzz=() crash=()
	for file in tests/*/unit/t_*.c tests/*/fuzz/f_*.c tests/*/crash/*.c tests/sim/sim.c; do
		name=${file#tests/}
		name=${name%.c}
		if [ ! -e "$file" ] || ! matches_pattern "$name"; then continue; fi
		case $name in
		*/unit/*) [ "$suite" = rest ] || unit+=("$name") ;;
		*/fuzz/*) [ "$suite" = rest ] || fuzz+=("$name") ;;
		*) [ "$suite" = quick ] || crash+=("$name") ;;
		esac
	done
}

# Sets every_bats to the files that a search by the name of a test covers.
choose_bats_files() {
	local file files=(tests/*.bats tests/*/*.bats)
	bats=() every_bats=()
	[ -z "${SOAK-}" ] || files+=(tests/month/servers/*.bats tests/sagarun/servers/*-faults.bats)
	case ${TEST-} in
	*servers/*)
		files=(tests/*/servers/*.bats)
		[ -z "${SOAK-}${REDIS_SERVER-}" ] || files+=(tests/*/servers/soak/*.bats)
		;;
	*released/*) files=(tests/released/*.bats) ;;
	esac
	[ "$suite" != quick ] ||
	    mapfile -t files < <(grep -lsE '^# bats (test|file)_tags=quick$' "${files[@]}")
	for file in "${files[@]}"; do
		[ -e "$file" ] || continue
		[[ $file != tests/released/* || ${TEST-} == *released/* ]] || continue
		every_bats+=("${file#tests/}")
		! matches_pattern "${file#tests/}" || bats+=("${file#tests/}")
	done
}

# bats is slow to start, so it gets only the files in which the name of a test matches.
choose_by_test_name() {
	local file
	filter=$TEST
	for file in "${every_bats[@]}"; do
		if grep -qE -e "$filter" <(sed -n 's/^@test "\(.*\)" {.*/\1/p' "tests/$file"); then
			bats+=("$file")
		fi
	done
}

choose_shard() {
	if [[ ! $SHARD =~ ^([1-9][0-9]*)/([1-9][0-9]*)$ ]] ||
	    [ "${BASH_REMATCH[1]}" -gt "${BASH_REMATCH[2]}" ]; then
		echo "tests/run: SHARD must be K/N with K from 1 to N, such as 2/4" >&2
		exit 64
	fi
	mapfile -t bats < <(printf '%s\n' "${bats[@]}" | sed -n "/./!d; ${SHARD/\//\~}p")
}

choose_parts() {
	suite=${SUITE:-all} filter=
	case $suite in
	all) tags= ;;
	quick) tags=quick ;;
	rest) tags='!quick' ;;
	*)
		echo "tests/run: SUITE must be quick, rest or all" >&2
		exit 64
		;;
	esac
	choose_programs
	choose_bats_files
	[ -z "${SHARD-}" ] || choose_shard
	if [[ -n ${TEST-} && -z ${unit[*]}${fuzz[*]}${crash[*]}${bats[*]} ]]; then
		choose_by_test_name
	fi
}

print_needs() {
	local name
	for name in "${unit[@]}" "${fuzz[@]}" "${crash[@]}"; do echo "$B/tests/$name"; done
	[ -z "${crash[*]}${bats[*]}" ] || echo tools
}
