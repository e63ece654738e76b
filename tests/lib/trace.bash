# trace: replaces the stack tracing of bats with a version that takes a tenth of the time.
#
# bats records the call stack before each command of a test, which takes longer than most of the
# commands.  This version saves the shell's own arrays and parses them only after a failure.  The
# report is the same.  Other versions of bats may have different internals and are left unchanged.

[[ ${BATS_VERSION-} == 1.8.* ]] || return 0

# Saves the line numbers, functions and files of the stack, as three lists of equal length.
bats_debug_trap() { # FILE
	[[ $1 == "$BATS_ROOT"/lib* || $1 == "${BASH_SOURCE[0]}" ||
	    -n ${BATS_INTERRUPTED-}${BATS_TIMED_OUT-} ]] && return 0
	local IFS=$'\n'
	BATS_DEBUG_LASTLAST_STACK_TRACE=$BATS_DEBUG_LAST_STACK_TRACE
	BATS_DEBUG_LAST_STACK_TRACE="${BASH_LINENO[*]}
${FUNCNAME[*]:1}
${BASH_SOURCE[*]:1}"
}

# For some failures the shell calls bats_debug_trap once more, with the caller's location.
bats_error_trap() {
	bats_check_status_from_trap
	local IFS=$'\n'
	[[ -n $BATS_DEBUG_LAST_STACK_TRACE_IS_VALID || $BATS_DEBUG_LAST_STACK_TRACE != \
	"${BASH_LINENO[*]}
${FUNCNAME[*]:1}
${BASH_SOURCE[*]:1}" ]] || BATS_DEBUG_LAST_STACK_TRACE=$BATS_DEBUG_LASTLAST_STACK_TRACE
	BATS_DEBUG_LAST_STACK_TRACE_IS_VALID=1
}

# bats_get_failure_stack_trace VARIABLE: stores "LINE FUNCTION FILE" for each frame up to the test.
bats_get_failure_stack_trace() {
	local noted=$BATS_DEBUG_LAST_STACK_TRACE levels i
	[ -n "$BATS_DEBUG_LAST_STACK_TRACE_IS_VALID" ] || noted=$BATS_DEBUG_LASTLAST_STACK_TRACE
	local -n found=$1
	found=()
	[[ $noted == *$'\n'* ]] || { # saved by bats itself, after a warning
		found=("${BATS_DEBUG_LAST_STACK_TRACE[@]}")
		return 0
	}
	mapfile -t noted <<<"$noted"
	levels=$((${#noted[@]} / 3))
	for ((i = 0; i < levels; i++)); do
		found+=("${noted[i]} ${noted[levels + 1 + i]} ${noted[2 * levels + 1 + i]}")
		case ${noted[levels + 1 + i]} in
		"$BATS_TEST_NAME" | setup | teardown | setup_file | teardown_file) break ;;
		source) [[ ${noted[2 * levels + 2 + i]-} != *bats-exec-file ]] || break ;;
		esac
	done
}
