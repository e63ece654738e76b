# The shell text of work that version 0.5.0 has begun runs as it would have run then.
# shellcheck disable=SC2016 # other shells expand these strings

load ../sagarun/lib/wrapper
load ../lib/released

setup() {
	use_version_0_5
	jobs_setup
	mkdir -p data/keep data/7
}
teardown() { jobs_teardown; }

has_failure() { events "$1" StepEnded | jq -r .said | grep -qF -- "$2"; }

@test "waiting sagas and queued commands finish with plain sh -c" {
	define '{"id":"w","wait":{"signal":"go"}},{"id":"a","run":"false; ./note $SAGA_ID$UNSET"}'
	exits_with 4 with_old sagarun run s.json -i saga
	with_old sagarun submit -q -i job s
	with_old sagarun work --drain s.json
	with_old sagarun submit -q -- sh -c 'false; ./note command$UNSET'
	sagarun signal saga go
	sagarun signal job go
	sagarun resume --due
	drain s.json
	drain --trust-store
	did saga job command
}

@test "a saga and a command do not run without a variable that they began with" {
	define '{"id":"w","wait":{"signal":"go"}},{"id":"a","run":"rm -rf data/$V"}'
	V=7 exits_with 4 with_old sagarun run s.json -i saga
	V=7 with_old sagarun submit -q -i command -- sh -c 'rm -rf data/$V'
	sagarun signal saga go
	run -3 sagarun resume --due
	run drain --trust-store
	is command stuck
	V=7 sagarun resume saga
	V=7 drain --trust-store
	is command committed
	[ "$(ls data)" = keep ]
}

@test "the undo of a script does not run with an empty argument in a path" {
	with_old sagarun run s -i x -- sagarun step a --undo 'rm -rf data/$1' -- true </dev/null
	SAGARUN_FRESH='*' run sagarun undo x --why test -w 0
	has_failure x '1: '
	[ -d data/keep ]
}
