# The conventions that shoal(7) promises for every tool and verb.  Tools and verbs are found through
# the build directory and --help, so new ones are checked without a change here.
bats_require_minimum_version 1.5.0

load ../raftd/lib/raftd

# Writes a line "TOOL VERB<tab>FORM" for each form of a synopsis, and help/TOOL.VERB for each help.
setup_file() {
	local tool verb
	cd "$BATS_FILE_TMPDIR" || return
	mkdir help
	for tool in "${B:?}"/bin/*; do
		tool=${tool##*/}
		"$tool" --help >"help/$tool"
		echo "$tool"
		# Tools whose first operand may be a verb list their verbs only under `help`.
		if grep -q '^Verbs:' "help/$tool"; then
			cat "help/$tool"
		elif grep -q "^ *$tool [a-z]" "help/$tool"; then
			"$tool" help
		fi | sed -n '/^Verbs:/,/^$/s/^  \([a-z][a-z]*\) .*/\1/p' | grep -vx help |
		    while read -r verb; do
			    "$tool" "$verb" --help >"help/$tool.$verb"
			    echo "$tool $verb"
		    done
	done >commands
	# shellcheck disable=SC2016 # awk's variables
	awk 'function flush() { if (form != "") print name "\t" form; form = "" }
	    FNR == 1 { flush(); name = substr(FILENAME, 6); sub(/\./, " ", name); on = 1 }
	    !NF { on = 0 }
	    !on { next }
	    /^           / { $1 = $1; form = form " " $0; next }
	    { flush(); sub(/^(usage:)? */, ""); form = substr($0, length(name) + 2) }
	    END { flush() }' help/* >forms
}

setup() {
	raftd_setup
	found=$BATS_FILE_TMPDIR
	wrong=()
	export STATE_DIRECTORY=$PWD/state EVLOG_STORE=$PWD/events SAGARUN_STORE=$PWD/sagas
	export DLOCK_STORE=$PWD/locks TALLY_STORE=$PWD/tally VIGIL_STORE=$PWD/vigil
	export BREAKER_STORE=$PWD/breakers DCACHE_STORE=$PWD/cache
	mkdir "$STATE_DIRECTORY"
}
teardown() { raftd_teardown; }

note() { wrong+=("$1"); }

nothing_wrong() {
	[ ${#wrong[@]} -eq 0 ] || {
		printf '%s\n' "${wrong[@]}"
		return 1
	}
}

# refuses TEXT COMMAND...: notes a problem unless the command exits with status 64 and says TEXT.
refuses() {
	local said status=0
	said=$("${@:2}" 2>&1 </dev/null) || status=$?
	[[ $status -eq 64 && $said == *"$1"* ]] || note "${*:2}: exit $status, $said"
}

# subverbs: prints a line "TOOL VERB SUBVERB" for each sub-verb.
subverbs() {
	awk -F '\t' '$1 ~ / / && $2 ~ /^[a-z]/ { split($2, w, " "); print $1, w[1] }' "$found/forms"
}

synonym() {
	case $1 in
	ls) echo list ;;
	list) echo ls ;;
	rm) echo del ;;
	del) echo rm ;;
	*) return 1 ;;
	esac
}

# reports FILTER COMMAND...: with --json the command has the same status, prints compact objects,
# and the array of them satisfies the filter.
reports() {
	local plain=0 json=0
	"${@:2}" >/dev/null 2>&1 || plain=$?
	"${@:2}" --json >report || json=$?
	[ "$plain" -eq "$json" ] || note "${*:2}: exit $plain, but $json with --json"
	jq -Rne "[inputs | fromjson] | all(type == \"object\") and ($1)" report >/dev/null ||
	    note "${*:2} --json: $(cat report)"
}

# bats test_tags=quick
@test "every tool and verb prints its help for -h" {
	local tool verb
	grep -qx 'evlog cursor' "$found/commands"
	grep -qx 'breaker reset' "$found/commands"
	while read -r tool verb; do
		[ "$("$tool" ${verb:+"$verb"} -h)" = "$(<"$found/help/$tool${verb:+.$verb}")" ] ||
		    note "$tool $verb -h"
	done <"$found/commands"
	nothing_wrong
}

