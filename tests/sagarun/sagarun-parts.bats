# Tests sagas within sagas, locks and hooks, as documented in sagarun-format(5).

tests=$(dirname "$(realpath "$BATS_TEST_FILENAME")")
load "$tests/lib/sagarun"

setup() {
	sagarun_setup
	export DLOCK_STORE=$PWD/locks
}
teardown() { sagarun_teardown; }

# inner STEPS [KEYS]: writes inner.json, a saga that other sagas use as a step.
inner() {
	define "$1" "${2-}"
	mv s.json inner.json
}

# --- sagas within sagas ---

@test "a step may be a saga, with parameters, and is undone as a whole" {
	inner "$(step a),$(step b | sed 's/echo b/&$SAGA_PARAM_x/')" '"params":{"x":{}}'
	define '{"id":"o","run":"echo 7","output":"text"},
	    {"id":"in","saga":"inner.json","params":{"x":"-${steps.o.output}"}},'"$(step c)"
	sagarun run s.json -i one
	did a b-7 c
	is one.in committed
	sagarun undo one --why x
	did a b-7 c -c -b -a
	is one.in undone
}

@test "an inner saga that fails rolls itself back and fails the outer step" {
	inner "$(step b)"',{"id":"x","run":"exit 1"}'
	define "$(step a)"',{"id":"in","saga":"inner.json"}'
	run -1 sagarun run s.json -i one
	did a b -b -a
	define "$(step a)"',{"id":"in","saga":"none.json"}'
	run -1 sagarun run s.json -i two
	did a b -b -a a -a
}

@test "an outer saga waits while its inner saga is waiting" {
	inner '{"id":"ok","wait":{"signal":"go"}},'"$(step b)"
	define "$(step a),$(step c '"needs":["in"]'),
	    "'{"id":"in","needs":["a"],"saga":"inner.json","retry":{"delay":0,"cap":"1h"}}'
	run -4 sagarun run s.json -i one -w 0
	sagarun signal one.in go
	sagarun resume --due
	sagarun retry one in --why "it is done"
	sagarun resume one
	did a b c
}

# --- locks ---

@test "a step with a lock runs exclusively across all sagas" {
	define '{"id":"a","lock":"${params.l}",
	    "run":"mkdir one && echo $DLOCK_TOKEN >>did && rmdir one"}' '"params":{"l":{}}'
	sagarun run s.json -p l=shop 3>&- &
	sagarun run s.json -p l=shop
	wait $!
	[ "$(sort did | paste -sd ' ')" = "1 2" ]
	dlock shop sagarun run s.json -p l=other
	did "$(paste -sd ' ' did | cut -d' ' -f1,2) 1"
}

@test "a step is retried without running if its lock store is unreachable" {
	define '{"id":"a","lock":"shop","run":"echo a >>did","retry":{"delay":0,"max":2}}'
	DLOCK_STORE=http://127.0.0.1:1 run -1 --separate-stderr sagarun run s.json -i one
	[ "$(events one StepEnded | jq -r .result | paste -sd ' ')" = "again again" ]
	[ ! -e did ]
}

@test "a limit caps the number of concurrent steps across all sagas" {
	local i pids=() meet='until grep -qx 2 did || [ -e stop ]; do sleep 0.01; done'
	define "$(printf '{"id":"a","limit":"${params.l}:2","run":"%s; %s; %s"}' \
	    'mkdir in/$SAGA_ID; ls in | wc -l >>did' "$meet" 'rmdir in/$SAGA_ID')" \
	    '"params":{"l":{}}'
	mkdir in
	for i in 1 2 3 4; do
		sagarun run s.json -i "$i" -p l=mail 3>&- &
		pids+=("$!")
	done
	wait "${pids[@]}"
	[ "$(sagarun list --state committed | wc -l)" = 4 ]
	[ "$(sort -u did | tail -n 1)" = 2 ]
}

# --- hooks ---

@test "the hook for the outcome of a saga runs once" {
	local on='"on":{"committed":["sh","-c","echo yes $1 >>did","sh","${id}"],
	    "undone":"echo $SAGA_OUTCOME for $SAGA_FAILED_STEP >>did",
	    "stuck":["sh","-c","echo $SAGA_OUTCOME $1 >>did","sh","${failed_step}"]}'
	define "$(step a)" "$on"
	sagarun run s.json -i one
	sagarun resume one
	did a yes one
	rm did
	define "$(step a),"'{"id":"b","run":"exit 1"}' "$on"
	run -1 sagarun run s.json -i two
	run -1 sagarun resume two
	did a -a undone for b
	rm did
	define "$(step a '"pivot":true'),"'{"id":"b","run":"exit 1"}' "$on"
	run -3 sagarun run s.json -i three
	run -3 sagarun resume three
	did a stuck b
}

@test "a failed hook is reported and does not change the outcome" {
	define "$(step a)" '"on":{"committed":"exit 7"}'
	run -0 --separate-stderr sagarun run s.json -i one
	[ "$stderr" = "sagarun: hook: exited with status 7" ]
	is one committed
	define "$(step a)" '"on":{"committed":["true","${key}"]}'
	run -0 --separate-stderr sagarun run s.json
	[[ $stderr == "sagarun: hook: "* ]]
}
