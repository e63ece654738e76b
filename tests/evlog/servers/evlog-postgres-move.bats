# docs/evlog/moving.md: the page's commands move a store to PostgreSQL and back.
bats_require_minimum_version 1.5.0

load ../../lib/common
load ../../lib/postgres

setup_file() { postgres_start; }
teardown_file() { postgres_stop; }

setup() {
	cd "$BATS_TEST_TMPDIR" || return
	export EVLOG_STORE=$PWD/first SAGARUN_STORE=$PWD/first STATE_DIRECTORY=$PWD/state
	export SAGARUN_KEYS=$PWD/keys
	database=$(postgres_store)
}

teardown() { stop_started; }

# copy N STORE: runs the page's Nth copy command, from the current store to STORE.
copy() {
	local command page=$BATS_TEST_DIRNAME/../../../docs/evlog/moving.md
	command=$(grep '^ *evlog export' "$page" | sed -n "$1p")
	old=$EVLOG_STORE new=$2 bash -o pipefail -c "${command:?}"
}

use() { EVLOG_STORE=$1 SAGARUN_STORE=$1; }
move_to() { copy 1 "$1" && copy 2 "$1" && use "$1"; }

# Prints all that a move must preserve of the events.
describe_events() {
	evlog export |
	    jq -c 'del(.sequence) | if .type == "evlog.parked" then del(.id, .data.sequence) end'
	evlog retain
	evlog streams
}

# consume_once CURSOR: consumes the pending events of the order streams, and prints their data.
consume_once() {
	evlog consume "$1" 'order-*' -- jq -c .data
}

@test "events, rules, deletions, cursors and parked events survive compaction and two moves" {
	local store
	seq 5 | evlog append gone -t T -q
	seq 3 | evlog append order-1 -t T -q -m 'note=two words'
	exits_with 65 evlog consume mail 'order-*' -n 1 --max-tries 1 -- \
	    sh -c '[ "$(jq .data)" != 2 ] || exit 65'
	seq 4 | evlog append short -t T -q
	evlog retain short --max-count 2
	echo '{"type":"T","id":"same","time":"2020-01-02T03:04:05Z"}' | evlog append again -q
	evlog rm again
	printf '\0\1' | evlog append again -t T -i same --raw -q
	evlog rm --hard gone
	consume_once other
	evlog compact
	[ "$(evlog export | wc -l)" -lt "$((10#$(evlog head)))" ]

	for store in "$database" "$PWD/second"; do
		copy 1 "$store"
		echo '"late"' | evlog append order-1 -t T -q
		[ "$(consume_once other)" = '"late"' ]
		echo '"last"' | evlog append order-1 -t T -q
		describe_events >before
		[[ $(copy 2 "$store") == '{"count":2,"known":1,'* ]]
		use "$store"
		describe_events | diff before -
		evlog verify
		[ "$(consume_once other)" = '"last"' ]
		[ "$(consume_once mail | xargs)" = 'late last' ]
		run -0 evlog read '$parked-mail'
		[ "$(jq '.id == .data.sequence' <<<"$output")" = true ]
		run -0 evlog get "$(jq -r .id <<<"$output")"
		[ "$(jq -c '[.subject, .data]' <<<"$output")" = '["order-1",2]' ]
		run -12 evlog append gone -t T <<<1
		run -0 evlog append again -t T -i same --raw < <(printf '\0\1')
		[[ $output == *'"duplicate":true'* ]]
	done
}

@test "retention and searches by time use the original times, also after a clock was set back" {
	local store
	needs faketime
	faketime -f '@2020-01-01 12:00:00' evlog append a -t T <<<1
	faketime -f '@2022-01-01 12:00:00' evlog append a -t T <<<2
	faketime -f '@2021-01-01 12:00:00' evlog append a -t T <<<3
	seq 4 2500 | evlog append a -t T -q
	evlog export >before
	for store in "$database" "$PWD/second"; do
		move_to "$store"
		evlog export | cmp before -
		[ "$(evlog read a --until 2020-06-01 -o data)" = 1 ]
	done
	evlog retain a --max-age 30d
	move_to "$(postgres_store third)"
	[ "$(evlog read a -n 1 -o data)" = 4 ]
}

