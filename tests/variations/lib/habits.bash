# The habits.  Each changes the text of the calling script or of the wrapped script, or chooses a
# scenario other than a single call.  ../columns says to which recipes a habit applies.

# The plain recipe.  The calling script defines the function main, and then runs $caller.
name=nightly value=v1 site=. shell=bash caller=main scenario=single_call
around='' inside='' producer='' redirection='' data=$CELL/data is_slow=''
before_prepare=: before_retry=:

habit_plain() { scenario=plain_call; }

# ---- Values

declare -A unusual=([space]='Acme Labs' [quote]="O'Brien" [dot]=web1.example.org [dash]=-x
	[empty]='' [number]=9223372036854775807)
habit_name() { name=${unusual[$1]}; }
habit_value() { value=${unusual[$1]}; }

# ---- The wrapped script

begin_job_with() { job=$1$'\n'$job; }
surround_last_line() {
	local last=${job##*$'\n'}
	job="${job%"$last"}$1 $last $2"
}

habit_export() { begin_job_with 'export STAMP=$$'; }
habit_dotenv() {
	echo 'REGION=eu-west-1' >.env
	begin_job_with 'set -a; . ./.env; set +a'
}
habit_cd() {
	site=site
	begin_job_with 'cd site'
}
habit_exit-trap() { begin_job_with "trap 'rm -rf scratch' EXIT"; }
habit_function() { job=$'run() {\n'$job$'\n}\nrun "$1"'; }
# Turns --undo "rm dir/$1" and --undo 'rm "dir/$NEW"' into --undo 'rm "dir/$1"'.
habit_quoted-undo() {
	job=${job//\$NEW/\$1}
	job=$(sed -E 's/--undo "([^"]*) ([^ "]*\$1)"/--undo '\''\1 "\2"'\''/' <<<"$job")
}
habit_failure() { scenario=failing_call; }
# sagarun waits only a second for a step to begin, which may be too short to open the gate.
habit_background() {
	local delay=pause
	! has steps || delay='sleep 0.1'
	surround_last_line "{ $delay;" '; } &' && is_slow=1
}
habit_late-background() { surround_last_line '{ pause;' '; } &' && scenario=call_with_late_work; }
habit_process-substitution() { surround_last_line '' '> >(pause; cat)' && is_slow=1; }

# ---- Input

# feed PRODUCER REDIRECTION: gives the data to the innermost tool, instead of naming its file.
feed() {
	data=-
	if has steps; then
		surround_last_line "$1" "$2"
	else
		producer=$1 redirection=$2
	fi
}
habit_input-file() { feed '' '<"$CELL/data"'; }
habit_here-document() { feed '' $'<<END\n'"$(<data)"$'\nEND\n'; }
habit_slow-pipe() {
	feed '{ head -n 1 "$CELL/data"; pause; tail -n +2 "$CELL/data"; } |' ''
	is_slow=1
}

# ---- The calling script

habit_tee() { caller='set -o pipefail; main 2>&1 | tee -a tee.log'; }
habit_substitution() { caller='output=$(main 2>&1); status=$?; echo "$output"; exit $status'; }
habit_while-read() {
	printf '%s\n' v1 v2 >list
	caller='while read -r value; do main || exit; done <list' scenario=loop_over_list
}
habit_ctrl-c() { caller='for value in v1 v2; do main; done' scenario=interrupted_loop; }
habit_make() {
	local line
	line=$(main_text)
	printf 'all:\n\t%s\n' "${line//$/\$\$}" >Makefile
	caller='make -s'
}
habit_dash() { shell=dash; }
habit_strict() { caller='set -euo pipefail; main'; }

# ---- Neighbours

habit_around() { around=${wrappers[$1]}; }
habit_inside() { inside=${wrappers[$1]}; }

# ---- Time

habit_twice() { scenario=same_call_twice; }
habit_two-at-once() { scenario=concurrent_calls; }
habit_after-failure() { scenario=call_after_failure; }
habit_old-run() { scenario=old_call_after_newer; }
# The first TERM ends the script, but a child of it needs time to clean up.
habit_term-twice() {
	begin_job_with "trap 'trap \"\" TERM; pause; exit 143' TERM"
	job="($job)"$'\nexit' scenario=call_after_two_terms
}
habit_kill() { scenario=call_after_crash; }

# ---- Hosts

# Each job of a pipeline has the same command line.  A runner without a server has default stores.
habit_ci() {
	export CI=true
	tool=$again
	has server || before_prepare='unset SAGARUN_STORE'
}
habit_other-host() { before_retry='switch_to_host h2'; }
habit_standby() { before_retry=call_on_standby; }
habit_restored() {
	scenario=call_after_restore
	mkdir -p etc/shoal
	echo "EVLOG_STORE=$CELL/audit" >etc/shoal/env
	before_prepare=use_settings_file
}

# apply_column HABIT[:ARGUMENT][+HABIT]...
apply_column() {
	local habit
	for habit in ${1//+/ }; do "habit_${habit%:*}" "${habit#*:}" || return; done
}

main_text() {
	echo "${before:+$before && }$producer $around $tool $inside $command $redirection" \
	    "${after:+&& $after}"
}

write_scripts() {
	printf '%s\n' "#!/bin/$shell -e" "$job" >"$CELL/job"
	printf '%s\n' 'main() {' "$(main_text)" '}' "$caller" >"$CELL/call"
	chmod +x "$CELL/job"
}
