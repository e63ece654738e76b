# Tests the messages of sagarun that tell the user what to do next.

tests=$(dirname "$(realpath "$BATS_TEST_FILENAME")")
load "$tests/lib/sagarun"

setup() { sagarun_setup; }
teardown() { sagarun_teardown; }

@test "wait.until can take its time from a parameter" {
	define '{"id":"w","wait":{"until":"${params.at}"}},'"$(step a)" '"params":{"at":{}}'
	sagarun check s.json
	run -64 --separate-stderr sagarun run s.json -i one -p at=soon
	[[ $stderr == "sagarun: step 'w': 'soon' is not a time such as "* ]]
	run -66 sagarun status one
	run -4 sagarun run s.json -i one -w 0 -p "at=$(date -d '+1 hour' -Is)"
	run -0 sagarun resume --due
	is one waiting
	run -0 sagarun run s.json -i two -w 0 -p at=2026-01-02T03:04:05.5+01:00
	did a
	define '{"id":"w","wait":{"until":"${params.no}"}}'
	run -65 sagarun check s.json
	define '{"id":"w","wait":{"until":"${id}"}}'
	run -65 sagarun check s.json
}

@test "resume --due reports a missing variable once, and continues when it is set" {
	define '{"id":"w","wait":{"signal":"go"}},
	    {"id":"a","run":["sh","-c","echo $0 >>did","${env.DSN}"]},
	    {"id":"v","wait":{"signal":"on"}},{"id":"b","run":"echo b >>did"}'
	# A journal of format 1 has no saved variables.
	evlog -s "$SAGARUN_STORE" append -q saga-one -t SagaBegun <<-END
	{"token":"1","saga":"s","dir":"$PWD","params":{},"definition":$(jq -c . s.json)}
	END
	DSN=x run -4 sagarun resume one -w 0
	sagarun signal one go
	run -78 --separate-stderr sagarun resume --due
	[[ ${#stderr_lines[@]} -eq 1 ]]
	[[ $stderr == *"skipping saga 'one': its key or a variable"*"run 'sagarun resume one'"* ]]
	run -0 --separate-stderr sagarun resume --due
	[ -z "$stderr" ]
	run -78 --separate-stderr sagarun resume one
	[ "$stderr" = "sagarun: 'one' needs the variable 'DSN', which is not set" ]
	DSN=x sagarun resume --due
	did x
	# The variable is reported again if it is missing for a later step.
	sagarun signal one on
	run -78 --separate-stderr sagarun resume --due
	[[ $stderr == *"skipping saga 'one': its key or a variable"*"run 'sagarun resume one'"* ]]
	DSN=x sagarun resume --due
	did x b
}

@test "signal and abort on a committed saga fail and report its state" {
	define "$(step a)"
	sagarun run s.json -i one
	run -1 --separate-stderr sagarun signal one go
	[ "$stderr" = "sagarun: 'one' is committed: the saga no longer accepts signals" ]
	run -1 --separate-stderr sagarun abort one --why x
	[ "$stderr" = "sagarun: 'one' is committed; 'sagarun undo one --why TEXT' undoes it" ]
}

@test "check refuses YAML and comments, and names the format" {
	printf 'saga: s\nsteps:\n- id: a\n' >s.yaml
	run -65 sagarun check s.yaml
	[[ $output == *'; a definition must be JSON, without comments' ]]
	printf '// mine\n{}\n' >s.json
	run -65 sagarun check s.json
	[[ $output == *'; a definition must be JSON, without comments' ]]
}

@test "the error suggests SAGA_CONTEXT if a step's output is too long to be an argument" {
	define '{"id":"a","output":"text","run":"printf %0131072d 0"},
	    {"id":"b","run":["true","${steps.a.output}"]}'
	run -1 --separate-stderr sagarun run s.json -i one
	[[ $stderr == *"an argument of 131072 bytes exceeds "*"from the file \$SAGA_CONTEXT"* ]]
	define '{"id":"a","output":"text","run":"printf %0131071d 0"},
	    {"id":"b","run":["true","${steps.a.output}"]}'
	sagarun run s.json -i two
}

@test "on a terminal, list and status have headings, and a long id is printed whole" {
	needs_terminal
	local long
	long=$(printf 'x%.0s' {1..128})
	define '{"id":"ok","wait":{"signal":"go"}},'"$(step a)"
	run -4 sagarun run s.json -i one -w 0
	run -4 sagarun run s.json -i "$long" -w 0
	run -0 script -qec 'sagarun list; sagarun status one' /dev/null
	output=$(sed -E 's/[0-9-]{10}T[0-9:.Z]+/TIME/; s/ [0-9]+[sm] ago +/ AGE  /; s/\r//' \
	    <<<"$output")
	[[ $output == "STATE           WHEN "*" ID "*" NAME
waiting for go  AGE  one "*" s
waiting for go  AGE  $long"*" s
s one: waiting
STEP                 STATE             ATTEMPTS  SINCE
ok                   waits                    1  TIME  sagarun signal one go
a                    -                        0" ]]
}