@test "after a move, the parked record of a removed event does not point to another event" {
	evlog append order-1 -t T <<<1
	exits_with 65 evlog consume mail 'order-*' -n 1 --max-tries 1 -- sh -c 'exit 65'
	evlog rm --hard order-1
	evlog cursor rm mail
	evlog compact
	move_to "$database"
	[ "$(evlog read '$parked-mail' | jq -r '.id, .data.sequence' | xargs)" = \
	    "removed-$(printf '%020d %020d' 1 0)" ]
}

@test "a repeated command id is still a duplicate after the store is moved to PostgreSQL" {
	local handle=(evlog handle a -e count.jq -i c1 -- true)
	echo 'def init: 0; def evolve($e): . + 1;' >count.jq
	seq 3 | evlog append gone -t T -q
	evlog append a -t T <<<1
	"${handle[@]}" <<<'{}'
	evlog rm gone
	evlog compact
	move_to "$database"
	run -0 "${handle[@]}" <<<'{}'
	[ "$(jq -c '[.duplicate, (.sequence | tonumber)]' <<<"$output")" = '[true,1]' ]
}

@test "import --move refuses an incomplete export, and a target store that has other events" {
	seq 3 | evlog append a -t T -q
	seq 3 | evlog append b -t T -q
	evlog cursor set c 6
	evlog export --move >dump
	run -65 evlog import -s "$database" --move < <(head -n 4 dump)
	run -65 evlog import -s "$database" --move < <(head -n 7 dump)
	run -65 evlog import -s "$database" --move < <(sed 's/"selector":"/&a /' dump)
	run -10 evlog import -s skipped --move < <(sed 2d dump)
	run -64 evlog export --move a
	evlog import -s "$database" --move dump
	evlog append -s used x -t T <<<1
	run -10 evlog import -s used --move dump
	[ "$(evlog export -s used | wc -l)" -eq 1 ]

	evlog rm a
	seq 5 | evlog append b -t T -q
	evlog compact
	run -10 copy 2 "$database"
	[[ $output == *'does not match the export'* ]]
	[ "$(evlog export -s "$database" | wc -l)" -eq 6 ]
}

@test "after a move of the store, a projection into files must be rebuilt" {
	local project=(evlog project last 'a*' --into file:model -j last.jq)
	echo '{upsert: "last", key: {id: .subject}, set: {value: .data}}' >last.jq
	seq 3 | evlog append a -t T -q
	"${project[@]}"
	echo .data >data.jq
	evlog project send 'a*' -j data.jq --into 'cmd:cat >>sent'
	move_to "$database"
	evlog append a -t T <<<4
	run -78 "${project[@]}"
	mv model old-model
	"${project[@]}" --rebuild
	[ "$(jq .value model/last/a.json)" -eq 4 ]
	evlog project send 'a*' -j data.jq --into 'cmd:cat >>sent'
	[ "$(xargs <sent)" = '1 2 3 4' ]
}

@test "unfinished jobs and sagas continue after the store is moved to PostgreSQL and back" {
	local store n=0
	local -x SAGARUN_SECRET=0123456789abcdef0123456789abcdef
	cat >ship.json <<-'END'
	{"saga": "ship", "steps": [
	  {"id": "pack", "run": ["sh", "-c", "echo $SAGA_ID >>packed"]},
	  {"id": "approved", "wait": {"signal": "approved"}},
	  {"id": "send", "run": ["sh", "-c", "echo $SAGA_ID >>sent"]}]}
	END
	for store in "$database" "$PWD/second"; do
		n=$((n + 1))
		sagarun submit -q ship -i "begun-$n"
		sagarun work --drain ship.json
		run -4 sagarun run ship.json -i "run-$n"
		sagarun submit -q ship -i "queued-$n"
		sagarun submit -q ship -i "delayed-$n" --in 1d
		move_to "$store"
		sagarun work --drain ship.json
		sagarun signal "begun-$n" approved
		sagarun signal "queued-$n" approved
		sagarun work --drain ship.json
		sagarun wait -w 1m "begun-$n" "queued-$n"
		[ $n -eq 2 ] || run -77 sagarun resume "run-$n"
		sagarun signal "run-$n" approved --trust-store
		sagarun resume "run-$n" --trust-store
	done
	[ "$(sort packed | xargs)" = 'begun-1 begun-2 queued-1 queued-2 run-1 run-2' ]
	[ "$(sort sent)" = "$(sort packed)" ]
	[ "$(sagarun list --state queued | grep -c ^delayed-)" -eq 2 ]
}
