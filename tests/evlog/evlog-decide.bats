# The jq functions decide and reject in `evlog handle` and `evlog test`.

load lib/evlog

setup() {
	evlog_setup
	evlog init
}

# define BODY [HEADER]: writes a program whose state is the number of events.
define() {
	printf '%s\n' "${2-}" 'def init: 0; def evolve($e): . + 1;' "def decide: $1;" >a.jq
	printf '# The file ends without a newline.' >>a.jq
}

# exits_with STATUS [OPTION]...: checks the exit status of handle with two versions of jq: the newer
# one from `make deps`, and the system's.
exits_with() {
	PATH=${quick_jq%/*}:$PATH run "-$1" evlog handle a -e a.jq "${@:2}"
	run "-$1" evlog handle a -e a.jq "${@:2}"
}

store_is_empty() { [ "$(evlog head)" -eq 0 ]; }

# bats test_tags=quick
@test "the jq function decide gets the same input as a handler, and its events are appended" {
	define '{type: "A", data: .}, {type: "B"}'
	exits_with 0 -i first -d n:=1
	[ "$(evlog version a)" = 1 ]
	[ "$(evlog get a@0 -o data)" = \
	    '{"stream":"a","version":"none","state":0,"command":{"n":1}}' ]
	define '{type: "A", data: .command}'
	run -0 evlog handle a -e <(cat a.jq) --dry-run
	[ "$output" = '{"type":"A","data":[]}' ]
	define empty
	exits_with 0
	[ "$(evlog version a)" = 1 ]
}

@test "reject() in decide cannot be caught, and discards the events emitted before it" {
	for body in 'reject("no")' 'reject("no")?' '(reject("no") // {type: "B"})' \
	    'try reject("no") catch {type: "B"}' '(1? | reject("no"))'; do
		define "{type: \"A\"}, $body"
		exits_with 13 -i first
		[ "$output" = no ]
	done
	for reason in null empty '{a: 1}'; do
		define "reject($reason)"
		exits_with 13
	done
	store_is_empty
}

@test "an error in decide is a failure, and discards earlier events" {
	for body in 'error("no")' 'error(null)' '(null | error)' '1 + "a"' unknown 'if' halt \
	    halt_error 'reject(1 + "a")' null true '{data: 1}'; do
		define "{type: \"A\"}, $body"
		exits_with 65 -i first
	done
	# With --init and no events, the fold does not compile the file first.
	define 'if'
	exits_with 65 --init 0 --status-fd 1
	[[ $output == *'line 3'*'"status":65'* ]]
	store_is_empty
}

@test "decide can catch its own errors, and break out of a loop" {
	define 'label $out | {type: (try error("A") catch .)}, break $out'
	exits_with 0 --dry-run
	[ "$output" = '{"type":"A"}' ]
	# This is the manual's workaround for jq 1.6.
	define '["1" | tonumber?][] | error("later")'
	exits_with 65
}

@test "handle fails if the jq program does not define decide, or calls reject in evolve" {
	echo 'def init: 0; def evolve($e): .;' >a.jq
	exits_with 64
	echo '# decide' >>a.jq
	exits_with 65
	[[ $output == *'decide/0 is not defined'* ]]
	define empty
	exits_with 64 --
	echo 'def init: 0; def evolve($e): reject("no"); def decide: empty;' >a.jq
	exits_with 65
}

@test "a jq program with decide can define its own reject function and import modules" {
	define '{type: "A", data: [1, 2 | reject(. == 1)]}' 'def reject(f): select(f | not);'
	exits_with 0 --dry-run
	[ "$output" = '{"type":"A","data":[2]}' ]
	define '"no" | reject' 'def reject: halt_error(13);'
	exits_with 13
	echo 'def why: "no";' >m.jq
	define 'reject(m::why)' $'# a; "\nmodule {a: "#\\";"}; \nimport "m" as m;'
	exits_with 13
	[ "$output" = no ]
}

@test "handle exits 65 if the decision depends on a large number that jq rounds" {
	local big=9007199254740993
	define '{type: "A", data: (.command.n + 2)}'
	exits_with 65 -d n:=$big
	[[ $output == *".command.n is $big, which jq rounds"* ]]
	define 'if .command.n - .command.m == 0 then reject("equal") else empty end'
	exits_with 65 -d n:=$big -d m:=$((big - 1))
	exits_with 13 -d n:=$big -d m:=$big
	exits_with 0 -d n:=$big -d m:=1
	define '{type: "A", data: .command.n}'
	for path in "${quick_jq%/*}:$PATH" "$PATH"; do
		PATH=$path run evlog handle a -e a.jq --dry-run -d n:=$big
		[[ $status == 65 || $output == *":$big}" ]]
	done
}

@test "handle times out if the jq function decide never returns" {
	define 'def loop: loop; loop'
	exits_with 124 --init 0 --timeout 100ms
}

@test "concurrent handle commands never append more events than the decide function allows" {
	define 'if .state < 3 then {type: "A"} else reject("full") end'
	run -123 xargs -P 6 -n 1 evlog handle a -e a.jq -i < <(seq 6)
	[ "$(grep -o full <<<"$output" | wc -l)" -eq 3 ]
	[ "$(evlog version a)" = 2 ]
}

@test "evlog test calls the decide function, and does not treat its error as a rejection" {
	define 'if .command + 1 > 1 then {type: "A"} else reject("too small") end'
	printf '%s\n' '{"when":0,"rejected":"small"}' '{"when":1,"then":[{"type":"A"}],"state":1}' \
	    '{"given":[{"type":"A"}],"state":1}' >spec
	evlog test spec -e a.jq
	echo '{"when":"text","rejected":true}' >spec
	run -1 evlog test spec -e a.jq
	[[ $output == *'cannot be added'* ]]
	# A program takes precedence over the function.
	evlog test spec -e a.jq -- sh -c 'exit 13'
}

# bats test_tags=quick
@test "handle reports a duplicate, not a rejection, if another process ran the command meanwhile" {
	define '{type: "A"}'
	printf '#!/bin/sh\nevlog handle -q a -e a.jq -i twin --command request\nexit 1\n' >late
	chmod +x late
	echo 1 >request
	run -0 evlog handle a -e a.jq -i twin --command request -- ./late
	[ "$(jq .duplicate <<<"$output")" = true ]
	[ "$(evlog version a)" = 0 ]
}

@test "handle fails and suggests --command - if the command was piped in without that option" {
	define '{type: "Set", data: {email: .command.email}}'
	exits_with 65 -i first <<<'{"email":"a"}'
	[[ $output == *'--command -'* ]]
	store_is_empty
}

define_stock() {
	cat >a.jq <<-'END'
		def init: 0; def evolve($e): . + $e.data.qty;
		def decide: {type: "Received", data: .command};
	END
}

# bats test_tags=quick
@test "handle refuses events that its evolve cannot apply, so the stream stays usable" {
	define_stock
	exits_with 65 -i first -d qty=10
	[[ $output == *'nothing was appended'*"'a.jq'"*"type 'Received'"*'cannot be added'* ]]
	exits_with 65 --dry-run -d qty=10
	exits_with 65 --init 1 -- echo '{"type":"Received","data":{"qty":"10"}}'
	store_is_empty
	evlog handle a -e a.jq -q -i first -d qty:=5
	exits_with 65 -d qty=10
	[ "$(evlog fold a -e a.jq)" = 5 ]
}

@test "handle refuses all events if evolve drops the last event, or its state is too deep" {
	for body in 'if $e.data < 600 then . else empty end' \
	    'reduce range($e.data / 9) as $i (0; [.])'; do
		echo "def init: 0; def evolve(\$e): $body;" >a.jq
		echo 'def decide: {type: "T", data: range(601)};' >>a.jq
		exits_with 65
		store_is_empty
	done
}

# bats test_tags=quick
@test "before the commit, evolve gets the ids, versions and attributes of the new events" {
	fill a 1 2
	evlog rm -q a
	cat >a.jq <<-'END'
		def init: 3;
		def evolve($e): if $e.streamversion == "\(.)" and $e.id == "c:\(. - 3)"
		    and $e.subject == "a" and $e.user == "u" and $e.time > "2" and $e.sequence > "0"
		    then . + 1 else error($e) end;
		def decide: {type: "A"}, {type: "B"};
	END
	evlog handle a -e a.jq -q -i c -m user=u
	[ "$(evlog fold a -e a.jq)" = 5 ]
}

# bats test_tags=quick
@test "handle does not apply a duplicate twice, unless its stream was deleted in between" {
	cat >a.jq <<-'END'
		def init: 0; def evolve($e): if . > 0 then error("exists") else 1 end;
		def decide: {type: "Created", id: .command.id};
	END
	evlog handle a -e a.jq -q -d id=x
	run -0 evlog handle a -e a.jq -d id=x
	[ "$(jq .duplicate <<<"$output")" = true ]
	evlog rm -q a
	evlog handle a -e a.jq -q -d id=y
	run -65 evlog handle a -e a.jq -d id=x
}

# bats test_tags=quick
@test "after a conflict, the state does not include the events that were not committed" {
	define_stock
	cat >decide <<-'END'
		#!/bin/sh
		jq .state >>states
		[ "$(wc -l <states)" -gt 2 ] || evlog append a -q -t Received -d qty:=1
		echo '{"type":"Received","data":{"qty":100}}'
	END
	chmod +x decide
	evlog handle a -e a.jq -q -- ./decide
	[ "$(xargs <states)" = '0 1 2' ]
}
