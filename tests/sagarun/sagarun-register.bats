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
forget_local_files() { rm -r "$(local_dir)"/*.undo-*; }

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

@test "an undo whose directory was removed is stuck without retries, until it exists again" {
	write_plain 'mkdir tmp; cd tmp; sagarun on-rollback touch undone; rmdir ../tmp; false'
	fails_with 3 'create its directory' sagarun run site -- ./job
	[ "$(grep -c 'change directory' <<<"$stderr")" = 1 ]
	mkdir tmp
	follow_advice undo
	[ -e tmp/undone ]
}

@test "on-rollback refuses what could not run later, and the run cannot commit" {
	fails_with 64 "sagarun run NAME -- SCRIPT" sagarun on-rollback true
	fails_with 64 "sagarun run" sh -c 'eval "$(sagarun begin -i a)"; sagarun on-rollback true'
	for word in cleanup 'rm -rf data/x' ./missing A=1; do
		fails_with 1 'is not a program' \
		    sagarun run site -- sh -c 'sagarun on-rollback "$0"; true' "$word"
	done
	fails_with 1 'not UTF-8' sagarun run site -- sagarun on-rollback rm $'\xff'
	fails_with 1 'with input' sagarun run site -- sh -c 'sagarun on-rollback cat <note'
	fails_with 1 'missing COMMAND' sagarun run site -- sagarun on-rollback
}

@test "an undo cannot read empty input in place of its registration's pipe" {
	write_plain 'register() { sagarun on-rollback "$@"; }' 'eval "$1"' false
	reader='sh -c "cat || echo failed >>did"'
	run -1 sagarun run site -- dash job "sagarun on-rollback $reader <<END"$'\ntext\nEND'
	run -1 sagarun run site -- bash job "echo text | register $reader"
	did failed failed
	run -1 sagarun run site -- dash job "register $reader" <<<'the input of the run'
	run -1 sagarun run site -- dash job 'seq 2 | while read -r n; do register ./note "$n"; done'
	did failed failed 2 1
}

@test "after a registration, a step cannot read empty input in place of a withheld pipe" {
	register_first='[ $# = 0 ] || sagarun on-rollback true'
	write_plain "$register_first" 'echo text | timeout 60 sagarun step a -- cat'
	fails_with 1 'add --stdin' sagarun run site -- ./job true
	fails_with 0 'add --stdin' sagarun run site -- ./job
	write_plain "$register_first" \
	    'seq 2 | while read -r n; do sagarun step "$n" -- ./note "$n"; done'
	sagarun run site -- ./job true
	did 1 2
}

@test "on-rollback warns in CI of a pipe or file for the undo's output, but not of a log" {
	write_plain 'register() { sagarun on-rollback ./note "$1"; }' 'eval "$1"'
	for shell in bash dash; do
		for line in 'sagarun on-rollback ls | cat' 'sagarun on-rollback ls >conf; true'; do
			CI=true fails_with 0 'takes effect now' \
			    sagarun run site -- "$shell" job "$line"
			run -0 sagarun run site -- "$shell" job "$line"
			[ -z "$output" ]
		done
		for line in 'sagarun on-rollback true >/dev/null' 'register a | cat' \
		    'sagarun on-rollback true >log 2>&1' '{ echo start; register c; } >log'; do
			CI=true run -0 sagarun run site -q -- "$shell" job "$line"
			[ -z "$output" ]
		done
	done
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

@test "an undo uses the servers and the event store that the script had inherited" {
	echo './note "$RAFTD_STORE" "$CHORDD_STORE" "$EVLOG_STORE"' >undo
	write_plain 'sagarun on-rollback sh undo' "$crash"
	RAFTD_STORE=unix:/a CHORDD_STORE=unix:/b EVLOG_STORE=/c run -137 sagarun run site -- ./job
	RAFTD_STORE=unix:/production recover
	did unix:/a unix:/b /c
}

@test "on-rollback warns of a value that its shell code would lack" {
	register() { sagarun run site -- sagarun on-rollback sh -c "$@"; }
	fails_with 0 '$v will be empty' register 'rm -r "rel/$v"'
	fails_with 0 '$1 will be empty' register 'rm -r "rel/$1"' v2
	v=1 run -0 register 'for f in a; do rm "$v/$1/$f${x-}"; done' sh v2
	[ -z "$output" ]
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

@test "a continued run adds only the undos that differ" {
	write_plain 'for i in $(seq 20); do sagarun on-rollback true; done' \
	    'sagarun on-rollback ./note same' 'sagarun on-rollback ./note "argument$ROUND"' \
	    "V=\$ROUND sagarun on-rollback sh -c './note variable\$V'" '[ "$ROUND" = 1 ]' "$crash"
	ROUND=1 run -137 sagarun run site -i one -- ./job
	ROUND=2 run -1 sagarun run site -i one -- ./job
	did variable2 argument2 variable1 argument1 same
	[ "$(events one StepAdded | wc -l)" = 25 ]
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

@test "the script's variables are private, serve a recovery, and are removed when the saga ends" {
	echo 'TARGET=staging PASSWORD=hunter2' >.env
	echo './note "$TARGET" "$TOKEN" "${GONE-unset}" "${DOCKER_HOST-unset}"' >undo
	write_plain 'set -a; . ./.env; unset GONE' 'sagarun on-rollback sh undo' "$crash"
	GONE=1 TOKEN=old run -137 sagarun run site -- ./job
	[ "$(stat -c %a "$(local_dir)"/*.undo-variables{,/*} | xargs)" = '700 600' ]
	[[ $(evlog read) != *hunter2* ]]
	GONE=1 TOKEN=new TARGET=production DOCKER_HOST=other recover
	did staging new unset unset
	sagarun run site -- env PASSWORD=hunter2 sagarun on-rollback true
	run -137 sagarun run site -i one -- ./job
	sagarun dismiss one --why repaired
	run -1 grep -r hunter2 "$(local_dir)"
	[ -z "$(find "$(local_dir)" -name '*.undo-*')" ]
}

@test "another host refuses to undo without the variables, unless they are recorded or accepted" {
	write_plain 'export TARGET=staging' "sagarun on-rollback sh -c './note \$TARGET'" "$crash"
	run -137 sagarun run site -- ./job
	forget_local_files
	fails_with 78 'other values of TARGET;' recover
	TARGET=staging DOCKER_HOST=other fails_with 78 'other values of DOCKER_HOST;' recover
	TARGET=staging recover
	run -137 sagarun run site --env TARGET -- ./job
	forget_local_files
	TARGET=production recover
	run -137 sagarun run site -i one -- ./job
	TARGET=moved sagarun undo one --env TARGET --why test
	did staging staging moved
}

@test "an undo accepts a new password in DATABASE_URL, but not another database" {
	for call in 'on-rollback ./note x' "step a --undo './note x' -- true"; do
		write_plain "sagarun $call" "$crash"
		DATABASE_URL='postgres://u:old@db/staging' run -137 sagarun run site -- ./job
		for url in u:old@db/production u:old@other/staging 'u:old@db/staging?host=other'; do
			DATABASE_URL=postgres://$url fails_with 78 DATABASE_URL recover
		done
		[[ $call == step* ]] || fails_with 78 DATABASE_URL recover
		DATABASE_URL='postgresql://v:n@w@db/staging?sslmode=require&user=a@b' recover
	done
	did x x
}

@test "a run continues in another account only with --force, unless it has only steps" {
	write_plain 'sagarun "$@"' "[ \$AWS_PROFILE = b ] || $crash"
	AWS_PROFILE=a run -137 sagarun run site -i one -- ./job on-rollback true
	AWS_PROFILE=b fails_with 5 AWS_PROFILE sagarun run site -i one -- ./job on-rollback true
	AWS_PROFILE=b sagarun run site -i one --force -- ./job on-rollback true
	AWS_PROFILE=a run -137 sagarun run site -i two -- ./job step a -- true
	CI=true AWS_PROFILE=b fails_with 0 AWS_PROFILE \
	    sagarun run site -i two -- ./job step a -- true
}

@test "a healthy run in CI names the variables that would block a recovery, once" {
	write_plain 'export STAMP=1 INIT_CWD=/' 'sagarun step a --undo true -- true' \
	    'sagarun step b --undo true -- true'
	run -0 sagarun run site -- ./job
	[ -z "$output" ]
	CI=true fails_with 0 "changes STAMP; record each with 'sagarun run --env NAME'" \
	    sagarun run site -- ./job
	[ "$(grep -c STAMP <<<"$stderr")" = 1 ]
	CI=true run -0 sagarun run site --env STAMP -- ./job
	[[ $output != *STAMP* ]]
	CI=true run -0 sagarun run site -- env STAMP=1 sagarun on-rollback true
	if is_on_postgres; then
		[[ $output == *'another host'*STAMP* ]]
	else
		[[ $output != *STAMP* ]]
	fi
}

@test "a healthy run in CI reports an undo that is likely to fail" {
	export CI=true
	write_plain 'mkdir tmp; cd tmp; sagarun on-rollback true; cd ..; rmdir tmp'
	fails_with 0 'has removed its directory' sagarun run site -- ./job
	write_plain 'sagarun on-rollback cat <<END' text END
	fails_with 0 'will not get this standard input' sagarun run site -- dash job
	write_plain 'sagarun on-rollback kill $$' 'sagarun on-rollback cp "$SAGA_UNDO_DIR/$1" .'
	fails_with 0 'could overwrite the file' sagarun run site -i one -- ./job conf
	fails_with 0 setsid sagarun run site -i two -- ./job tmp.x7
	[[ $stderr != *overwrite* ]]
	run -0 recover
	[ "${lines[-1]}" = 'sagarun: no steps' ]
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
	    'ln -sfn "$SAGA_ID" current' "[ -z \"\${CRASH-}\" ] || $crash"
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

@test "an older run is not continued over a later run, even after abort" {
	write_deployment
	CRASH=1 run -137 sagarun run site -i v2 -- ./job
	sagarun run site -i v3 -- ./job
	fails_with 5 --force sagarun run site -i v2 -- ./job
	sagarun abort v2 --why old
	fails_with 5 --force sagarun resume v2
	[ "$(readlink current)" = v3 ]
	run -1 sagarun run site -i v2 --force -- ./job
	[ "$(readlink current)" = v1 ]
}

@test "--recover rolls back a crashed run with an id, unless a later run has committed" {
	write_deployment
	CRASH=1 run -137 sagarun run site -i v2 -- ./job
	CRASH=1 run -137 sagarun run site -i v2b -- ./job
	fails_with 5 "'v2b' is unfinished" sagarun undo v2 --why test
	CRASH=1 run -137 sagarun run site -- ./job
	recover
	[ "$(readlink current)" = v1 ]
	CRASH=1 run -137 sagarun run site -i v3 -- ./job
	CI=true fails_with 0 "'v3' stays unfinished" sagarun run site -i v4 -- ./job
	sagarun gc --older 0
	fails_with 0 "'v3' stays unfinished" recover
	[ "$(readlink current)" = v4 ]
}

@test "on one host, --recover moves an undo to another directory only with --force" {
	mkdir first out
	write_plain 'mkdir out; sagarun on-rollback rm -rf out' "$crash"
	run -137 env -C first sagarun run site -- ../job
	mv first moved
	fails_with 78 '--recover --force' recover
	is_on_postgres || CI=true fails_with 78 'is missing' recover
	[ -d out ]
	cd moved
	fails_with 3 --force sagarun run site -- true
	follow_advice undo
	[ ! -e out ]
}

@test "parallel runs are independent, and runs with only steps get a warning in CI" {
	for id in a b; do sagarun run orders --parallel -i $id -- sagarun on-rollback true; done
	sagarun undo a --why test
	write_script
	for id in c d e; do sagarun run volume -i $id -- ./job; done
	CI=true fails_with 0 'may replace its work' sagarun undo c --why test
	run -0 sagarun undo d --why test
	[[ $output != *later* ]]
}

@test "only a terminal shows the arguments, and metrics have no generated names" {
	run -1 sagarun run site -i one --metrics-file metrics -- \
	    sh -c 'sagarun on-rollback true "a secret"; false'
	[[ $output$(sagarun status one)$(sagarun log one) != *secret* ]]
	sagarun log one | grep 'register true-'
	grep 'step="on-rollback"' metrics
	script -qec 'sagarun status one' /dev/null | grep "on rollback: true 'a secret'"
}

@test "a CI job is warned if its lock is on a server, but its saga only on the runner" {
	CI=true DLOCK_HELD_STORE=redis://locks sagarun run site -- true 2>shared
	grep 'only on this runner' shared
	printf '%s\n' FLEET=1 RAFTD_STORE=unix:/missing >settings
	CI=true SHOAL_ENV=$PWD/settings sagarun run site -- true 2>fleet
	grep 'only on this runner' fleet
	CI=true sagarun run site -- true 2>local
	DLOCK_HELD_STORE=redis://locks sagarun run site -- true 2>cron
	run -1 grep 'only on this runner' local cron
}
