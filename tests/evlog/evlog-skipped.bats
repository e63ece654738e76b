# evlog never skips or loses an event without a warning, and correct use causes no warning.

load lib/evlog

setup() {
	evlog_setup
	evlog init
	echo '{upsert: "a", key: {id: .subject}, add: {n: .data.n}}' >a.jq
	echo 'create table a(id primary key, n);' >a.sql
	echo 'def init: 0; def evolve($e): . + 1;' >count.jq
	fill a 1 5
}
teardown() { evlog_teardown; }

is_silent() {
	run -0 --separate-stderr "$@"
	[ -z "$stderr" ]
}

# warns TEXT COMMAND...: checks that the command succeeds with one warning, which contains TEXT.
warns() {
	run -0 --separate-stderr "${@:2}"
	[[ $stderr == *"$1"* && ${#stderr_lines[@]} = 1 ]]
}

expire() {
	evlog retain "$1" --max-count 2
	evlog compact -q
}

project_both() {
	evlog project p -j a.jq --into sqlite:db --schema a.sql "$@"
	evlog project f -j a.jq --into file:m "$@"
}

# bats test_tags=quick
@test "compact keeps a consumer's unread events even if the consumer has never succeeded" {
	fill b 1 5
	run -1 evlog consume c b -- false
	run -127 evlog consume c a -- ./missing
	[ "$(evlog cursor lag c)" = 10 ]
	expire '*'
	[ "$(evlog consume c a -- cat | wc -l)" = 5 ]
	[ "$(numbers 'b*')" = '4 5' ]
	run -78 evlog consume c b -- cat
}

@test "a failed consumer no longer blocks compaction once a group of the same name has run" {
	run -1 evlog consume c a -- false
	for k in 1 2; do evlog consume c a --group $k/2 -- cat; done
	expire a
	[ "$(numbers 'a*')" = '4 5' ]
}

# bats test_tags=quick
@test "compact keeps a projection's unread events even if the projection has never succeeded" {
	echo text >file
	for target in sqlite:file file:file cmd:false "postgresql:///db?host=$PWD"; do
		run ! evlog project "${target%%:*}" a -j a.jq --into "$target"
		[ "$(evlog cursor lag "${target%%:*}")" = 5 ]
	done
	echo '{' >bad.jq
	run -65 evlog project p -j bad.jq --into cmd:cat
	expire a
	[ "$(evlog project p a -j a.jq --into cmd:cat | wc -l)" = 5 ]
}

@test "a model that was removed is not silently built again from a compacted log" {
	project_both a
	expire a
	rm -r db m
	run project_both a
	[[ $status -eq 78 && $output == *"the first events of 'a' have expired"* ]]
}

@test "a rebuild refuses the model of another store" {
	project_both
	EVLOG_STORE=other fill a 1 1
	run -78 project_both -s other --rebuild
	[ "$(sqlite3 db 'select n from a') $(jq .n m/a/a.json)" = '15 15' ]
}

@test "cursor rm makes a projection start over only if its target is a command" {
	project_both
	evlog project c -j a.jq --into cmd:cat
	echo '| .' >>a.jq
	for name in p f c; do evlog cursor rm $name; done
	run -78 project_both
	[ "$(evlog project c -j a.jq --into cmd:cat | wc -l)" = 5 ]
}

# bats test_tags=quick
@test "compaction keeps the selected events for group members that have never run" {
	for stream in a{1..7} b; do fill "$stream" 1 5; done
	evlog consume g 'a*' --group 1/2 -- cat >seen
	warns "consumer 'g@2-2'" expire '*'
	[ "$(numbers 'b*')" = '4 5' ]
	evlog consume g 'a*' --group 2/2 -- cat >>seen
	[ "$(wc -l <seen)" = 40 ]
	is_silent evlog compact -q
}

# bats test_tags=quick
@test "a failed consume does not modify a cursor that cursor set has just created" {
	evlog cursor set c 1
	evlog cursor ls >before
	run -1 evlog consume c 'a*' -- false
	evlog cursor ls | diff before -
	evlog cursor ls --json | jq -e .waiting_since
	evlog consume c a --status-fd 4 -- true 4>status
	grep '"try":1' status
}

@test "a projection into a cmd: target refuses a replay if compact has removed events" {
	is_silent evlog project p a -j a.jq --into cmd:cat
	expire a
	evlog cursor set p 0
	run -78 evlog project p a -j a.jq --into cmd:cat
}

@test "an age without a unit is refused if it decides what is removed" {
	export SAGARUN_STORE=$PWD/sagas SAGARUN_KEYS=$PWD/keys
	sagarun run first -i first -- true
	run -64 evlog retain a --max-age 90
	[[ $output == *"write '90d' for days, or '90s' for seconds"* ]]
	run -64 sagarun gc --older 0.001
	run -64 sagarun work --drain --keep 7 queue -- true
	sagarun status first
	is_silent evlog retain a --max-age 90s
	is_silent sagarun gc --older 0
}

# bats test_tags=quick
@test "importing the exports of several stores skips their retention rules" {
	for host in x y; do
		mkdir $host
		EVLOG_STORE=$host/s fill $host 1 50
		EVLOG_STORE=$host/s expire '*'
		evlog export -s $host/s >exported
		is_silent evlog import exported
	done
	evlog compact -q
	[ "$(numbers --all)" = '1 2 3 4 5 49 50 49 50' ]
}
