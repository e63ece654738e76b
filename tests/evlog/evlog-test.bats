# Tests evlog test, which runs given/when/then examples; see evlog-handle(1).

load lib/evlog

setup() {
	evlog_setup
	cat >cart.jq <<-'END'
	def init: {open: false, total: 0};
	def evolve($e):
	  if $e.type == "Opened" then .open = true
	  elif $e.type == "Added" then .total = .total + $e.data.price
	  elif $e.type == "Bad" then error("bad \($e.data)")
	  else . end;
	END
	script add <<-'END'
	jq -c 'if .state.open then {type: "Added", data: .command}
	    else "the cart is closed\n" | halt_error(13) end'
	END
}

# script NAME: saves stdin as an executable shell script.
script() {
	{ echo '#!/bin/bash' && cat; } >"$1"
	chmod +x "$1"
}

# spec: writes a line of settings and then stdin to cart.spec. OPEN expands to an Opened event.
spec() {
	{ echo '{"evolve":"cart.jq","decide":["./add"]}' && cat; } |
	    sed 's/OPEN/{"type":"Opened"}/g' >cart.spec
}

# shows TEXT: checks that the single example on stdin fails, and that the output contains TEXT.
shows() {
	spec
	run -1 --separate-stderr evlog test cart.spec
	[[ ${lines[0]} == "not ok 1 - "* && ${lines[-1]} == 1..1 ]]
	[[ $output == *"$1"* ]] || {
		echo "$output"
		return 1
	}
	[ -z "$stderr" ]
}

# bats test_tags=quick
@test "passing examples are reported as ok, and the exit status is 0" {
	spec <<-'END'
	# An empty line and a comment are nothing.

	{"name":"one","given":[OPEN],"when":{"price":3},"then":[{"data":{"price":3}}]}
	{"name":"not into a closed one","when":{"price":3},"rejected":true}
	{"name":"with a reason","given":[],"when":{"price":3},"rejected":"is closed"}
	{"name":"the total","given":[OPEN],"when":{"price":3},"state":{"total":3,"open":true}}
	{"name":"only the type","given":[OPEN],"when":{"price":3},"then":[{"type":"Added"}]}
	{"name":"only a state","given":[OPEN],"state":{"open":true,"total":0}}
	{"given":[OPEN],"when":null,"then":[{"data":null}]}
	END
	run -0 --separate-stderr evlog test cart.spec
	[ -z "$stderr" ]
	diff - <(echo "$output") <<-'END'
	ok 1 - one
	ok 2 - not into a closed one
	ok 3 - with a reason
	ok 4 - the total
	ok 5 - only the type
	ok 6 - only a state
	ok 7 - 
	1..7
	END
}

@test "evlog test distinguishes large numbers that jq would round to the same value" {
	script add <<-'END'
	echo '{"type":"Paid","data":50000000014435121}'
	END
	spec <<<'{"when":1,"then":[{"data":50000000014435121}]}'
	evlog test cart.spec
	shows '#   got: [{"type":"Paid","data":{"number":"50000000014435121"}}]' \
	    <<<'{"when":1,"then":[{"data":50000000014435123}]}'
}

# bats test_tags=quick
@test "a failing example shows the expected and actual results, and exits 1" {
	shows '#   wanted: [{"type":"Added","data":{"price":4}}]
#   got: [{"type":"Added","data":{"price":3}}]' <<-'END'
	{"given":[OPEN],"when":{"price":3},"then":[{"type":"Added","data":{"price":4}}]}
	END
	shows '#   got: [{"type":"Added"' <<<'{"given":[OPEN],"when":{},"then":[]}'
	shows '#   wanted: [{"type":"Opened"}]' <<<'{"given":[OPEN],"when":{},"then":[OPEN]}'
	shows '#   wanted: [{"type":"Added"},{"type":"Added"}]' <<-'END'
	{"given":[OPEN],"when":{},"then":[{"type":"Added"},{"type":"Added"}]}
	END
	shows '#   got: a rejection: the cart is closed' <<<'{"when":{},"then":[]}'
	shows '#   got: a rejection: the cart is closed' <<<'{"when":{}}'
	shows '#   wanted: a rejection' <<<'{"given":[OPEN],"when":{},"rejected":true}'
	shows '#   wanted on stderr: open' <<<'{"when":{},"rejected":"open"}'
	shows '#   wanted the state: {"open":true,"total":1}
#   got: {"open":true,"total":0}' <<<'{"given":[OPEN],"state":{"open":true,"total":1}}'
}

