# Tests sagarun on-rollback, $SAGA_UNDO_DIR, and the protection of later runs.
# shellcheck disable=SC2016 # The scripts expand the variables.

tests=$(dirname "$(realpath "$BATS_TEST_FILENAME")")
load "$tests/lib/wrapper"
load "$tests/../lib/terminal"

setup() {
	jobs_setup
	export SAGARUN_KEYS=$PWD/private # A terminal uses the name "keys".
}
teardown() { jobs_teardown; }

recover() { sagarun run site --recover -- true; }

# bats test_tags=quick
@test "an undo gets exactly its arguments, and other customers keep their data" {
	mkdir -p data/Acme
	write_plain 'mkdir "data/$1"' 'sagarun on-rollback rm -rf "data/$1"' 'exit "$2"'
	for name in 'Acme Labs' "O'Brien" '*' '${id}' '$$' $'a\nb' Acme ''; do
		run -1 sagarun run site -- ./job "$name" 1
		[ "$(ls data)" = Acme ]
	done
	run -0 sagarun run site -- ./job Bob 0
	[[ -z $output && -d data/Bob ]]
	run -1 sagarun run site -- sh -c 'sagarun on-rollback ./note -- -s "" --help; false'
	did '-- -s  --help'
}

@test "an undo runs in its directory with the script's PATH, also after a crash" {
	mkdir bin 'sub ${id}'
	cp note bin/private-note
	write_plain 'PATH=$PWD/bin:$PATH' 'cd sub*' 'sagarun on-rollback private-note x' "$crash"
	run -137 sagarun run site -- ./job
	(cd bin && recover)
	[ "$(cat sub*/did)" = x ]
}

@test "an undo runs although a trap has removed its directory, and leaves no directory" {
	for call in 'on-rollback touch "$0/undone"' 'step a --undo "touch $0/undone" -- true'; do
		fails_with 1 'was rolled back' sagarun run site -- \
		    sh -ec 'trap "rm -r $0/tmp" EXIT; mkdir -p tmp/src; cd tmp/src
		        sagarun '"$call; false" "$PWD"
		rm undone
		[ ! -e tmp ]
	done
}

@test "on-rollback refuses what could not run later, and the run cannot commit" {
	fails_with 64 "sagarun run NAME -- SCRIPT" sagarun on-rollback true
	for word in cleanup 'rm -rf data/x' ./missing A=1; do
		fails_with 1 'is not a program' \
		    sagarun run site -- sh -c 'sagarun on-rollback "$0"; true' "$word"
	done
	fails_with 1 'not UTF-8' sagarun run site -- sagarun on-rollback rm $'\xff'
	fails_with 1 'missing COMMAND' sagarun run site -- sagarun on-rollback
}

@test "an undo cannot read empty input in place of a pipe that could not be refused" {
	write_plain 'register() { sagarun on-rollback "$@"; }' 'eval "$1"' false
	reader='sh -c "cat || echo failed >>did"'
	run -1 sagarun run site -- dash job "sagarun on-rollback $reader <<END"$'\ntext\nEND'
	run -1 sagarun run site -- bash job "echo text | register $reader"
	fails_with 1 'with input' sagarun run site -- bash job "register $reader <job"
	run -1 sagarun run site -- dash job "register $reader" <<<'the input of the run'
	did failed failed
}

@test "the guide's pipeline restores files, and fails if its first command fails" {
	line=$(grep -o 'sagarun on-rollback bash [^`]*' "$tests/../../docs/sagarun/README.md")
	echo good >conf
	write_plain 'old="$SAGA_UNDO_DIR/a b"; tar -cz conf >"$old"' "$line" 'echo bad >conf' false
	run -1 sagarun run site -- ./job
	[ "$(<conf)" = good ]
	tar -cz conf | head -c -4 >truncated
	old=truncated run ! bash -c "${line#sagarun on-rollback }"
}

@test "a registration at the end of a redirected block is kept" {
	for shell in bash dash; do
		for end in '| tee log' '>log'; do
			write_plain "(mkdir 'a b'; sagarun on-rollback rm -r 'a b') $end" \
			    'exit "$1"'
			run -1 sagarun run site -- "$shell" job 1
			[ ! -e 'a b' ]
			sagarun run site -- "$shell" job 0
			rmdir 'a b'
		done
	done
}

@test "an undo has the script's umask and exported functions, also after a crash" {
	write_plain 'umask 077; restore() { echo secret >restored; }; export -f restore' \
	    'sagarun on-rollback bash -c restore' 'eval "$1"'
	umask 022
	run -1 sagarun run site -- bash job false
	[ "$(stat -c %a restored)" = 600 ]
	rm restored
	run -137 sagarun run site -- bash job "$crash"
	recover
	[ "$(stat -c %a restored)" = 600 ]
}

@test "steps and registrations share one order, and a failed step loses no later undo" {
	write_script 'sagarun on-rollback ./note -b' 'sagarun step c -- false || true' \
	    'sagarun on-rollback ./note -d' './note continued'
	run -1 sagarun run site -- ./job
	did a -d -b -a
}

