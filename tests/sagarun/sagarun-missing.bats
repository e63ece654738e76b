# A missing output or a lost variable never changes the path or URL that a command acts on.
# shellcheck disable=SC2016 # other shells expand these strings

tests=$(dirname "$(realpath "$BATS_TEST_FILENAME")")
load "$tests/lib/jobs"

setup() {
	jobs_setup
	mkdir -p builds/old builds/7
}
teardown() { jobs_teardown; }

# killed_step UNDO: defines a saga whose only step is killed before it prints its output.
killed_step() {
	define '{"id":"mk","run":"kill -9 $$","retry":{"max":1},"output":"text","undo":'"$1}"
}

# paused_step KEYS: defines a saga that waits for the signal go, and then has a step named del.
paused_step() { define '{"id":"w","wait":{"signal":"go"}},{"id":"del",'"$1}"; }

# begin_format_1 ID: begins s.json in a journal of format 1, as if V had been set, and sends the
# signal go.
begin_format_1() {
	append_record "$1" SagaBegun "$(jq -c --arg dir "$PWD" \
	    '{token: "1", saga, $dir, variables: " V ", params: {}, definition: .}' s.json)"
	sagarun signal "$1" go
}

# bats test_tags=quick
@test "an undo does not run rm -rf builds/OUTPUT if its step was aborted without an output" {
	define '{"id":"mk","run":["./gate","a"],"output":"text",
	    "undo":["rm","-rf","builds/${steps.mk.output}"]}'
	submit x s
	start_worker s.json
	await_line a
	sagarun abort x --why mistake
	run -3 await x
	[ -d builds/old ]
	sagarun status x | grep "step 'mk' has no output"
	sagarun 'done' x mk --why 'nothing was built'
	run -1 await x
}

@test "an undo does not run with a missing output in any kind of path or URL" {
	local undo
	for undo in '["./note","${steps.mk.output}/bin"]' '["./note","data${steps.mk.output}"]' \
	    '["./note","${steps.mk.output}.bak"]' '["./note","a/${steps.mk.output.id}/b"]' \
	    '["./note","http://localhost/r?id=${steps.mk.output}"]' \
	    '["sh","-c","./note builds/\"${steps.mk.output}\"; :"]' \
	    '{"http":{"socket":"none","url":"http://localhost/r/${steps.mk.output}"}}' \
	    '"./note \"builds/$(cat \"$SAGA_OUT\")\""' '"./note builds/`cat $SAGA_OUT`"' \
	    '"d=$(jq -r .id <$SAGA_OUT); ./note \"builds/${d}\""' \
	    '["sh","-c","./note \"b/$2\"","sh","x","${steps.mk.output}"]' \
	    '"cd \"$(cat $SAGA_OUT)\" && ./note here"' '["./note","like ${steps.mk.output}%"]' \
	    '"./note b/$(jq -r .steps.mk.output $SAGA_CONTEXT)"' \
	    '"read -r d <$SAGA_OUT; ./note $d/bin"'; do
		killed_step "$undo"
		fails_with 3 "step 'mk' has no output" sagarun run s.json
	done
	[ ! -e did ]
}

@test "an undo runs without the output of its step if no path depends on that output" {
	local undo
	for undo in '["./note","a","${steps.mk.output}"]' \
	    '["./note","--id=${steps.mk.output.id}"]' \
	    '["./note","b/${steps.mk.output:-none}"]' '["./note","c/${steps.mk.output.id:-}"]' \
	    '"./note d $(cat $SAGA_OUT)"' \
	    '"[ -s \"$SAGA_OUT\" ] || exit 0; ./note /$(cat $SAGA_OUT)"' \
	    '"d=$(cat $SAGA_OUT); [ -z \"$d\" ] || ./note /$d"'; do
		killed_step "$undo"
		run -1 sagarun run s.json
	done
	did 'a ' --id= b/none c/ d
}

@test "an empty output does not make an undo act on the parent directory" {
	define '{"id":"mk","run":"true","output":"text","undo":["./note","b/${steps.mk.output}"]},
	    {"id":"no","run":"false"}'
	run -3 sagarun run s.json
	run -3 sagarun run x -i x -- sh -ec 'sagarun step mk --undo "$0" -- true; false' \
	    './note "b/$(cat "$SAGA_OUT")"' </dev/null
	is x stuck
	[ ! -e did ]
}

@test "an undo does not run if its path ends with a JSON output member that is null" {
	define '{"id":"mk","run":["jq","-n","{id: null}"],"output":"json",
	    "undo":["./note","b/${steps.mk.output.id}"]},{"id":"no","run":"false"}'
	run -3 sagarun run s.json
	[ ! -e did ]
}

@test "a step does not run if its path ends with the missing output of an earlier step" {
	local first
	for first in '"when":"false","run":"echo 7"' '"run":"kill -9 $$","check":"true"'; do
		define '{"id":"mk","output":"text",'"$first"'},
		    {"id":"suffix","run":["./note","out/build${steps.mk.output}"]},
		    {"id":"del","run":["rm","-rf","builds/${steps.mk.output}"]}'
		fails_with 3 "step 'mk' has no output" sagarun run s.json
	done
	did out/build out/build
	[ -d builds/old ]
}

