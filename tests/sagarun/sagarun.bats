# Tests definitions, outcomes and exit statuses, as documented in sagarun-format(5).
# shellcheck disable=SC2317 # with_enough_time calls the scenarios

tests=$(dirname "$(realpath "$BATS_TEST_FILENAME")")
load "$tests/lib/sagarun"
load "$tests/../lib/examples"

setup() { sagarun_setup; }
teardown() { sagarun_teardown; }

# --- run ---

# bats test_tags=quick
@test "a successful saga exits silently with status 0, and the same id does not run again" {
	define "$(step a),$(step b)"
	run -0 --separate-stderr sagarun run s.json -i one
	[ -z "$output$stderr" ]
	did a b
	is one committed
	run -0 sagarun run s.json -i one
	run -0 sagarun resume one
	did a b
}

# bats test_tags=quick
@test "if a step fails, earlier steps are undone in reverse order and the status is 1" {
	define "$(step a),$(step b),"'{"id":"c","run":"echo no luck; exit 9"}',"$(step d)"
	run -1 --separate-stderr sagarun run s.json -i one
	[[ $stderr == *"step 'c' failed with status 9: no luck"* ]]
	[[ $stderr == *"'one' failed and was rolled back" ]]
	did a b -b -a
	is one undone
	step_is one c failed
	step_is one d -
	run -1 sagarun run s.json -i one
	run -1 sagarun resume one
	did a b -b -a
}

# bats test_tags=quick
@test "an id cannot be reused with a different definition or parameters" {
	define "$(step a)" '"params":{"x":{"default":"1"}}'
	sagarun run s.json -i one
	sagarun run s.json -i one -p x=1
	run -5 --separate-stderr sagarun run s.json -i one -p x=2
	[[ $stderr == *"a different definition or different parameters" ]]
	jq . s.json >spaced.json
	sagarun run spaced.json -i one
	define "$(step b)" '"params":{"x":{"default":"1"}}'
	run -5 sagarun run s.json -i one
	did a
	run -66 --separate-stderr sagarun resume two
	[ "$stderr" = "sagarun: there is no saga 'two'" ]
	run -66 sagarun status two
	run -66 sagarun run none.json
}

# bats test_tags=quick
@test "each run without an id is a new saga, and a definition can be read from stdin" {
	define "$(step a)"
	sagarun run s.json
	sagarun run - <s.json
	did a a
	[ "$(evlog -s "$SAGARUN_STORE" streams | wc -l)" -eq 2 ]
}