@test "-h after the name of a wrapped command is passed to that command" {
	[ "$(dlock a echo -h)" = -h ]
	[ "$(backoff -- echo -h)" = -h ]
	[ "$(span run a -- echo -h)" = -h ]
	refuses "span run a -- echo -h;" span run a echo -h
	refuses "belongs before the command" span run a echo -h -- x
	refuses "backoff -- echo -h;" backoff echo -h
	nothing_wrong
}

@test "-h in the position of a value is a usage error, and changes nothing" {
	dcache set k 1h old
	refuses "'-h' cannot be combined" dcache set k 1h -hX9q
	refuses "'-h' cannot be combined" dlock -holders 2 job touch ran
	refuses "'-h' cannot be combined" evlog -hello read a
	refuses 'usage: dcache set' dcache set k 1h -h
	refuses 'nothing was done' vigil run job no-such-program -h
	refuses 'nothing was done' span run df -h
	nothing_wrong
	[ "$(dcache get k)" = old ]
	[ ! -e ran ]
	run -0 evlog cursor ls -h
	dcache set k 1h -- -hX9q
	[ "$(dcache get k)" = -hX9q ]
}

@test "span, jlog and tally refuse a line whose only -- belongs to the wrapped command" {
	refuses 'span run deploy -- dlock production -- touch ran' \
	    span run deploy dlock production -- touch ran
	refuses 'jlog run a=b -- dlock production -- touch ran' \
	    jlog run a=b dlock production -- touch ran
	refuses 'tally time t -- deadline 1s -- touch ran' tally time t deadline 1s -- touch ran
	refuses "unexpected operand 'no-such-program'" span run t no-such-program pod -- touch ran
	nothing_wrong
	[ ! -e ran ]
	span run t user=Jane Q. Public -- touch ran
	[ -e ran ]
}

# bats test_tags=quick
@test "ls and list are the same verb, and so are rm and del" {
	local tool verb sub other
	while read -r tool verb; do
		other=$(synonym "$verb") || continue
		[ "$("$tool" "$other" -h 2>&1)" = "$(<"$found/help/$tool.$verb")" ] ||
		    note "$tool $other"
	done <"$found/commands"
	# Surplus operands are refused after the sub-verb is known, and before a store is opened.
	while read -r tool verb sub; do
		other=$(synonym "$sub") || continue
		refuses "unexpected operand" "$tool" "$verb" "$other" a b c d
	done < <(subverbs)
	nothing_wrong
	evlog append s -q -t T <<<1
	evlog cursor set c 1
	[[ $(evlog cursor list) == c$'\t'* ]]
	evlog cursor del c
	[ -z "$(evlog cursor ls)" ]
}

@test "dcache pipe accepts rm for del" {
	dcache set k 1h value
	dcache pipe <<<'rm k'
	run -1 dcache get k
}

@test "dlock treats 'list' as a lock name, not as a verb, if a command follows" {
	# shellcheck disable=SC2016 # for the inner shell
	local show='echo "$DLOCK_NAME"'
	[ "$(dlock list sh -c "$show")" = list ]
	[ "$(dlock list -- sh -c "$show")" = list ]
	[ "$(dlock list -c "$show")" = list ]
	[ "$(dlock -c "$show" list)" = list ]
	[ "$(dlock rm sh -c "$show")" = rm ]
	[ "$(dlock a dlock list --json | jq -r .name)" = a ]
}

@test "a mistyped verb, sub-verb or option gets a suggestion" {
	local tool verb sub
	# jlog error, warn, info and debug are left out, because they log an unknown option as the
	# message.
	while read -r tool verb; do
		refuses "(did you mean '--version'?)" "$tool" ${verb:+"$verb"} --vresion
		[ -z "$verb" ] || refuses "(did you mean '$verb'?)" "$tool" "${verb}Q"
	done < <(grep -vx 'jlog \(error\|warn\|info\|debug\)' "$found/commands")
	while read -r tool verb sub; do
		refuses "(did you mean '$verb $sub'?)" "$tool" "$verb" "${sub}Q"
	done < <(subverbs)
	refuses "(did you mean '--json'?)" evlog streams -json
	refuses "unknown verb 'frobnicate'; see" evlog frobnicate
	refuses "use ls, set, rm or lag" evlog cursor frobnicate
	nothing_wrong
}