# bats test_tags=quick
@test "a saga of format 1 that is resumed without its variable is stuck until that is back" {
	paused_step '"run":"rm -rf builds/$V && ./note $SAGA_ATTEMPT","retry":{"max":1}'
	begin_format_1 x
	fails_with 3 "the variable 'V' was set when the saga began" sagarun resume --due
	is x stuck
	run -0 sagarun resume --due
	[ -z "$output" ]
	V='' run -3 sagarun resume x
	V=7 sagarun resume x
	[ "$(ls builds)" = old ]
	did 1
}

@test "a variable missing on resume makes a saga stuck, also in shells, undos and nested sagas" {
	local keys n=0
	for keys in '"run":["sh","-c","./note $${V}"]' '"run":"./note $V","shell":["bash","-c"]' \
	    '"run":"false","undo_on":"started","undo":"./note $V"' '"run":"V=$V/x; ./note $V"' \
	    '"run":"[ \"$V\" = 1 ] || ./note $V"'; do
		paused_step "$keys"
		begin_format_1 "s$((n += 1))"
		fails_with 3 "the variable 'V'" sagarun resume "s$n"
	done
	define_inner '{"id":"del","run":"./note $V"}'
	paused_step '"saga":"inner.json"'
	begin_format_1 outer
	run timeout 120 sagarun resume --due
	sagarun log outer | grep "the variable 'V'"
	[ ! -e did ]
	sagarun retry outer del --why 'poll now'
	V=7 sagarun resume outer
	did 7
}

@test "a resumed step runs without a missing variable that its shell code tests or sets" {
	local code n=0
	echo V=file >vars
	for code in './note ${V:-a}' '[ -n \"$V\" ] || ./note b$V' ': ${V:=c}; ./note $V' \
	    'V=$(echo d); ./note $V' '[ \"$V\" = 1 ] || ./note e' './note f$NEVER_SET' \
	    '. ./vars; ./note $V'; do
		paused_step "\"run\":\"$code\""
		begin_format_1 "s$((n += 1))"
		sagarun resume "s$n"
	done
	did a b c d e f file
}

@test "a saga that is stuck because a variable is missing can be rolled back" {
	define "$(step a)"',{"id":"w","wait":{"signal":"go"}},{"id":"del","run":"./note $V"}'
	begin_format_1 x
	run -3 sagarun resume x
	sagarun undo x --why test
	did a -a
}

@test "a command without a saved environment waits for a worker that has its listed variables" {
	append_record x SagaSubmitted "$(jq -nc --arg dir "$PWD" '{saga: "command", $dir,
	    command: ["sh", "-c", "rm -rf builds/$V"], variables: " V "}')"
	exits_with 3 drain --trust-store
	is x stuck
	V=7 drain --trust-store
	[ "$(ls builds)" = old ]
}

@test "sagarun check and test report an undo whose path needs the output of its own step" {
	killed_step '["rm","-rf","builds/${steps.mk.output}"]'
	fails_with 0 'undo by the idempotency key' sagarun check s.json
	sagarun test s.json --json | jq -se 'map(select(.fault == "unknown"))[0].outcome == "stuck"'
}

@test "the output of a command is kept if it closes its output long before it exits" {
	define '{"id":"mk","output":"text","run":"echo 7; exec >&-; timeout 1.2 ./gate a || :"},
	    {"id":"del","run":["rm","-rf","builds/${steps.mk.output}"]}'
	sagarun run s.json
	[ "$(ls builds)" = old ]
}

@test "a job's output is saved unchanged even if it is not valid UTF-8" {
	submit x m
	drain --output m -- printf 'caf\351\n\n'
	cmp <(await x) <(printf 'caf\351\n')
	await x --json | jq -e '.output == "caf\ufffd"'
}

@test "resume --due continues a saga whose next step has a condition" {
	paused_step '"when":"true","run":"./note a"'
	run -4 sagarun run s.json -i x
	sagarun 'done' x w --why test
	sagarun resume --due
	did a
}

@test "a saga resumes without a variable that only a shell comment mentions" {
	local code n=0
	for code in '"echo ok # was builds/$V"' '["sh","-c","echo ok # was builds/$V"]' \
	    '"# It\u0027s unused.\n# rm -r builds/$V\necho ok"'; do
		paused_step '"run":'"$code"
		begin_format_1 $((++n))
		sagarun resume $n
	done
}

@test "a variable missing on resume is detected after a comment and after a quoted #" {
	local code n=0
	for code in '"# It\u0027s used.\necho $# a#b builds/$V"' '"echo \" # \" builds/$V"'; do
		paused_step '"run":'"$code"
		begin_format_1 $((++n))
		fails_with 3 "the variable 'V' was set when the saga began" sagarun resume $n
	done
}

@test "a missing output in a comment does not stop an undo" {
	local undo
	for undo in '"./note x # builds/$(cat $SAGA_OUT)"' \
	    '"n=$(cat $SAGA_OUT); ./note x # builds/$n"' \
	    '["sh","-c","./note x # builds/$1","sh","${steps.mk.output}"]'; do
		killed_step "$undo"
		run -1 sagarun run s.json
	done
	did x x x
}