@test "concurrent and equal registrations are all kept, each with its variables" {
	printf '%s\n' '#!/bin/sh' './note "$N"' >undo
	write_plain 'for i in $(seq 30); do N=$((i % 2)) sagarun on-rollback sh undo & done' \
	    wait "$crash"
	run -137 sagarun run site -- ./job
	recover
	[ "$(sort did | uniq -c | xargs)" = '15 0 15 1' ]
}

# The work ignores signals, and the undo records whether it is still running.
write_stubborn_work() {
	echo 'trap "" INT TERM; echo $$ >pid; exec ./gate b' >work
	echo 'if [ -e "/proc/$(cat pid)/exe" ]; then ./note beside; else ./note alone; fi' >undo
	write_plain 'sagarun on-rollback sh undo' 'timeout 100 sh work &' "$@"
}

@test "plain commands have ended before the undo after a failure, but detached daemons have not" {
	write_stubborn_work 'setsid flock daemon ./gate d >/dev/null 2>&1 3>&- &' \
	    'until [ "$(grep -scx "[bd]" did)" = 2 ]; do sleep 0.01; done' false
	run -1 sagarun run site -- ./job
	[ "$(tail -n 1 did)" = alone ]
	run -1 flock -n daemon true
}

@test "plain commands have ended before the undo after TERM or KILL" {
	write_stubborn_work wait
	start_run site -- ./job
	signal_run TERM 1
	did b alone
	rm did
	crash_run site -- ./job
	recover
	did b alone
}

@test "plain commands have ended before the undo after Ctrl-C" {
	write_stubborn_work wait
	terminal_start 'sagarun run site -- ./job'
	await_line b
	press_ctrl_c
	script_ends_with 130
	did b alone
	terminal_close
}

@test "a background process survives a commit, and the failure of a script with only steps" {
	write_plain '"$@"' './gate "$SAGA_ID" >/dev/null 2>&1 3>&- &' '[ "$SAGA_ID" = one ]'
	sagarun run site -i one -- ./job sagarun on-rollback true
	run -1 sagarun run site -i two -- ./job sagarun step a --undo true -- true
	touch go
	await_line one.
	await_line two.
}

@test "SAGA_UNDO_DIR restores a file after a failure, a crash or a commit, until gc" {
	echo good >conf
	write_plain 'cp conf "$SAGA_UNDO_DIR"' \
	    "sagarun on-rollback sh -c 'cp \"\$SAGA_UNDO_DIR/conf\" .'" 'echo bad >conf' 'eval "$1"'
	run -1 sagarun run site -- ./job false
	[ "$(<conf)" = good ]
	run -137 sagarun run site -- ./job "$crash"
	recover
	[ "$(<conf)" = good ]
	sagarun run site -i one -- ./job true
	[ "$(stat -c %a "$(local_dir)/one.undo-files")" = 700 ]
	sagarun gc
	sagarun undo one --why test
	[ "$(<conf)" = good ]
	sagarun gc --older 0
	[ -z "$(find "$(local_dir)" -name '*.undo-*')" ]
}

write_deployment() {
	ln -s v1 current
	write_plain 'sagarun on-rollback ln -sfn "$(readlink current)" current' \
	    'ln -sfn "$SAGA_ID" current' "[ ! -e crashes ] || { rm crashes; $crash; }"
}

crash_deployment() {
	touch crashes
	run -137 sagarun run site "$@" -- ./job
}

@test "an older run is not undone over a later run without --force" {
	write_deployment
	for id in v2 v3 v4; do sagarun run site -i $id -- ./job; done
	fails_with 5 "the later run 'v4'" sagarun undo v3 --why bad
	[ "$(readlink current)" = v4 ]
	recover
	sagarun undo v4 --why bad
	sagarun undo v2 --why bad --force
	[ "$(readlink current)" = v1 ]
}

@test "a crashed run with registrations blocks later runs, also with an id" {
	write_deployment
	crash_deployment -i v2
	fails_with 3 "'v2' is unfinished" sagarun run site -i v3 -- ./job
	sagarun run site -i v3 --recover -- ./job
	sagarun undo v3 --why bad
	[ "$(readlink current)" = v1 ]
}

@test "the command line of an interrupted run with registrations rolls it back and starts again" {
	write_plain 'mkdir data' 'sagarun on-rollback rm -r data' 'cp conf "$SAGA_UNDO_DIR"' \
	    'sagarun on-rollback cp "$SAGA_UNDO_DIR/conf" .' 'echo new >>conf' './gate b'
	echo old >conf
	start_run site -i one -- ./job
	signal_run TERM 1
	[[ ! -e data && $(<conf) == old ]]
	rm did
	crash_run site -i one -- ./job
	touch go
	sagarun run site -i one -- ./job
	[[ -d data && $(xargs <conf) == 'old new' ]]
	sagarun undo one --why test
	[[ ! -e data && $(<conf) == old ]]
}

