# No state or model silently rests on a part of a stream, and the most specific rule applies.
# bats file_tags=quick
load lib/evlog

setup() {
	evlog_setup
	cat >a.jq <<-'END'
		def init: 0;
		def evolve($e): . + $e.data;
		def decide:
		  if .state < .command.n then reject("no funds")
		  else {type: "W", data: (-.command.n)} end;
	END
	{ echo 'def partial: true;' && cat a.jq; } >partial.jq
	echo 'select(.type == "T") | {upsert: "t", key: {id: .subject}, add: {sum: .data}}' >sum.jq
	{ echo 'def partial : true ;' && cat sum.jq; } >partial-sum.jq
}
teardown() { evlog_teardown; }

add() { printf '%s\n' "${@:2}" | evlog append -q "$1" -t T; }
project() { evlog project sum 'a-*' --into file:model -j "$@"; }
count() { evlog read "$1" | wc -l; }
has_one_event() { [ "$(count "$1")" -eq 1 ]; }

refuses_cut_stream() {
	run -78 evlog handle a-1 -e a.jq -d n:=300
	[[ $output == *"'a-1'"*'def partial: true;'* ]]
	run -78 evlog fold a-1 -e a.jq
	run -78 evlog fold a-1 -e a.jq --snapshot-every 0
	run -78 project sum.jq --rebuild
	[[ $output == *"'a-1'"*'def partial: true;'* ]]
}

@test "handle, fold and a rebuild refuse a cut stream, before and after compaction" {
	add a-1 -400 500
	project sum.jq
	[ "$(evlog fold a-1 -e a.jq --snapshot-every 1)" = 100 ]
	evlog retain 'a-*' --max-count 1
	refuses_cut_stream
	evlog compact
	refuses_cut_stream
	evlog retain 'a-*' --none
	refuses_cut_stream
	[ "$(evlog query sum a-1 | jq .sum)" = 100 ]
	[ "$(count a-1)" -eq 1 ]
}

@test "a rebuild keeps the old model if a stream is cut while the rebuild runs" {
	add a-1 -400 500
	project sum.jq
	mkdir stub
	cat >stub/jq <<-END
		#!/bin/sh
		while IFS= read -r line; do
			case \$line in *'"a-1"'*) evlog retain 'a-*' --max-count 1 >&2 ;; esac
			printf '%s\n' "\$line"
		done | $(type -P jq) "\$@"
	END
	chmod +x stub/jq
	PATH=$PWD/stub:$PATH run -78 project sum.jq --rebuild
	[[ $output == *"'a-1'"*'def partial: true;'* ]]
	[ "$(evlog query sum a-1 | jq .sum)" = 100 ]
}

@test "a model never continues without events that compaction has removed" {
	add a-1 1
	project sum.jq
	add a-1 2 4 8
	evlog retain 'a-*' --max-count 1
	evlog compact --force
	project sum.jq
	[ "$(evlog query sum a-1 | jq .sum)" = 15 ]
	add a-1 16 32
	evlog cursor rm sum
	evlog compact
	run -78 project sum.jq
}

@test "a rebuild does not apply the rest of a stream that was cut and then deleted" {
	add a-1 1 2 4
	evlog retain 'a-*' --max-count 2
	evlog compact
	evlog rm -q a-1
	run -78 project sum.jq --rebuild
	evlog cursor rm sum
	evlog compact
	project sum.jq --rebuild
	run -1 evlog query sum a-1
}

@test "a stream is whole again if its rule is removed before compaction" {
	add a-1 -400 500
	evlog retain a-1 --max-age 1ms
	wait_for 10 has_one_event a-1
	refuses_cut_stream
	evlog retain a-1 --none
	[ "$(evlog fold a-1 -e a.jq)" = 100 ]
}

@test "only the definition 'def partial: true;' accepts a cut stream" {
	add a-1 -400 500
	evlog retain 'a-*' --max-count 1
	evlog compact
	for line in '# def partial: true;' 'def partial: false;' 'def x: "def partial: true;";'; do
		{ echo "$line" && cat a.jq; } >other.jq
		run -78 evlog fold a-1 -e other.jq
	done
	[ "$(evlog fold a-1 -e partial.jq)" = 500 ]
	project partial-sum.jq --rebuild
	[ "$(evlog query sum a-1 | jq .sum)" = 500 ]
	evlog handle a-1 -e partial.jq -- sh -c 'cat >input'
	[ "$(jq .state input)" = 500 ]
}