@test "a failing example does not stop the other examples" {
	spec <<-'END'
	{"name":"a","given":[{"type":"Opened"}],"state":1}
	{"name":"b","given":[{"type":"Bad","data":"luck"}],"state":1}
	{"name":"c","given":[{"type":"Opened"}],"state":{"open":true,"total":0}}
	END
	run -1 evlog test cart.spec
	[ "$(grep -c '^not ok' <<<"$output")" -eq 2 ]
	[[ $output == *"ok 3 - c"*"1..3" ]]
	[[ $output == *"#   'cart.jq': sequence 00000000000000000001, type 'Bad': bad luck"* ]]
}

@test "a DECIDE that fails, prints garbage or hangs fails the example" {
	spec <<<'{"when":1}'
	script add <<<'exit 70'
	run -1 evlog test cart.spec
	[[ $output == *"'./add' exited with status 70"* ]]
	script add <<<'echo garbage'
	run -1 evlog test cart.spec
	[[ $output == *"'./add' line 1: "* ]]
	script add <<<'kill -9 $$'
	run -1 evlog test cart.spec
	[[ $output == *"signal 9"* ]]
	script add <<<'sleep 1000'
	run -1 evlog test cart.spec --timeout 5s
	[[ $output == *"took longer than 5000 ms"* ]]
	rm add
	run -1 evlog test cart.spec
	[[ $output == *"run './add': "* ]]
}

@test "evlog test fails an example if the fold program fails on an event that DECIDE emits" {
	script add <<<"printf '%s\\n' '{\"type\":\"Opened\"}' '{\"type\":\"Bad\",\"data\":1}'"
	shows "type 'Bad': bad 1" <<<'{"when":{},"then":[OPEN,{"type":"Bad"}]}'
}

@test "DECIDE gets the same input from test as from handle" {
	script add <<-'END'
	cat >input
	echo "$*" >args
	echo "${EVLOG_STORE-none}" >store
	END
	spec <<<'{"given":[OPEN,{"type":"Other"}],"when":{ "a" : 1.0 },"args":["x","y z"]}'
	evlog test cart.spec
	want='{"stream":"test","version":"1","state":{"open":true,"total":0}'
	[ "$(cat input)" = "$want"',"command":{"a":1.0}}' ]
	[ "$(cat args store | paste -sd '|')" = "x y z|none" ]
	spec <<<'{"args":["{\"sku\":7}"]}'
	evlog test cart.spec
	[ "$(jq -c '[.version, .command]' input)" = '["none",{"sku":7}]' ]
	spec <<<'{"args":["a","b"]}'
	evlog test cart.spec
	[ "$(jq -c .command input)" = '["a","b"]' ]
}

@test "given events get a sequence, version, subject, id and source, like stored events" {
	echo 'def init: []; def evolve($e): . + [$e];' >all.jq
	event='{"specversion":"1.0","source":"/x","id":"mine","type":"B","by":"me","data":[1]}'
	printf '{"evolve":"all.jq"}\n{"given":[{"type":"A"},%s],"state":0}\n' "$event" >all.spec
	run -1 evlog test all.spec
	sed -n 's/^#   got: //p' <<<"$output" >state
	jq -c '.[] | [.sequence, .streamversion, .subject, .id, .source, .by, .data]' state |
	    diff - <(cat <<-'END'
	["00000000000000000001","0","test","event-0","/evlog/test",null,null]
	["00000000000000000002","1","test","mine","/x","me",[1]]
	END
	)
}