# bats test_tags=quick
@test "if -- is missing before the command, each wrapper prints the corrected command line" {
	local name form own count=0
	while IFS=$'\t' read -r name form; do
		[[ $name == *' '* || $form != [a-z]* ]] || continue
		# These verbs also have a form without a command, in which the same words are valid.
		[[ $name != 'sagarun submit' && $name != 'sagarun work' ]] || continue
		# The required arguments before "--", with sample values.
		own=$(sed -E 's/\[?-- .*//; s/\[[^]]*\](\.\.\.)?//g; s/RATE/1\/s/
		    s/ N\>/ 9/; s/\<(TTL|DURATION)\>/9/g; s/[A-Z]{2,}/sample/g
		    s/ +/ /g; s/^ //' <<<"$form")
		# shellcheck disable=SC2086 # lists of words
		refuses "'--' belongs before the command: $name $own-- echo -x 'a b'; see" \
		    $name $own echo -x 'a b'
		count=$((count + 1))
	done < <(grep -E '[[:space:][]-- [A-Z]' "$found/forms")
	nothing_wrong
	[ "$count" -ge 18 ]
}

@test "a usage error suggests no corrected command line if the correction could be wrong" {
	refuses "write '-N a' in place of 'a'" breaker a -- true
	refuses "write '-N test' in place of 'test'" bulkhead test -- true
	refuses "missing -N NAME" breaker true
	refuses "unexpected operand '3' before '--'" backoff 3 -- true
	refuses "option '-k' belongs before '5'" deadline 5 -k 1 -- true
	refuses "as in: backoff [OPTION]" backoff 3 true
	refuses "as in: span run NAME" span run env true
	refuses "as in: evlog consume NAME" evlog consume c test cat
	refuses "as in: vigil run NAME" vigil run job 1h
	refuses "as in: jlog run" jlog run echo https://user:secret@example.invalid/
	refuses "missing COMMAND after '--'" tally time t --
	refuses "vigil run job 1h -- true;" vigil run job 1h true
	refuses "span run a k=v -- true;" span run a k=v true
	nothing_wrong
}

# bats test_tags=quick
@test "every verb that prints a report accepts --json" {
	local tool verb
	# These verbs print no report.  They change state, run a command, draw a screen, or print a
	# value, shell code or a fixed format.
	local -A silent=(
		[breaker]='trip reset check record'
		[chordctl]='put add cat del import leave keygen'
		[dcache]='run forget get set del touch incr pipe keygen'
		[dlock]='hold release assert fence import'
		[evlog]='consume ack rm init reindex restore'
		[jlog]='error warn info debug run'
		[raftctl]='put cas del elect import member transfer recover keygen'
		[ratelimit]='check lines reset'
		[sagarun]='run resume signal undo abort retry skip done fail gc'
		[shoal]='backup metrics init upgrade grants fleet'
		[span]='run start end event send'
		[tally]='inc set get observe time rm push'
		[vigil]='run start end ping top mute forget adopt setup serve join keygen'
	)
	silent[sagarun]+=' on-rollback step pivot work pause continue change dismiss'
	while read -r tool verb; do
		[[ -n $verb && " ${silent[$tool]-} " != *" $verb "* ]] || continue
		[ "$("$tool" "$verb" --json -h 2>&1)" = "$(<"$found/help/$tool.$verb")" ] &&
		    grep -q '^ *--json ' "$found/help/$tool.$verb" || note "$tool $verb"
	done <"$found/commands"
	nothing_wrong
}

@test "vigil and shoal accept --json without a verb" {
	vigil run job -- true
	[ "$(vigil --json | jq -r .job)" = job ]
	[ "$(shoal --json | jq -r 'select(.part == "vigil") | .well')" = true ]
}

@test "the reporting verbs of evlog print the expected JSON" {
	evlog append 'a"b' -q -t T <<<$'1\n2'
	evlog cursor set c 1
	reports '. == [{stream: "a\"b", version: "1"}]' evlog version 'a"b'
	reports '.[0].version == null' evlog version none
	reports '. == [{sequence: "00000000000000000002"}]' evlog head
	reports '.[0] | .stream == "a\"b" and .version == "1" and .time > "2"' evlog streams
	reports '. == []' evlog streams 'x*'
	reports '. == [{type: "T", count: 2}]' evlog types
	reports '. == [{name: "c", lag: "1"}]' evlog cursor lag c --max 0
	reports '. == [{name: "c", lag: "1"}]' evlog cursor lag --all
	reports 'map(.data) == [1, 2]' evlog read --all
	reports '.[0].sequence | tonumber == 2' evlog backup copy
	# shellcheck disable=SC2016 # jq's variable
	echo 'def init: 0; def evolve($e): . + $e.data;' >sum.jq
	jq -n '{name: "n", given: [{type: "T", data: 2}], state: (2, 3)}' >examples
	reports 'map([.line, .ok, .problems != []]) == [[1, true, false], [11, false, true]]' \
	    evlog test examples -e sum.jq
	evlog handle 'a"b' -e sum.jq --snapshot-every 1 -- \
	    sh -c 'cat >/dev/null; echo "{\"type\":\"T\",\"data\":3}"'
	reports '.[0] | .stream == "a\"b" and .bytes == 1' evlog snapshot ls
	echo '{key: "k", put: now}' >clock.jq
	reports '.[0] | .word == "now" and .line == 1' evlog project --check -j clock.jq
	nothing_wrong
}

@test "the reporting verbs of sagarun print the expected JSON" {
	jq -n '{saga: "s", steps: [{id: "a", run: "true", undo: "true"},
	    {id: "b", run: "echo x", output: "text",
	        undo: ["rm", "-f", "data/${steps.b.output}"]}]}' >saga.json
	sagarun run saga.json -i one
	reports '.[0].text == "s begins" and .[-1].data.outcome == "committed"' sagarun log one
	reports 'length == 1 and (.[0].text | test("output"))' sagarun check saga.json
	reports 'map([.step, .level, .undoable]) == [["a", 1, true], ["b", 2, true]]' \
	    sagarun plan saga.json
	reports '.[3] == {step: "b", fault: "failed", outcome: "undone", undone: ["a"], left: []}' \
	    sagarun test saga.json
	reports '.[1] == {step: "b", state: "done", needs: ["a"], pivot: false}' sagarun graph one
	nothing_wrong
}