@test "a first run of a projection reads hidden events, and refuses a compacted stream" {
	add a-1 -400 500
	evlog retain 'a-*' --max-count 1
	project sum.jq
	[ "$(evlog query sum a-1 | jq .sum)" = 100 ]
	evlog compact
	project sum.jq
	run -78 evlog project late 'a-*' --into file:late -j sum.jq
	add a-1 1
	project sum.jq
	[ "$(evlog compact --force | jq .events)" = 1 ]
}

@test "a deletion is not a cut, before or after compaction" {
	add a-1 1 2 3
	evlog retain 'a-*' --max-count 2
	add a-2 1 2 3
	evlog rm -q a-1
	evlog rm -q --hard a-2
	add a-1 10 20
	for _ in before after again; do
		[ "$(evlog fold a-1 -e a.jq)" = 30 ]
		project sum.jq --rebuild
		evlog compact
	done
	evlog export | evlog import -q -s "$PWD/copy"
	[ "$(evlog fold -s "$PWD/copy" a-1 -e a.jq)" = 30 ]
	add a-1 40
	refuses_cut_stream
	project sum.jq
	evlog compact
	refuses_cut_stream
}

@test "an import omits the rules, and a cut stream stays cut" {
	add a-1 -400 500
	evlog retain 'a-*' --max-count 1
	evlog compact
	evlog export >events
	remove_store
	add a-2 1 2
	run -0 evlog import events
	[ "$(jq .skipped_rules <<<"$output")" = 1 ]
	[ -z "$(evlog retain)" ]
	[ "$(count a-2)" -eq 2 ]
	refuses_cut_stream
}

@test "a fold that reads the environment gets no snapshot, but decide may read it" {
	add a-1 1 2
	echo 'def init: 0; def evolve($e): . + $e.data * ($ENV.RATE | tonumber);' >rate.jq
	[ "$(RATE=1 evlog fold a-1 -e rate.jq --snapshot-every 1)" = 3 ]
	[ "$(RATE=2 evlog fold a-1 -e rate.jq --snapshot-every 1)" = 6 ]
	run -1 evlog snapshot ls
	echo 'def init: 0; def evolve($e): . + 1; def decide: {type: "T", data: now};' >now.jq
	evlog fold a-1 -e now.jq --snapshot-every 1
	evlog snapshot ls a-1
}

@test "the most specific rule wins, in any order" {
	for stream in x-audit x-audit-2 x-web y; do fill $stream 1 10; done
	evlog retain x-audit --max-age 3650d
	evlog retain '*' --max-count 4
	evlog retain 'x-*' --max-count 1
	evlog retain 'x-audit*' --before 3
	run -0 --separate-stderr evlog compact
	[ -z "$stderr" ]
	[ "$(count x-audit) $(count x-audit-2) $(count x-web) $(count y)" = '10 7 1 4' ]
	evlog retain x-audit --none
	[ "$(count x-audit)" -eq 7 ]
}

@test "no rule applies to sagas" {
	export SAGARUN_STORE=$EVLOG_STORE
	add a-1 1
	sagarun run demo -i one -- sagarun step first -- true
	events=$(count saga-one)
	run -64 evlog retain 'saga-*' --max-count 1
	run -64 evlog retain saga-one --max-count 1
	evlog retain '*' --max-count 1
	evlog retain 's*' --max-count 1
	evlog compact --force
	[ "$(count saga-one)" -eq "$events" ]
	sagarun status one
}

@test "retain prints a stored age without a unit in seconds" {
	add a-1 1
	evlog retain 'a-*' --max-age 90s
	evlog export --move | sed 's/"90s"/"90"/' | evlog import -q --move -s "$PWD/old"
	[ "$(evlog retain -s "$PWD/old")" = '{"selector":"a-*","max_age":"90s"}' ]
}

@test "handle -i refuses another command with the same id" {
	add a-1 100
	evlog handle a-1 -e a.jq -i r1 -d n:=30
	run -11 evlog handle a-1 -e a.jq -i r1 -d n:=40
	run -0 evlog handle a-1 -e a.jq -i r1 --command - <<<'{ "n": 30 }'
	[ "$(jq .duplicate <<<"$output")" = true ]
	[ "$(evlog fold a-1 -e a.jq)" = 70 ]
}

@test "only status 13 of a handler rejects a command" {
	add a-1 100
	run -13 evlog handle a-1 -e a.jq -- sh -c 'exit 13'
	for code in 1 2 9; do
		run -71 evlog handle a-1 -e a.jq -- sh -c "exit $code"
		[[ $output == *'exit with status 13'* ]]
	done
}

@test "the last export of a move refuses a cursor that is in use" {
	add a-1 1
	evlog consume c a-1 -- sh -c 'evlog export --move >first 2>&1; echo $? >status
	    evlog export --move --from 1 >last 2>&1; echo $? >>status'
	[ "$(xargs <status)" = '0 75' ]
}
