# Runs a script bare and under every wrapper, and compares the results: load lib/compare

# shellcheck source=tests/raftd/lib/raftd.bash
source "${BASH_SOURCE[0]%/*}/../../raftd/lib/raftd.bash"
# shellcheck source=tests/wrappers/lib/prefixes.bash
source "${BASH_SOURCE[0]%/*}/prefixes.bash"

bats_require_minimum_version 1.5.0

here=${BASH_SOURCE[0]%/*}
aspects=(stdout stderr status notes survivors)

# table_rows: prints the rows of the allowed differences, each in one line.
table_rows() { sed -n '/^#/d; /./p' "$here/../differences" | paste -d '|' - - -; }

# allowed_for CASE: sets allowed[WRAPPER/ASPECT] to the rows of ../differences that allow this
# aspect of the result, such as stdout, to differ in the test case.
allowed_for() {
	local names cases kinds name kind row=0
	declare -gA allowed=()
	while IFS='|' read -r names kinds cases _; do
		row=$((row + 1))
		[[ " ${cases//$'\t'/} " == *" $1 "* ]] || continue
		[[ $names != 'all ' ]] || names=${!wrappers[*]}
		for name in $names; do
			for kind in $kinds; do allowed[$name/$kind]+=" $row"; done
		done
	done < <(table_rows)
}

# processes VALUE: prints the names of the processes that have TRANSPARENCY_MARK=VALUE.
processes() {
	local file
	grep -lsxzF "TRANSPARENCY_MARK=$1" /proc/[0-9]*/environ | while read -r file; do
		cat "${file%environ}comm" 2>/dev/null
	done | sort
}
# Succeeds if no process is left, or only daemons and the output forwarder shoal-output.  Without a
# daemon, shoal-output is about to exit.
only_daemons_left() {
	running=$(processes "$1")
	[ -z "$running" ] || [ "$(grep -vxE 'shoal-(output|guard)' <<<"$running" | uniq)" = daemon ]
}
nothing_left() { [ -z "$(processes "$1")" ]; }

# The purpose of jlog is to turn output into log lines, so they are turned back for the comparison.
restore_stderr() {
	mv stderr log
	jq -Rj '. as $line | (fromjson? | objects) // {stream: "stderr", msg: $line} |
	    select(.stream == "stderr" or .status == null and .stream == null) |
	    .msg + "\n"' log >stderr
}

# run_script NAME WORDS: runs the test script with WORDS as its wrapper.  Records its output, exit
# status, notes and surviving processes as files in the directory NAME.  The streams are pipes,
# there is no terminal, and daemons are released only after the script has ended.
run_script() {
	local mark=$BATS_TEST_TMPDIR/$1 running='' tool status=0 readers=()
	mkdir -p "$1/stores" && cd "$1" && mkfifo release out.pipe err.pipe && : >notes || return
	for tool in DLOCK BACKOFF BREAKER RATELIMIT DCACHE VIGIL SPAN TALLY SAGARUN; do
		export "${tool}_STORE=$PWD/stores/$tool"
	done
	cat out.pipe >stdout &
	readers+=($!)
	cat err.pipe >stderr &
	readers+=($!)
	exec 7<>release
	W=${2/NAME/lock-$BATS_TEST_NUMBER} TRANSPARENCY_MARK=$mark PATH=$here/../bin:$PATH \
	    timeout -s KILL 120 env --default-signal setsid -w bash "$here/prelude.bash" ../script \
	    </dev/null >out.pipe 2>err.pipe 3>&- 4>&- 7>&- || status=$?
	echo "$status" >status
	wait_for 20 only_daemons_left "$mark" || :
	echo "$running" >survivors
	echo >&7
	[ -z "$running" ] || wait_for 20 nothing_left "$mark" || {
		echo 'they did not end' >>survivors
		kill "${readers[@]}"
	}
	wait "${readers[@]}" || :
	[ "$1" != jlog-run ] || restore_stderr
}

# report_difference WRAPPER ASPECT: shows how a result file differs from that of the unwrapped run.
report_difference() {
	echo "$1: $2 differs:"
	diff -a "bare/$2" "$1/$2" | head -n 8 | cut -c 1-200
}

# compare EXPECTED: runs the script on stdin without a wrapper and under each wrapper, and compares
# the results.  The test's description must begin with the name of the case.  The unwrapped results
# must match the pattern *EXPECTED*, which shows that the case works.
compare() {
	local name aspect row bad=0 runs=() used=' '
	cat >script
	allowed_for "${BATS_TEST_DESCRIPTION%%:*}"
	for name in bare "${!wrappers[@]}"; do
		# With a sanitizer, each run is slow, so tally time and ratelimit are left out.
		# They share all their code with other wrappers.
		[[ -z ${SHOAL_SAN-} || ! $name =~ ^(tally-time|ratelimit)$ ]] || continue
		[ -z "${allowed[$name/everything]-}" ] || continue
		(trap - DEBUG ERR && set +eET && run_script "$name" "${wrappers[$name]-}") 3>&- &
		runs+=($!)
	done
	wait "${runs[@]}"
	# shellcheck disable=SC2053 # it is a pattern
	[[ $(cd bare && tail -c 4000 -q "${aspects[@]}" | tr '\0\n' '  ') == *$1* ]] || {
		(cd bare && tail "${aspects[@]}")
		return 1
	}
	for name in "${!wrappers[@]}"; do
		used+="${allowed[$name/everything]-}${allowed[$name/sometimes]-} "
		for aspect in "${aspects[@]}"; do
			if [ ! -d "$name" ] || cmp -s "bare/$aspect" "$name/$aspect"; then
				continue
			elif [ -n "${allowed[$name/$aspect]-}" ]; then
				used+="${allowed[$name/$aspect]} "
			else
				report_difference "$name" "$aspect" || :
				bad=1
			fi
		done
	done
	# shellcheck disable=SC2048 # each value is a list
	for row in ${allowed[*]}; do
		[[ $used != *" $row "* ]] || continue
		echo "row $row of the table is not needed here"
		bad=1
	done
	return "$bad"
}

start_lock_server() {
	cd "$BATS_FILE_TMPDIR" || return
	# shellcheck disable=SC2119 # it needs no options
	start_raftd
	export raftd
}
stop_lock_server() { stop "$raftd"; }
