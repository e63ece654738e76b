# Compares the world with what the calls so far should have done.

accepted=() # The values of the calls that have taken effect.
outcome=same
tool_message='\b(dlock|sagarun|evlog|dcache|vigil|tally|span|jlog|raftctl|chordctl'
tool_message+='|backoff|breaker|bulkhead|deadline|ratelimit)( [a-z]+)?: '

# verdict same|refused|wrong|hang [TEXT]: prints the cell's result, and ends the cell.
verdict() {
	echo "$cell $*"
	[[ $1 == same || $1 == refused ]]
	exit
}

# The final dot keeps the line of an empty value.
observe() { (cd "$CELL/$site" && effect 2>>"$CELL/effect.log" 7>&-; echo .); }
world_shows() { [ "$world" = "$(expected_effect "$@"; echo .)" ]; }
show() {
	local lines=${1%.}
	echo "[${lines//$'\n'/;}]"
}

wrong_effect() { # EXPECTED-VALUE...
	verdict wrong "status $status with the effect $(show "$world")" \
	    "instead of $(show "$(expected_effect "$@"; echo .)")"
}

# judge_stopped VALUE...: a call that was stopped may have done all of its work, or else must have
# failed and changed nothing.
judge_stopped() {
	world=$(observe)
	if world_shows "${accepted[@]}" "$@"; then
		accepted+=("$@")
	elif [ "$status" -eq 0 ] || ! world_shows "${accepted[@]}"; then
		wrong_effect "${accepted[@]}" "$@"
	fi
	[ "$status" -ne 0 ] || ! has fails || verdict wrong 'status 0 after a failure'
}

# judge VALUE...: an undisturbed call may fail only if a tool says why.  This also keeps a mistake
# in a recipe or habit from passing as a refusal.
judge() {
	judge_stopped "$@"
	[ "$status" -ne 0 ] || return 0
	tac "$CELL/log" | sed '/^---- call/q' | grep -Eq "$tool_message" ||
	    verdict wrong "status $status without a message from a tool"
	has fails && [ -s "$CELL/started" ] || outcome=refused
}

# judge_strictly VALUE: like judge, for a call that must not be refused.
judge_strictly() {
	judge "$1"
	[ "$outcome" = same ] || verdict wrong "the call is refused with status $status"
}

judge_failure() {
	world=$(observe)
	[ "$status" -ne 0 ] || verdict wrong 'status 0 after a failure'
	world_shows "${accepted[@]}" || wrong_effect "${accepted[@]}"
}