@test "the reporting verbs of tally, vigil, deadline, raftctl and shoal print the expected JSON" {
	tally inc jobs_total 2 'a=x"y' b=z
	tally observe took 3 --buckets 1,5
	reports '.[0] | .labels == {a: "x\"y", b: "z"} and .value == 2' tally show jobs_total
	reports '.[0] | .sum == 3 and
	    (.buckets | map([.le, .count])) == [[1, 0], [5, 1], ["+Inf", 1]]' tally show took
	reports '. == []' tally show none
	run -3 vigil run job 1d -- sh -c 'echo oops; exit 3'
	reports '.[0] | .job == "job" and .output == "oops\n"' vigil show job
	vigil check --no-host --json >alerts
	jq -e 'select(.job == "job") | .kind == "failed" and .output == "oops\n" and
	    (.resolved | not)' alerts
	reports '. == [{seconds: 5}]' deadline left 5
	raftctl token add ci read --file tokens
	reports '. == [{name: "ci", access: "read"}]' raftctl token list --file tokens
	evlog append s -q -t T <<<1
	shoal backup saved >where
	reports 'any(.store == "evlog" and .state == "saved")' shoal restore --list "$(<where)"
	nothing_wrong
}

# bats test_tags=quick
@test "evlog append and import store indented JSON as they store compact JSON" {
	local options
	jq -nc '{type: "A", data: {text: "} \" ] \\", list: [{}, [1]]}},
	    {type: "B", data: []}' >lines
	for options in '' --each --atomic '-t T'; do
		# shellcheck disable=SC2086 # a list of words
		{ cat lines && jq . lines && cat lines && jq --tab . lines | sed 's/$/\r/'; } |
		    evlog append "s${options% *}" -q $options
		evlog read "s${options% *}" -o data >stored
		[ "$(wc -l <stored)" -eq 8 ]
		[ "$(sort -u stored | wc -l)" -eq 2 ]
	done
	evlog export >exported
	jq . exported | evlog -s copy import -q
	diff <(evlog read --all -o tsv) <(evlog -s copy read --all -o tsv)
	jq -n '[1, 2]' | evlog append array -q -t T
	[ "$(evlog read array -o data)" = '[1,2]' ]
	jq -n '{a: 1}' | evlog append text -q -t T --text
	[ "$(evlog version text)" -eq 2 ]
}