@test "an id that has ended in one directory is refused in another" {
	mkdir staging production
	env -C staging sagarun run site -i abc -- touch deployed
	fails_with 5 "started in '$PWD/staging'" \
	    env -C production sagarun run site -i abc -- touch deployed
}

@test "on one host, --recover moves an undo to another directory only with --force" {
	mkdir out
	for call in 'on-rollback rm -rf out' 'step a --undo "rm -rf out" -- true'; do
		mkdir first
		write_plain "mkdir out; sagarun $call" "$crash"
		run -137 env -C first sagarun run site -- ../job
		mv first moved
		fails_with 78 '--recover --force' recover
		is_on_postgres || CI=true fails_with 78 'is missing' recover
		[ -d out ]
		env -C moved sagarun run site --recover --force -- true
		rmdir moved
	done
}

@test "steps and JSON sagas are not undone over a later run either, unless they are parallel" {
	for id in a b; do sagarun run orders --parallel -i $id -- sagarun on-rollback true; done
	sagarun undo a --why test
	write_script
	define "$(step s)"
	for id in c d; do sagarun run volume -i $id -- ./job; done
	for id in e f; do sagarun run s.json -i $id; done
	fails_with 5 "the later run 'd'" sagarun undo c --why test
	fails_with 5 "the later run 'f'" sagarun undo e --why test
	did a a s s
	sagarun undo e --why test --force
	did a a s s -s
}

@test "a waiting JSON saga is not aborted over a later run, unless it is parallel" {
	define "$(step s)"',{"id":"w","wait":{"signal":"go"}}'
	run -4 sagarun run s.json -i old
	run -4 sagarun run s.json -i independent --parallel
	run -4 sagarun run s.json -i new
	sagarun signal new go
	sagarun resume new
	fails_with 5 "the later run" sagarun abort old --why superseded
	sagarun abort independent --why cancelled
	run -1 sagarun resume --due
	did s s s -s
	sagarun gc --older 0
	fails_with 5 "the later run 'new'" sagarun undo old --why superseded
	sagarun dismiss old --why superseded
	fails_with 1 dismissed sagarun run s.json -i old --again
	did s s s -s
}

@test "a saga that waits for a signal does not roll back over a later run, unless independent" {
	define "$(step s)"',{"id":"w","wait":{"signal":"go"}},{"id":"p","run":"test -e fixed"}'
	run -4 sagarun run s.json -i old
	run -4 sagarun run s.json -i independent --parallel
	echo 1 | evlog append -q -s events orders -t Placed
	run evlog consume -s events c orders -n 1 -- sagarun run s.json -i event
	run -4 sagarun run s.json -i new
	touch fixed
	sagarun signal new go
	sagarun resume new
	rm fixed
	for id in old independent event; do sagarun signal $id go; done
	fails_with 3 "saga 'old': its rollback could replace" sagarun resume --due
	did s s s s -s -s
	[ -z "$(sagarun resume --due 2>&1)" ]
	fails_with 3 'undo --force' sagarun resume old
	fails_with 3 'undo --force' sagarun run s.json -i old
	did s s s s -s -s
	sagarun undo --force --why test old
	did s s s s -s -s -s
}

@test "a release that times out does not roll back over the release that superseded it" {
	! is_on_postgres || skip 'by design: the server has its own clock'
	needs faketime
	define "$(step s)"',{"id":"w","wait":{"signal":"go"},"timeout":"1h"}'
	for id in old new; do run -4 sagarun run s.json -i $id; done
	fails_with 5 "'new' is unfinished" sagarun undo old --why superseded
	sagarun signal new go
	sagarun resume new
	fails_with 3 "saga 'old'" faketime -f +2h sagarun resume --due
	sagarun dismiss old --why superseded
	faketime -f +2h sagarun resume --due
	did s s
}

@test "an interrupted run of steps is not continued over a later run without --force" {
	write_script "[ ! -e crashes ] || { rm crashes; $crash; }" 'sagarun step b -- ./note b'
	crash_deployment -i v2
	sagarun run site -i v3 -- ./job
	fails_with 5 --force sagarun run site -i v2 -- ./job
	sagarun run site -i v2 --force -- ./job
	did a a b b
}

@test "no report shows the arguments, and metrics have no generated names" {
	run -1 sagarun run site -i one --metrics-file metrics -- \
	    sh -c 'sagarun on-rollback true "a secret"; false'
	[[ $output$(sagarun status one)$(sagarun log one) != *secret* ]]
	sagarun log one | grep "registration of 'true-"
	grep 'step="on-rollback"' metrics
}

@test "in CI, --recover refuses the default store, which other runners cannot see" {
	export CI=true
	fails_with 78 'would miss the runs of other runners' \
	    env -u SAGARUN_STORE STATE_DIRECTORY="$PWD" sagarun run site --recover -- ./note x
	sagarun run site --recover -- ./note y
	did y
}
