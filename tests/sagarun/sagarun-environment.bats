# Later work runs with the variables, the directory and the umask of the call that named it.
# shellcheck disable=SC2016 # The scripts expand the variables.
# shellcheck disable=SC2030,SC2031 # Each test is a process.

tests=$(dirname "$(realpath "$BATS_TEST_FILENAME")")
load "$tests/lib/wrapper"

secret=0123456789abcdef0123456789abcdef

# ./teardown notes its target, which is production by default.
setup() {
	jobs_setup
	unset SAGARUN_SECRET
	printf '%s\n' '#!/bin/sh' './note "${TARGET-production}" "$@"' >teardown
	chmod +x teardown
}
teardown() { jobs_teardown; }

recover() { sagarun run site --recover "$@" -- true; }
undo_calls=('on-rollback ./teardown' 'step a --undo ./teardown -- true')

# wait_for_approval ID: begins a JSON saga, whose last step and first undo are ./teardown.
wait_for_approval() {
	define '{"id":"a","run":"true","undo":"./teardown undo"},{"id":"w","wait":{"signal":"go"}},
	    {"id":"b","run":["./teardown","run"]}'
	exits_with 4 sagarun run s.json -q -i "$1"
}

# bats test_tags=quick
@test "a recovery and a late undo act on the target of the run" {
	for call in "${undo_calls[@]}"; do
		write_plain "sagarun $call" 'eval "$1"'
		TARGET=staging run -137 sagarun run site -- ./job "$crash"
		recover
		run -137 sagarun run site -- ./job "$crash"
		TARGET=staging recover
		TARGET=staging sagarun run site -i "id${#call}" -- ./job true
		TARGET=other env -C / sagarun undo "id${#call}" --why test
	done
	did staging production staging staging production staging
}

@test "each undo gets the variables that the script had at its call" {
	echo 'TARGET=first' >.env
	for call in "${undo_calls[@]}"; do
		write_plain 'set -a; . ./.env' "sagarun $call" 'TARGET=second' \
		    "sagarun ${call/ a / b }" 'unset TARGET' "sagarun ${call/ a / c }" "$crash"
		TARGET=inherited run -137 sagarun run site -- ./job
		TARGET=other recover
	done
	did production second first production second first
}

@test "cron continues and rolls back a JSON saga with the variables of its first run" {
	TARGET=staging wait_for_approval one
	TARGET=testing wait_for_approval two
	sagarun abort two --why test
	run -1 sagarun resume --due
	sagarun signal one go
	TARGET=other sagarun resume --due
	did testing undo staging run
}

@test "a nested saga and a hook get the variables of the outer saga" {
	define_inner '{"id":"w","wait":{"signal":"go"}},{"id":"a","run":"./teardown inner"}'
	define '{"id":"i","saga":"inner.json"}' '"on":{"committed":"./teardown hook"}'
	TARGET=staging exits_with 4 sagarun run s.json -i one -w 0
	sagarun signal one.i go
	timeout 60 sagarun resume one
	did staging inner staging hook
}

@test "a resumed step takes its lock in the store of the first run" {
	define '{"id":"w","wait":{"signal":"go"}},
	    {"id":"a","lock":"disk","run":"dlock --store first who disk && ./note held"}'
	DLOCK_STORE=$PWD/first exits_with 4 sagarun run s.json -i one
	sagarun signal one go
	DLOCK_STORE=$PWD/second sagarun resume one
	did held
	[ ! -e second ]
}

@test "a continued run keeps its target, its PATH and its umask" {
	mkdir bin
	cp teardown bin/private-teardown
	write_plain 'sagarun step a -- ./teardown' "[ -e crashed ] || { touch crashed; $crash; }" \
	    'sagarun step b -- private-teardown' 'touch created'
	(umask 077 && PATH=$PWD/bin:$PATH TARGET=staging run -137 sagarun run site -i one -- ./job)
	umask 022
	TARGET=other fails_with 0 TARGET sagarun run site -i one -- ./job
	did staging staging
	[ "$(stat -c %a created)" = 600 ]
}