@test "the JSON Schema lists exactly the keys that the parser accepts" {
	local root=$tests/../..
	jq -r '.. | .properties? // empty | keys[]' "$root/share/saga.schema.json" |
	    grep -vxE 'comment|version' | sort -u >schema
	grep -ohE '(\{"[a-z_]+", +[a-z]+_[a-z_]+,|[.]name = "[a-z_]+")' \
	    "$root"/lib/sagarun/*/{def,step}*.c | cut -d'"' -f2 | grep -vx script |
	    sort -u >understood
	diff schema understood
}

# bats test_tags=quick
@test "a usage error prints one line and exits with status 64" {
	define "$(step a)" '"params":{"x":{}}'
	assert_usage_errors sagarun <<-'END'
	run
	run s.json s.json
	run s.json
	run s.json -p x
	run s.json -p y=1 -p x=1
	run s.json -p x=1 -i "a b"
	run s.json -p x=1 -i .a
	run s.json -p x=1 -i a:b
	run s.json -p x=1 -i ""
	run s.json -p x=1 -j 0
	run s.json -p x=1 -w soon
	resume
	resume a b
	status
	END
	[ ! -e did ]
}

# bats test_tags=quick
@test "an invalid definition gives status 65 with its line and column, and nothing runs" {
	cat >s.json <<-'END'
	{"saga": "s",
	 "steps": [{"id": "a", "run": "touch did"},
	  {"id": "b", "rum": 1}]}
	END
	run -65 --separate-stderr sagarun run s.json
	[[ $stderr == "sagarun: 's.json': line 3, column 15: unknown key 'rum' (valid keys: "* ]]
	[ ! -e did ]
	define '{"id":"a","run":"x","http":{}}'
	run -65 sagarun run s.json
}

# --- what a command gets ---

@test "placeholders in an argument array are expanded without word splitting or shell evaluation" {
	define '{"id":"a","run":["sh","-c","printf \"<%s>\" \"$@\" >got","sh","${params.x}",
	    "-${id}-",
	    "${key}","$${id}","${env.HOME}"]},
	    {"id":"b","run":"echo '"'"'$${params.x}'"'"' >text; echo \"$SAGA_PARAM_x\" >value"}' \
	    '"params":{"x":{}}'
	sagarun run s.json -i one -p 'x=a  b"$(touch bad)'
	[ "$(<got)" = '<a  b"$(touch bad)><-one-><one:a><${id}><'"$HOME"'>' ]
	[ "$(<text)" = '$${params.x}' ]
	[ "$(<value)" = 'a  b"$(touch bad)' ]
	[ ! -e bad ]
}

@test "a command gets the id, idempotency key, attempt and context in its environment" {
	define '{"id":"a","run":"env | grep ^SAGA_ | sort >env1; cat >stdin; echo [1, 2]",
	        "output":"json","undo":"env | grep ^SAGA_ | sort >env2; cat \"$SAGA_OUT\" >out"},
	    {"id":"b",
	    "run":"cat \"$SAGA_CONTEXT\" >context; exit 1"}' '"params":{"x":{"default":"7"}}'
	SAGA_OUT=old run -1 sagarun run s.json -i one
	[ ! -s stdin ]
	[ "$(sed -n 's/^SAGA_TOKEN=//p' env1)" -lt "$(sed -n 's/^SAGA_TOKEN=//p' env2)" ]
	grep -v '^SAGA_\(CONTEXT\|TOKEN\)=' env1 | cmp - <(printf 'SAGA_%s\n' \
	    ATTEMPT=1 FAILED_STEP= ID=one KEY=one:a NAME=s PARAM_x=7 STEP=a)
	grep -v '^SAGA_\(CONTEXT\|OUT\|TOKEN\)=' env2 | cmp - <(printf 'SAGA_%s\n' \
	    ATTEMPT=1 FAILED_STEP=b ID=one KEY=one:a NAME=s PARAM_x=7 STEP=a)
	cmp context - <<-'END'
	{"id":"one","saga":"s","params":{"x":"7"},"steps":{"a":{"output":[1,2]}}}
	END
	[ "$(<out)" = "[1,2]" ]
}

@test "env in the definition applies to commands and overrides the environment" {
	define '{"id":"a","run":["sh","-c","echo $1 $A >>did","sh","${env.A}"]}' \
	    '"env":{"A":"x y"},"version":2'
	A=no sagarun run s.json
	did x y x y
}

@test "later steps can use outputs as text, as JSON or by JSON member" {
	define '{"id":"a","run":"printf \"one\\n\\n\"","output":"text"},
	    {"id":"b","run":"echo \"{ \\\"id\\\": [7], \\\"n\\\": {\\\"s\\\": \\\"x y\\\"} }\"",
	    "output":"json"},
	    {"id":"c","run":["sh","-c","printf \"<%s>\" \"$@\" >got","sh","${steps.a.output}",
	        "${steps.b.output}","${steps.b.output.id}","${steps.b.output.n.s}"]}'
	sagarun run s.json
	[ "$(<got)" = '<one><{"id":[7],"n":{"s":"x y"}}><[7]><x y>' ]
}

@test "an invalid output undoes its step, and a missing JSON member fails the step using it" {
	define "$(step a '"output":"json"')"
	sed -i 's/>>did"/>>did; echo {/' s.json
	define '{"id":"a","run":"echo a >>did; echo {","output":"json","undo":"echo -a >>did"}'
	run -1 --separate-stderr sagarun run s.json -i one
	[[ $stderr == *"step 'a' has invalid output: its output is not valid JSON: "* ]]
	did a -a
	define '{"id":"a","run":"yes","output":"text"}'
	run -1 --separate-stderr sagarun run s.json
	[[ $stderr == *"more than 1048576 bytes"* ]]
	define '{"id":"a","run":"echo 1","output":"json"},
	    {"id":"b","run":["true","${steps.a.output.x}"]}'
	run -1 --separate-stderr sagarun run s.json
	[[ $stderr == *"step 'a': the output has no member 'x'"* ]]
	define '{"id":"a","run":["no-such-command"]}'
	run -1 --separate-stderr sagarun run s.json
	[[ $stderr == *"step 'a' could not be run: run 'no-such-command': No such file"* ]]
}

# --- outcomes ---

@test "only status 75, or the statuses in retry.on, are retried" {
	define '{"id":"a","retry":{"delay":0},
	    "run":"echo a >>did; [ $SAGA_ATTEMPT = 3 ] || exit 75"}'
	sagarun run s.json -i one
	did a a a
	rm did
	define '{"id":"a","retry":{"delay":0,"max":2,"on":[7]},"run":"echo a >>did; exit 7"}'
	run -1 sagarun run s.json
	did a a
	rm did
	define '{"id":"a","retry":{"delay":0,"on":[7]},"run":"echo a >>did; exit 75"}'
	run -1 sagarun run s.json
	did a
}

@test "a step with an unknown outcome is retried with the same key, then undone" {
	define "$(step a)"',{"id":"b","retry":{"delay":0,"max":2},"undo":"echo -b >>did",
	    "run":"echo $SAGA_KEY >>did; kill -9 $$"}'
	run -1 sagarun run s.json -i one
	did a one:b one:b -b -a
	scenario() {
		rm -f did
		define '{"id":"b","timeout":"'"$limit"'","kill_after":0.05,
		    "retry":{"on":["signal"]},
		    "run":"trap \"\" TERM; echo b >>did; while :; do sleep 0.01; done",
		    "undo":"echo -b >>did"}'
		run -1 --separate-stderr sagarun run s.json -i "two-$limit"
	}
	with_enough_time 50 scenario grep -qsx b did
	[[ $stderr == *"step 'b' timed out (outcome unknown)"* ]]
	did b -b
}

@test "status 64 of an undo or a check is not retried, unless retry.on lists it" {
	define '{"id":"a","run":"true","undo":"echo undo >>did; exit 64"},{"id":"b","run":"false"}'
	run -3 sagarun run s.json
	[[ $output == *"undo of 'a' failed with status 64"* ]]
	define '{"id":"a","run":"kill -9 $$","check":"echo check >>did; exit 64"}'
	run -3 sagarun run s.json
	did undo check
	rm did
	define '{"id":"a","run":"true","undo":{"run":"echo undo >>did; exit 64",
	    "retry":{"on":[64],"max":2,"delay":0}}},{"id":"b","run":"false"}'
	run -3 sagarun run s.json
	did undo undo
}

@test "after a step's outcome is unknown, its check command runs before any retry or undo" {
	define '{"id":"a","retry":{"delay":0},"run":"echo a >>did; kill -9 $$","output":"text",
	    "check":"echo ? >>did; echo found"},{"id":"b","run":["sh","-c","echo $1 >>did","sh",
	    "${steps.a.output}"]}'
	sagarun run s.json
	did a '?' found
	rm did
	define '{"id":"a","retry":{"delay":0,"max":2},"run":"echo a >>did; kill -9 $$",
	    "undo":"echo -a >>did",
	    "check":"echo ? >>did; exit 1","once":true}'
	run -1 sagarun run s.json
	did a '?' a '?'
}

# bats test_tags=quick
@test "once: a step that may run only once is stuck after an unknown outcome, by default" {
	define "$(step a)"',{"id":"b","once":true,"run":"echo b >>did; kill -9 $$",
	    "undo":"echo -b >>did"}'
	run -3 --separate-stderr sagarun run s.json -i one
	[[ $stderr == *"'one' is stuck and needs an operator"* ]]
	is one stuck
	sagarun status one | grep -q '^sagarun retry one .* --why TEXT (or, .*: done, skip'
	run -3 sagarun resume one
	did a b
	rm did
	define "$(step a)"',{"id":"b","once":true,"on_unknown":"undo",
	    "run":"echo b >>did; kill -9 $$",
	    "undo":"echo -b >>did"}'
	run -1 sagarun run s.json
	did a b -b -a
}

@test "undo_on decides whether a step is undone after a failure or an unknown outcome" {
	local on
	for on in "done" maybe started; do
		define "$(step a)"',{"id":"b","run":"exit 1",
	    "undo":"echo -b >>did"}' "\"undo_on\":\"$on\""
		run -1 sagarun run s.json
	done
	did a -a a -a a -b -a
	rm did
	define '{"id":"b","undo_on":"done","retry":{"max":1},"run":"kill -9 $$",
	    "undo":"echo -b >>did"}'
	run -1 sagarun run s.json
	[ ! -e did ]
}

@test "a saga that fails after the pivot is stuck instead of rolled back" {
	define "$(step a),$(step p '"pivot":true'),"'{"id":"c","run":"exit 1"}'
	run -3 sagarun run s.json -i one
	did a p
	step_is one c stuck
	rm did
	define "$(step a)"',{"id":"p","pivot":true,"run":"exit 1"},{"id":"c","run":"exit 1"}'
	run -1 sagarun run s.json
	did a -a
}

@test "a failed undo is retried, and the saga is stuck when the retries run out" {
	define "$(step a)"',{"id":"b","run":"true","undo":
	    {"run":"echo -b >>did; [ $SAGA_ATTEMPT = 3 ]","retry":{"delay":0}}},{"id":"c",
	    "run":"exit 1"}'
	run -1 sagarun run s.json
	did a -b -b -b -a
	rm did
	define "$(step a '"needs":[]')"',{"id":"b","needs":[],"run":"true","undo":
	    {"run":"exit 1","retry":{"max":1}}},{"id":"c","needs":["b"],"run":"true","undo":
	    {"run":"exit 1","retry":{"max":1}}},{"id":"d","needs":["a","c"],"run":"exit 1"}' \
	    '"jobs":1,"undo_failure":"continue"'
	run -3 sagarun run s.json -i one
	did a -a
	step_is one c "stuck undoing"
	step_is one b "done"
}

@test "the saga's timeout stops the running step and rolls the saga back" {
	scenario() {
		rm -f did
		define "$(step a)"',{"id":"b","run":": >began; sleep 100","undo":"echo -b >>did"}' \
		    "\"timeout\":\"$limit\""
		run -1 sagarun run s.json
	}
	with_enough_time 300 scenario test -e began
	did a -b -a
}

# --- several at a time ---

@test "independent steps run in parallel, up to the jobs limit" {
	# The two steps wait for each other, so they finish only if they run in parallel.
	define '{"id":"a","needs":[],"run":"touch a; until [ -e b ]; do sleep 0.01; done"},
	    {"id":"b","needs":[],"run":"touch b; until [ -e a ]; do sleep 0.01; done"},
	    {"id":"c","needs":["a","b"],"run":"echo c >>did"}'
	sagarun run s.json
	did c
	rm did
	define '{"id":"a","needs":[],"run":"mkdir one && sleep 0.05 && rmdir one"},
	    {"id":"b","needs":[],"run":"mkdir one && sleep 0.05 && rmdir one"}'
	sagarun run s.json -j 1
}

# --- the journal ---

@test "the journal records a step's start with the fencing token, and then its outcome" {
	define '{"id":"a",
	    "run":"evlog -s $SAGARUN_STORE read saga-$SAGA_ID -o data | tail -n 1 >last"}'
	sagarun run s.json -i one
	[ "$(<last)" = '{"token":"1","step":"a","phase":"run","attempt":1}' ]
	[ "$(events one StepEnded)" = \
	    '{"step":"a","phase":"run","attempt":1,"result":"ok","why":"exit","status":0}' ]
	[ "$(events one SagaEnded)" = '{"token":"1","outcome":"committed"}' ]
	evlog -s "$SAGARUN_STORE" verify
}

@test "each attempt is a span of the trace that sagarun was given" {
	local trace=00-0af7651916cd43dd8448eb211c80319c
	define '{"id":"a","run":"echo $TRACEPARENT >>did","undo":"echo $TRACEPARENT >>did"},
	    {"id":"b","run":"exit 1"}'
	TRACEPARENT=$trace-b7ad6b7169203331-01 run -1 sagarun run s.json -i one
	[ "$(grep -cE "^$trace-[0-9a-f]{16}-01\$" did)" = 2 ]
	[ "$(sort -u did | wc -l)" = 2 ]
	evlog -s "$SAGARUN_STORE" read saga-one -t StepStarted | jq -r .traceparent |
	    grep -v null >spans
	[ "$(sed -n 1p spans)" = "$(sed -n 1p did)" ]
	[ "$(sed -n 3p spans)" = "$(sed -n 2p did)" ]
	rm did
	TRACEPARENT=nonsense run -1 sagarun run s.json -i two
	did nonsense nonsense
}

@test "--status-fd writes a JSON line for each record and a final line" {
	define "$(step a)"
	sagarun run s.json -i one --status-fd 3 3>lines
	[ "$(jq -r .event lines | paste -sd ' ')" = \
	    "SagaBegun StepStarted StepEnded SagaEnded ended" ]
	[ "$(sed -n 3p lines)" = "$(printf %s '{"event":"StepEnded","step":"a","phase":"run",' \
	    '"attempt":1,"result":"ok","why":"exit","status":0}')" ]
	[ "$(tail -n 1 lines)" = '{"event":"ended","outcome":"committed","status":0}' ]
	run -64 sagarun run s.json --status-fd 77
}

@test "only -v reports the steps of a successful run, also on a terminal and in CI" {
	needs_terminal
	define "$(step a)"
	[ -z "$(script -qec 'sagarun run s.json; sagarun run site -- true' /dev/null </dev/null)" ]
	[ -z "$(CI=true sagarun run site -- sagarun step a -- true 2>&1)" ]
	sagarun run -v s.json 2>seen
	diff seen - <<-'END'
	sagarun: s begins
	sagarun: step 'a' begins
	sagarun: step 'a' succeeded
	sagarun: committed
	END
}

@test "the environment is not in the journal" {
	define '{"id":"a","run":["sh","-c","[ $${#1} = 7 ]","sh","${env.PASSWORD}"]}'
	PASSWORD=hunter2 sagarun run s.json
	run -1 grep -aq hunter2 <(dump_store)
}

@test "secrets are masked in the journal, even when a command prints them" {
	define '{"id":"a","run":"echo the word is $PASSWORD, $PASSWORD!; exit 1"}' \
	    '"secret":["PASSWORD"]'
	PASSWORD=hunter2 run -1 sagarun run s.json -i one
	run -1 grep -aq hunter2 <(dump_store)
	[ "$(events one StepEnded | jq -r .said)" = "the word is ***, ***!" ]
}

@test "an unset variable gives status 78, and nothing is run or undone" {
	define "$(step a)"',{"id":"b","retry":{"delay":"1h"},
	    "run":["sh","-c","exit 75","${env.TOKEN}"]}'
	run -78 --separate-stderr sagarun run s.json -i one
	[ "$stderr" = "sagarun: 'one' needs the variable 'TOKEN', which is not set" ]
	[ ! -e did ]
	TOKEN=1 run -4 sagarun run s.json -i one
	run -4 sagarun resume one
	did a
}

@test "steps run in the directory where the saga began, wherever it is resumed" {
	define '{"id":"a","retry":{"delay":"1h"},
	    "run":"pwd >>did; [ $SAGA_ATTEMPT = 2 ] || exit 75"}'
	run -4 sagarun run s.json -i one
	mkdir other
	(cd other && sagarun retry one a --why x && sagarun resume one)
	did "$PWD $PWD"
}

@test "the examples of the man page run" {
	remove_store
	run_examples "$tests/../../man/sagarun.1"
	is monday committed
}

@test "the definitions in sagarun-format(5) pass sagarun check without warnings" {
	local file
	awk '/^\.Ed/ { file = "" } file { gsub(/\\-/, "-"); print >file }
	    /^\.Bd -literal/ { file = "page-" ++n ".json" }' "$tests/../../man/sagarun-format.5"
	for file in page-*.json; do
		run -0 sagarun check "$file"
		[ -z "$output" ]
	done
}