@test "broken JSON is refused with its line, also among indented values" {
	fails_at() {
		run -65 --separate-stderr evlog append s -q -t T input
		[[ $stderr == *"'input' line $1"* ]] || {
			echo "$stderr"
			return 1
		}
	}
	printf '{\n "a": 1\n}\n{"a":\n{"a":2}\n}\n' >input
	fails_at '4: column 6'
	printf '1\n{\n "a": 1,\n "b" 2\n}\n' >input
	fails_at '2: in line 4, column 6'
	printf '{\n "a": 1\n}\n{\n "a": 1\n' >input
	fails_at '4: '
	{ printf '{\n "a": 1\n}\n[\n' && yes "\"$(printf '%01000d' 0)\"," | head -n 20000; } >input
	fails_at '4: more than'
}

@test "evlog append refuses a truncated multi-line JSON value before its input ends" {
	local pipe
	mkfifo input
	exec {pipe}<>input
	printf '{\n "a": 1,\n{\n' >&"$pipe"
	run -65 evlog append s -t T --each input
	exec {pipe}>&-
	[[ $output == *"line 1: in line 3, column 1"* ]]
}

@test "raftctl import accepts indented JSON" {
	start_raftd
	jq -n '{key: "a", value: "1"}, {key: "b", value: "}"}' | raftctl import
	[ "$(raftctl get b)" = '}' ]
	run -65 raftctl import < <(jq -n '{key: "c", value: "1"}' && echo '{"key":')
	[[ $output == *"line 5: "* ]]
}

@test "TAB completes breakers, steps, signals and targets" {
	offered() {
		bash -c 'source <("$1" --completion bash)
		    COMP_WORDS=("$@" "") COMP_CWORD=$# COMP_LINE="$* "
		    COMP_POINT=${#COMP_LINE}
		    "_$1" "$1" ""
		    echo "${COMPREPLY[*]}"' - "$@"
	}
	export SHOAL_COMPLETE_WAIT=10m
	breaker trip api
	[ "$(offered breaker reset)" = api ]
	[ "$(offered breaker -N)" = api ]
	ratelimit -N mail 1/h -- true
	[ "$(offered ratelimit reset)" = mail ]
	[ "$(offered ratelimit -N)" = mail ]
	[[ $(offered deadline -S) == 'TERM INT '* ]]
	[ "$(offered backoff --on)" = 'temp timeout signal' ]
	jq -n '{saga: "s", steps: [{id: "a", run: "true"},
	    {id: "b", wait: {signal: "go"}}]}' >saga.json
	run sagarun run saga.json -i one -w 0
	[ "$(offered sagarun retry one)" = 'a b' ]
	[ "$(offered sagarun signal one)" = go ]
	[ "$(offered evlog project p --into)" = 'sqlite: postgresql: file: cmd:' ]
}

@test "backoff names the job that failed, and not a wrapper around it" {
	run -1 backoff -n 2 --delay 1ms -- tally time t -- false
	[[ $output == *"'false' has failed 2 times"* ]]
}

@test "dcache run creates the parents of its store" {
	export DCACHE_STORE=$PWD/new/ci/dcache
	for _ in 1 2; do dcache run 1h -- sh -c 'echo ran >>runs' </dev/null; done
	[ "$(<runs)" = ran ]
}