# bats test_tags=quick
@test "a submitted command has its submitter's variables and umask, and a named job its worker's" {
	export SAGARUN_SECRET=$secret
	(umask 077 && TARGET=staging submit a -- sh -c './teardown; touch created')
	submit b -- ./teardown
	seq 2 | TARGET=lines sagarun submit --lines -q -- ./teardown
	TARGET=staging submit c named x
	umask 022
	TARGET=worker drain --trust-store
	TARGET=worker drain named -- ./teardown
	did staging production lines 1 lines 2 worker x
	[ "$(stat -c %a created)" = 600 ]
}

@test "a recovery takes the caller's agent, its rotated password and the names in SAGARUN_FRESH" {
	write_plain 'sagarun on-rollback sh -c "./note \$SSH_AUTH_SOCK \$PGPASSWORD \$TOKEN"' \
	    "$crash"
	crash_run_with_old_values() {
		SSH_AUTH_SOCK=old PGHOST=staging PGPASSWORD=old TOKEN=old \
		    run -137 sagarun run site -- ./job
	}
	export SSH_AUTH_SOCK=new PGUSER=app PGPASSWORD=new TOKEN=new
	crash_run_with_old_values
	PGHOST=staging recover
	crash_run_with_old_values
	PGHOST=production SAGARUN_FRESH='OTHER TOK*' recover
	crash_run_with_old_values
	sagarun undo "$(ids open)" --env TOKEN --why test
	did new new old new old new new old new
}

@test "later work keeps its TMPDIR, its own passwords, and a token that the script has chosen" {
	! is_on_postgres || skip 'by design: PGPASSWORD is then the password of the store'
	export SAGARUN_SECRET=$secret
	note_values='./note $TMPDIR $GH_TOKEN $DB_PASSWORD $PGPASSWORD'
	write_plain 'export GH_TOKEN=bot' 'sagarun on-rollback sh -c "$1"' "$crash"
	mkdir old new
	export TMPDIR=old GH_TOKEN=old DB_HOST=db DB_PASSWORD=old PGPASSWORD=old
	run -137 sagarun run site -- ./job "$note_values"
	submit a -- sh -c "$note_values"
	export TMPDIR=new GH_TOKEN=new DB_PASSWORD=new PGPASSWORD=new
	recover
	drain --trust-store
	did old bot old old old new old old
}

@test "a resumed saga gets the new PGPASSWORD if that is the password of the store" {
	is_on_postgres || skip 'by design: a directory has no password'
	define '{"id":"w","wait":{"signal":"go"}},{"id":"a","run":"./note $PGPASSWORD"}'
	PGPASSWORD=old exits_with 4 sagarun run s.json -i one
	sagarun signal one go
	PGPASSWORD=new sagarun resume one
	did new
}

@test "a run's own rollback uses the agent that the script has started" {
	SSH_AUTH_SOCK=login run -1 sagarun run site -- \
	    sh -c 'SSH_AUTH_SOCK=own sagarun on-rollback sh -c "./note \$SSH_AUTH_SOCK"; false'
	did own
}

@test "an undo that fails names the variables whose saved values it has used" {
	define '{"id":"a","run":"true","undo":{"run":"test $TOKEN = new","retry":{"max":1}}}'
	TOKEN=expired sagarun run s.json -i one
	TOKEN=new fails_with 3 'saved values of TOKEN;' sagarun undo one --why test
	[[ $stderr != *expired* ]]
	sagarun retry one a --why 'new token'
	TOKEN=new SAGARUN_FRESH=TOKEN run -1 sagarun resume one
}

@test "no reader of the store or of a log gets a value" {
	export SAGARUN_SECRET=$secret
	TARGET=hunter2 wait_for_approval one
	sagarun run site -i two -- env TARGET=hunter2 sagarun on-rollback true
	TARGET=hunter2 submit three -- true
	for id in one two three; do
		sagarun log $id --json
		sagarun status $id --json
	done >shown
	evlog read >>shown
	dump_store >>shown
	# The three encodings are those of base64 at each offset.
	run -1 grep -ar -e hunter2 -e aHVudGVy -e h1bnRlcj -e odW50ZXIy -e "$secret" \
	    shown "$(local_dir)"
}

