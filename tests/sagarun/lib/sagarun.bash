# Helpers for the suites of sagarun: load lib/sagarun
#
# Each test has a directory and a store of its own, $SAGARUN_STORE.

bats_require_minimum_version 1.5.0
# shellcheck disable=SC1091 # That file is checked separately.
source "${BASH_SOURCE[0]%/*}/../../lib/common.bash"

is_on_postgres() { [[ ${BATS_TEST_FILENAME##*/} == sagarun-postgres-* ]]; }
# shellcheck disable=SC1091
! is_on_postgres || source "${BASH_SOURCE[0]%/*}/on_postgres.bash"

sagarun_setup() {
	cd "$BATS_TEST_TMPDIR" || exit
	export SAGARUN_STORE=$PWD/sagas SAGARUN_KEYS=$PWD/keys
	! is_on_postgres || choose_postgres_store
	! is_on_postgres || set_secret
	evlog init "$SAGARUN_STORE"
}

# Prints the directory with the files of scripts and consumers.
local_dir() {
	if is_on_postgres; then
		echo "$SAGARUN_KEYS/$(sql -c "select uuid from $(postgres_schema).store" | tr -d -)"
	else
		echo sagas/sagarun
	fi
}

# Sets the key for saved variables, which a copy of the store then does not need.
set_secret() { export SAGARUN_SECRET=0123456789abcdef0123456789abcdef; }

# Prints the files in local_dir, other than the key for saved variables.
# A name's list of waiters exists only if a run was quicker than the exit of a killed run.
local_files() {
	find "$(local_dir)" -type f ! -path '*/secret/key' ! -name 'run-*.waits' -printf '%f\n' |
	    sort | xargs
}

remove_store() {
	if is_on_postgres; then
		sql -c "drop schema if exists $(postgres_schema) cascade" 2>/dev/null
	else
		rm -rf sagas
	fi
}

# Prints all data of the store.
dump_store() {
	if is_on_postgres; then
		sql -c "table $(postgres_schema).log"
	else
		find sagas -type f -exec cat {} +
	fi
}

# Steps outlive their runner, so each waiting step in a test also exits when the file stop exists.
sagarun_teardown() { touch "$BATS_TEST_TMPDIR/stop"; }

# define STEPS [KEYS]: writes a saga to s.json.  STEPS are JSON objects, separated by commas.
define() {
	printf '{"saga":"s",%s"steps":[%s]}\n' "${2:+$2,}" "$1" >s.json
}

# step ID [KEYS]: prints a step that appends ID to the file did.  Its undo appends -ID.
step() {
	printf '{"id":"%s","run":"echo %s >>did","undo":"echo -%s >>did"%s}' "$1" "$1" "$1" \
	    "${2:+,$2}"
}

# did WORD...: succeeds if the steps have written exactly these words, in this order.
did() {
	[ "$(paste -sd ' ' did 2>/dev/null)" = "$*" ] || {
		echo "did: $(paste -sd ' ' did), wanted: $*" >&2
		return 1
	}
}

# is ID WORD: succeeds if the saga is in this state.
is() { [ "$(sagarun status "$1" | sed -n '1s/.*: //p')" = "$2" ]; }

# step_is ID STEP STATE: succeeds if this step of the saga is in this state.
step_is() {
	[ "$(sagarun status "$1" --json | jq -r --arg s "$2" 'select(.step == $s).state')" = "$3" ]
}

# events ID [TYPE]: prints the data of a saga's journal records, one per line.
events() { evlog -s "$SAGARUN_STORE" read "saga-$1" -o data ${2:+-t "$2"}; }

# A step that waits for the file go, and for no longer than the test.
# shellcheck disable=SC2034 # tests use it
waiting='"run":"echo b >>did; until [ -e go ] || [ -e stop ]; do sleep 0.01; done; echo b. >>did"'

# begin ID: starts s.json in the background, and waits until a step has written b.  Sets $runner to
# the pid of sagarun.
begin() {
	sagarun run s.json -i "$1" 2>"$1.err" 3>&- &
	# shellcheck disable=SC2034 # tests use it
	runner=$!
	wait_for 60 grep -qsx b did
}
