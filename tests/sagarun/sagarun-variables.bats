# An undo or a check that runs without a variable of its step is reported.
# shellcheck disable=SC2016,SC2089,SC2090 # other shells expand these strings
# shellcheck disable=SC2030,SC2031 # each test sets its variables

tests=$(dirname "$(realpath "$BATS_TEST_FILENAME")")
load "$tests/lib/sagarun"

setup() { sagarun_setup; }
teardown() { sagarun_teardown; }

# job TEXT: runs TEXT as the script of the saga "one".
job() { sh -ec 'eval "$(sagarun begin -i one)"; '"$1" </dev/null; }

@test "an undo runs with a warning if it lacks a variable of its step but does not need it" {
	local n=0
	for UNDO in "echo '\$DEST' >>did" 'echo c >>did # $DEST $DEST' \
	    'if [ -n "$DEST" ]; then echo set; else echo unset; fi >>did'; do
		export UNDO n=$((n + 1))
		run -1 sh -ec 'eval "$(sagarun begin -i "s$n")"
		    DEST=hush-hush sagarun step a --undo "$UNDO" -- true; false' </dev/null
		[ "$(grep -c "'DEST' was set for the step, but its undo lacks" <<<"$output")" = 1 ]
		is "s$n" undone
	done
	did '$DEST' c unset
	run -1 grep -aq hush-hush <(dump_store)
}

# bats test_tags=quick
@test "an undo that uses a variable of its step does not run until it is set again" {
	local undo
	export UNDO='echo -n "$DEST" >/dev/null; echo "d/$DEST" >>did'
	job 'DEST=tmp sagarun step a --undo "$UNDO" -- true; sagarun commit'
	sagarun undo one --why test 2>err 3>&- &
	undo=$!
	wait_for 60 grep -qs -e 'DEST: ' -e d/ err did
	kill "$undo" || true
	wait "$undo" || true
	[ ! -e did ]
	sagarun retry one a --why "it is set now" || true # fails if it is already due
	DEST=tmp run -1 sagarun resume one
	did d/tmp
}

@test "an undo gives no warning about an unset variable that has a default or was never set" {
	export UNDO='echo "${DEST:-none}$NEVER_SET $KEPT" >>did' CHECK='test -e "$DEST"' KEPT=kept
	run -1 job 'DEST=tmp sagarun step a --undo "$UNDO" --check "$CHECK" -- true; false'
	[[ $output != *'was set for the step'* ]]
	did none kept
	run -0 sagarun log one
	run -1 grep ' $' <<<"$output"
}

@test "an evlog consume handler can detect that its saga was rolled back and park the event" {
	printf '%s\n' '#!/bin/sh -e' 'eval "$(sagarun begin -i "$1")"' \
	    'sagarun step a -- false' >job
	chmod +x job
	echo 1 | evlog -s events append -q order -t Placed
	run evlog -s events consume c order -- sh -c 'id=order-$EVLOG_LAST
	    ./job "$id" && exit
	    sagarun resume "$id" || [ $? != 1 ] || exit 65
	    exit 75'
	[ "$(evlog -s events read '$parked-c' | wc -l)" = 1 ]
}

@test "an undo runs without a variable of the step if its text sets that variable" {
	cat >script <<-'END'
		eval "$(sagarun begin -i loop || echo exit 75)"
		f=x sagarun step a --undo 'for f in a b; do echo $f >>undone; done' -- true
		false
	END
	run -1 sh -e script
	[[ $output != *'was set for the step'* ]]
	[ "$(xargs <undone)" = "a b" ]
}