@test "a runner with another key runs nothing, unless it accepts its own variables" {
	write_plain 'sagarun on-rollback ./teardown' "$crash"
	export SAGARUN_SECRET=$secret
	TARGET=staging run -137 sagarun run site -- ./job
	TARGET=staging wait_for_approval one
	sagarun signal one go
	SAGARUN_SECRET=other-$secret fails_with 78 'another key' recover
	SAGARUN_SECRET='' fails_with 78 'another key' sagarun resume one
	SAGARUN_SECRET=short fails_with 78 'too short' sagarun run other -- ./note x
	[ ! -e did ]
	SAGARUN_SECRET=$secret$'\n' recover
	SAGARUN_SECRET='' fails_with 78 'its key' sagarun resume --due
	SAGARUN_SECRET='' SAGARUN_FRESH='*' TARGET=own sagarun resume one
	did staging own run
}

@test "work that began with the host's key file continues after SAGARUN_SECRET is set" {
	TARGET=staging wait_for_approval one
	[ "$(stat -c %a "$(local_dir)"/secret{,/key} | xargs)" = '700 600' ]
	SAGARUN_SECRET=$secret sagarun undo one --why test
	did staging undo
}

@test "a worker without the key leaves a command queued, runs the others, and fails to drain" {
	SAGARUN_SECRET=other-$secret TARGET=staging submit a -- ./teardown
	export SAGARUN_SECRET=$secret
	TARGET=testing submit b -- ./teardown
	fails_with 78 'another key' drain --trust-store
	did testing
	is a queued
	SAGARUN_SECRET=other-$secret drain --trust-store
	did testing staging
}

@test "in a shared store, work that others could never finish is refused before it starts" {
	is_on_postgres || share_store
	fails_with 78 SAGARUN_SECRET sagarun submit -- ./note x
	fails_with 78 SAGARUN_SECRET sagarun run site --recover --trust-store -- ./note x
	[ -z "$(ids)" ]
	submit a named y
	drain named -- ./note
	did y
}

@test "a second host recovers a run with SAGARUN_SECRET" {
	is_on_postgres || share_store
	export SAGARUN_SECRET=$secret
	write_plain 'export TARGET=staging' 'sagarun on-rollback ./teardown' "$crash"
	run -137 sagarun run site --recover --trust-store -- ./job
	SAGARUN_KEYS=$PWD/other-keys recover --trust-store
	did staging
}

@test "gc removes the encrypted variables of removed work, and keeps those of queued commands" {
	export SAGARUN_SECRET=$secret
	count_saved() { evlog read -t EnvironmentSaved | wc -l; }
	TARGET=first submit a -- ./teardown
	drain --trust-store
	seq 3 | TARGET=second sagarun submit --lines -q -- ./teardown
	[ "$(count_saved)" = 2 ]
	sagarun gc --older 0
	[ "$(count_saved)" = 1 ]
	TARGET=first submit b -- ./teardown
	drain --trust-store
	did first second 1 second 2 second 3 first
	sagarun gc --older 0
	[ "$(count_saved)" = 0 ]
}

@test "a failed command that is submitted again keeps its variables" {
	export SAGARUN_SECRET=$secret
	TARGET=staging submit a -- sh -c './teardown; test -e fixed'
	run -1 drain --trust-store
	touch fixed
	sagarun submit --failed "$(sagarun list --json | jq -r .saga)"
	drain --trust-store
	did staging staging
}

@test "a large value is restored, and variables beyond the limit are refused before any work" {
	large=$(head -c 120000 /dev/zero | tr '\0' x)
	write_plain "sagarun on-rollback sh -c './note \${#V1}'" "$crash"
	V1=$large run -137 sagarun run site -- ./job
	recover
	did 120000
	fails_with 65 'cannot save the variables' env V{1..9}="$large" sagarun run site -- ./note x
	fails_with 65 'cannot save the variables' env V{1..8001}= sagarun run site -- ./note x
	did 120000
}

@test "status names the missing key if no worker can decrypt a command's variables" {
	SAGARUN_SECRET=other-$secret submit a -- true
	SAGARUN_SECRET=$secret start_worker --trust-store
	wait_for 60 sh -c 'sagarun status a | grep -q "no worker has the key"'
	sagarun list --json | jq -e .no_worker_since
}
