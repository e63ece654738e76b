# The option -d of append and handle, and the advice for common mistakes in passing data.

load lib/evlog

setup() {
	evlog_setup
	evlog init
	echo 'def init: 0; def evolve($e): .; def decide: {type: "T", data: .command};' >copy.jq
}

last_data() { evlog read a -r -n 1 -o data; }
on_terminal() { script -qec "$1" /dev/null </dev/null; }

# bats test_tags=quick
@test "-d NAME=TEXT stores a string, and -d NAME:=JSON stores numbers without rounding" {
	evlog append a -t T -d n=102 -d e= -d 'q=a:=b="c"' -d $'l=x\n' -d a:b=@f --data 'j:="x=y"'
	[ "$(last_data)" = '{"n":"102","e":"","q":"a:=b=\"c\"","l":"x\n","a:b":"@f","j":"x=y"}' ]
	evlog append a -t T -d $'n:= [123456789012345678901234567890,\n 1.10, 1e999]'
	[ "$(last_data)" = '{"n":[123456789012345678901234567890,1.10,1e999]}' ]
	run -0 evlog append -q a -t T -d type=U -d data=1 -d specversion=1.0
	[ -z "$output" ]
	[ "$(last_data)" = '{"type":"U","data":"1","specversion":"1.0"}' ]
}

@test "-d refuses invalid arguments and repeated names" {
	for bad in '' x =1 :=1 x:= 'x:= ' x:=ann x:=007 'x:=1,"y":2' 'x:={"a":1,"a":2}' \
	    $'x=\xff' $'\xff=x' '{"url":"?a=b"}' 'o"k=2' 'o"k:=2'; do
		run -64 evlog append a -t T -d 'o"k=1' -d "$bad"
		run -64 evlog handle a -e copy.jq -d 'o"k=1' -d "$bad"
	done
	run -1 evlog read a
}

@test "-d exits with status 64 without a type, or together with another source of data" {
	run -64 evlog append a -d x=1
	for other in - file --raw --text --batch; do
		run -64 evlog append a -t T -d x=1 "$other"
	done
	run -64 evlog handle a -e copy.jq -d x=1 --command -
	run -64 evlog handle a -e copy.jq -d x=1 -- true 1
}

@test "-d works with ids, expected versions and a handler program" {
	evlog append a -t T -x none -i 7 -d x=7
	evlog append a -t T --id-from .x -d x=7 | grep '"duplicate":true'
	run -11 evlog append a -t T -i 7 -d x:=7
	run -10 evlog append a -t T -x none -d x=8
	printf '#!/bin/sh\ncat >input\n' >handler
	chmod +x handler
	evlog handle a -e copy.jq -d x:=9007199254740993 -- ./handler
	grep -F '"command":{"x":9007199254740993}' input
}

@test "-d leaves standard input to the surrounding loop" {
	seq 3 | while read -r n; do
		evlog append a -t T -d n:="$n"
		evlog handle a -e copy.jq -d n:="$n"
	done
	[ "$(evlog read a | jq -j .data.n)" = 112233 ]
}

@test "random names and values survive -d unchanged" {
	python3 - "${SEED:-1}" <<'END'
import json, random, subprocess, sys

random.seed(sys.argv[1])
pieces = [*"\"'\\\n\r\t\x01\x7f {}[],:=@$-a1\xe9\u2028\U0001f600", ":=", "null", "\\u0000"]

def text():
    return "".join(random.choices(pieces, k=random.randrange(12)))

for verb in [["append", "-t", "T"]] * 20 + [["handle", "-e", "copy.jq"]] * 4:
    data, options = {}, []
    for i in range(random.randrange(1, 100)):
        name = f"k{text().replace('=', '')}_{i}"
        value = data[name] = random.choice([text(), [i, {text(): text()}]])
        value = "=" + value if isinstance(value, str) else ":=" + json.dumps(value, indent=1)
        options += ["-d", name + value]
    subprocess.check_call(["evlog", *verb, "-q", "a", *options])
    stored = json.loads(subprocess.check_output("evlog read a -r -n 1 -o data".split()))
    assert list(stored.items()) == list(data.items()), options
END
}

@test "an append without events succeeds silently" {
	run -0 evlog append a -t T -x none </dev/null
	[ -z "$output" ]
}

@test "append -x 0 to a new stream fails, and suggests -x none only on a terminal" {
	run -10 evlog append a -t T -x 0 -d x=1
	[ "$output" = '{"stream":"a","expected":"0","actual":"none"}' ]
	needs_terminal
	run -10 on_terminal 'evlog append a -t T -x 0 -d x=1'
	[[ $output == *'use -x none'* ]]
}

@test "evlog prints a hint if JSON or jq code is given in place of a file name" {
	run -66 evlog append a -t T '{"a":1}'
	[[ $output == *'-d NAME=TEXT'* ]]
	run -66 evlog fold a -e "$(cat copy.jq)"
	[[ $output == *'not a jq program'* ]]
	run -66 evlog project p -j '{upsert: "t"}' --into file:model
	[[ $output == *'not a jq program'* ]]
	run -66 evlog fold a -e missing.jq
	[[ $output != *'not a jq program'* ]]
}