@test "paths in the file are relative to it, and command-line paths to the working directory" {
	mkdir specs
	spec <<<'{"given":[OPEN],"when":{},"then":[{"type":"Added"}]}'
	mv cart.jq add cart.spec specs
	evlog test specs/cart.spec
	echo '{"type":"Mine"}' >line
	script mine <<<'cat line 2>/dev/null; cat ../line'
	run -1 evlog test specs/cart.spec -- ./mine
	[[ $output == *'got: [{"type":"Mine"}]'* ]]
	echo 'def init: {open: true}; def evolve($e): error("not this one");' >other.jq
	run -1 evlog test specs/cart.spec -e other.jq
	[[ $output == *"not this one"* ]]
	sed 1d specs/cart.spec | evlog test - -e specs/cart.jq -- specs/add
	run -0 evlog test "$PWD/specs/cart.spec"
}

@test "a setting in a specification file, including init, applies from its line onward" {
	script no <<<'echo never >&2; exit 13'
	spec <<-'END'
	{"given":[OPEN],"when":{},"then":[{"type":"Added"}]}
	{"decide":["./no"]}
	{"given":[OPEN],"when":{},"rejected":"never"}
	{"init":{"open":true,"total":7}}
	{"state":{"open":true,"total":7}}
	{"given":[{"type":"Added","data":{"price":1}}],"state":{"open":true,"total":8}}
	END
	evlog test cart.spec
}

@test "an invalid specification file exits 65 and names the line" {
	for line in 'no json' '[]' '{"thne":[]}' '{"given":{}}' '{"given":[{"data":1}]}' \
	    '{"given":[7]}' '{"then":{}}' '{"then":[1]}' '{"rejected":1}' '{"name":1}' \
	    '{"when":1,"then":[],"rejected":true}' '{"when":1,"then":[],"rejected":"x"}' \
	    '{"args":"x"}' '{"args":[1]}' '{"decide":[]}' '{"decide":"x"}' '{"evolve":1}' \
	    '{"evolve":"cart.jq","name":"x"}'; do
		spec <<<"$line"
		run -65 --separate-stderr evlog test cart.spec
		[[ $stderr == "evlog: 'cart.spec' line 2: "* ]] || {
			echo "$line: $stderr"
			return 1
		}
	done
	spec </dev/null
	run -65 --separate-stderr evlog test cart.spec
	[[ $stderr == *"no example"* ]]
	echo '{"when":1}' >cart.spec
	run -65 evlog test cart.spec -e cart.jq
	run -64 evlog test cart.spec -- ./add
	run -66 evlog test none.spec
	run -64 evlog test
	spec <<<'{"state":1}'
	rm cart.jq
	run -66 evlog test cart.spec
}

@test "example names and rejection messages cannot inject lines into the TAP output" {
	spec <<<'{"name":"a # skip\nok 7 - b","state":{"open":false,"total":0}}'
	run -0 evlog test cart.spec
	[ "$output" = "ok 1 - a   skip ok 7 - b"$'\n'1..1 ]
	script add <<<'printf "first\nnot ok 2 - second\n" >&2; exit 13'
	shows '#   got: a rejection: first
#   not ok 2 - second' <<<'{"when":{}}'
}

@test "test starts only two jq processes for any number of examples" {
	mkdir bin
	printf '#!/bin/bash\necho x >>"%s/starts"\nexec %s "$@"\n' "$PWD" "$(type -P jq)" >bin/jq
	chmod +x bin/jq
	for ((i = 0; i < 50; i++)); do
		echo '{"given":[{"type":"Opened"}],"state":{"open":true,"total":0}}'
	done | spec
	PATH=$PWD/bin:$PATH evlog test cart.spec
	[ "$(lines_in starts)" -eq 2 ]
}

@test "evlog test passes the shop's specifications, and fails after a bug is added to the cart" {
	cp -r "$BATS_TEST_DIRNAME/../../examples/shop" .
	for file in shop/*.spec.jsonl; do
		evlog test "$file"
	done
	sed -i 's/reject("the cart is closed")/empty/' shop/cart.jq
	run -1 evlog test shop/cart.spec.jsonl
	[[ $output == *"not ok 3 - nothing goes into a closed cart"* ]]
}

@test "test exits with status 74 if its output goes to a full disk" {
	spec <<<'{"state":{"open":false,"total":0}}'
	run -74 bash -c 'evlog test cart.spec >/dev/full'
}
