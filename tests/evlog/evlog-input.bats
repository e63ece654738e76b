# evlog append stores its whole input or refuses it, and import reads whatever export writes.

load lib/evlog

setup() {
	evlog_setup
	evlog init
}
teardown() { evlog_teardown; }

repeat() { head -c "$2" /dev/zero | tr '\0' "$1"; }
comparable() { evlog export "$@" | sed -E 's/,"recordedtime":"[^"]*"//'; }

# Imports the store into a directory and back, with and without --move, and compares the events.
assert_round_trip() {
	local move
	comparable >expected
	for move in '' --move; do
		evlog export ${move:+"$move"} >"exported$move"
		evlog -s "copy$move" import -q ${move:+"$move"} "exported$move"
		comparable -s "copy$move" | cmp - expected
	done
	for move in '' --move; do
		remove_store
		evlog -s "copy$move" export ${move:+"$move"} | evlog import -q ${move:+"$move"}
		comparable | cmp - expected
	done
}

# bats test_tags=quick
@test "--text stores empty lines and lines of spaces" {
	printf '\none\n\n \t\ntwo\n\n' >input
	evlog append a -q -t Line --text input
	evlog read a | jq -r .data | cmp - input
}

@test "an array of records needs --array, or an explicit event" {
	run -65 evlog append a -q -t T <<<'[{"n":1},{"n":2}]'
	[[ $output == *'line 1: '*--array* && $(evlog version a) == none ]]
	evlog append a -q <<<'{"type":"T","data":[{"n":1}]}'
	evlog append a -q -t T --array <<<'[[{"n":2}]]'
	evlog append a -q -t T <<<'[1,2]'
	[ "$(evlog read a -o data | paste -sd ' ')" = '[{"n":1}] [{"n":2}] [1,2]' ]
}

@test "an event with attributes and no data is stored without a message" {
	run -0 evlog append a -q <<<'{"type":"A","tenant":"x"}'
	[[ -z $output && $(evlog read a | jq -r .tenant) == x ]]
}

@test "a subject that differs from the stream is kept as originalsubject" {
	evlog append a -q <<<'{"type":"A","subject":"invoice 7"}'
	evlog append a -q <<<'{"type":"A","subject":"a"}'
	evlog read a | evlog append b -q
	[ "$(evlog read b | jq -c '[.subject, .originalsubject]' | paste -sd ' ')" = \
	    '["b","invoice 7"] ["b",null]' ]
}

@test "empty input succeeds without a message, also in CI" {
	CI=true run -0 evlog append a -t T --array <<<'[]'
	[ -z "$output" ]
}

@test "an empty EVLOG_STORE is refused, unless -s names the store" {
	local store=$EVLOG_STORE
	EVLOG_STORE='' STATE_DIRECTORY=$PWD/state run -78 evlog append a -t T -d n=1
	[[ $output == *'EVLOG_STORE is empty'* && ! -e state ]]
	EVLOG_STORE='' evlog -s "$store" append a -t T -d n=1
}

# bats test_tags=quick
@test "import reads events with the largest data" {
	repeat x 6291453 | evlog append a -q -t T --raw
	echo "\"$(repeat x 8388606)\"" |
	    evlog append "$(repeat '"' 255)" -q -t T -m "k=$(repeat y 65000)"
	assert_round_trip
}

# bats test_tags=quick
@test "import reads data with the deepest nesting" {
	echo "$(repeat '[' 64)\"__CURSOR\"$(repeat ']' 64)" | evlog append a -q -t T
	run -65 evlog append a -q <<<"{\"type\":\"T\",\"data\":$(repeat '[' 65)$(repeat ']' 65)}"
	assert_round_trip
}

# bats test_tags=quick
@test "import reads an event with the most attributes" {
	echo "{\"type\":\"T\",$(printf '"a%d":1,' {1..62})\"data\":{\"n\":1}}" |
	    evlog append a -q -m b1=x -m b2=y
	assert_round_trip
}

@test "import reads an event with the largest attributes that append accepts" {
	local size=65536
	until evlog append a -q -t T -d n=1 -m "k=$(repeat x $size)" 2>error; do
		grep -q 'attributes have' error
		size=$((size - 4))
	done
	assert_round_trip
}

@test "import reads a file whose events do not fit into one commit" {
	echo "\"$(repeat x 8000000)\"" >line
	for _ in {1..26}; do cat line; done | evlog -s source append a -q -t T
	evlog -s source export >exported
	evlog import -q exported
	[ "$(evlog version a)" = 25 ]
}
