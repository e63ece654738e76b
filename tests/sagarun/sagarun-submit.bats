# sagarun submit, and how list and status show jobs.

tests=$(dirname "$(realpath "$BATS_TEST_FILENAME")")
load "$tests/lib/jobs"
load "$tests/../lib/faults"

setup() { jobs_setup; }
teardown() { jobs_teardown; }

# bats test_tags=quick
@test "submit prints a new id for each job, and the jobs stay queued until a worker runs them" {
	run -0 --separate-stderr sagarun submit t one
	[[ $stderr == *"no worker for 't' has been started yet"* ]]
	local first=$output
	run -0 --separate-stderr sagarun submit -q t one
	[[ -z $stderr && $output != "$first" ]]
	is "$first" queued
	drain t -- ./note
	did one one
	is "$output" committed
	run -0 --separate-stderr sagarun submit t two
	[ -z "$stderr" ]
}

@test "submit creates a missing store for a new job, but not to resubmit an existing job" {
	fails_with 66 'no sagas at' sagarun submit -s other --failed
	fails_with 66 'no sagas at' sagarun submit -s other --again -i a
	submit a -s other t
	[[ $(sagarun list -s other) == 'a '* ]]
	has_ids
}

@test "a repeated id queues nothing, before or after the job has run" {
	submit a t x -p m=1 -p n=2 --tag u --tag v
	run -0 --separate-stderr sagarun submit -i a t x -p n=2 -p m=1 --tag v --tag u --in 1h
	[[ $output == a && $stderr == *"'a' had been submitted before"*--again* ]]
	drain --tag u --tag v t -- ./note
	run -0 sagarun submit -q --json -i a t x -p m=1 -p n=2 --tag u --tag v --priority 3
	[ "$output" = '{"id":"a","new":false}' ]
	drain --tag u --tag v t -- ./note
	did x
	[ "$(sagarun submit --json -i b t)" = '{"id":"b","new":true}' ]
}

@test "submit exits with status 5 if the id belongs to a different job or to an ordinary saga" {
	submit a t x
	local words
	for words in 'u x' 't y' t 't x -p n=1' 't x --tag gpu' '-- true'; do
		# shellcheck disable=SC2086 # the words are arguments
		fails_with 5 "'a' already exists with a different" sagarun submit -i a $words
		[ -z "$output" ]
	done
	[ "$(events a | wc -l)" -eq 1 ]
	define "$(step a)"
	sagarun run s.json -i plain
	fails_with 5 'already exists' sagarun submit -i plain s
	fails_with 5 "'plain' was not submitted as a job" sagarun submit --again -i plain
}

@test "concurrent submissions of one id queue one job, and those with other arguments exit 5" {
	local i pids=() accepted=0
	for i in 0 1 2 3 4 5; do
		sagarun submit -q --json -i a t $((i % 2)) >"out$i" 2>"err$i" 3>&- &
		pids+=($!)
	done
	for i in "${pids[@]}"; do
		if wait "$i"; then accepted=$((accepted + 1)); else [ $? -eq 5 ]; fi
	done
	[ "$accepted" -eq 3 ]
	[ "$(cat out? | grep -c '"new":true')" -eq 1 ]
	[ "$(events a | wc -l)" -eq 1 ]
}

@test "--again replaces only a job that has ended" {
	submit a t x --priority 7
	run -0 --separate-stderr sagarun submit --again -i a
	[[ $stderr == *'not ended yet'* ]]
	fails_with 5 'already exists' sagarun submit --again -i a t y
	drain t -- ./note
	submit a --again
	job_has a '.state == "queued" and .priority == 7 and .params == {arg: "x"}'
	drain t -- ./note
	submit a --again t y
	submit new --again t z
	drain t -- ./note
	did x x y z
	fails_with 66 nosuch sagarun submit --again -i nosuch
}

@test "--again and --keep remove no saga that is not part of the job" {
	define "$(step a)"
	sagarun run s.json -i x.command
	sagarun run s.json -i plain
	fails_with 5 'is not a job' sagarun submit --again -i plain t y
	fails_with 5 'is not a job' sagarun submit -i plain t y
	submit x t one
	drain t -- ./note
	submit x --again
	has_ids plain x x.command
	start_worker --keep 0 t -- ./note
	wait_for 60 has_ids plain x.command
	did a a one one
}

@test "--again also repeats the inner saga of a job" {
	define_inner "$(step i)"
	define '{"id":"in","saga":"inner.json"}'
	submit a s
	start_worker s.json
	await a
	has_ids a a.in
	submit a --again
	await a
	did i i
}

@test "--failed submits rolled back jobs again, but no cancelled or committed job" {
	submit bad t 1 --priority 2 --tag gpu
	submit good t 0
	submit cancelled t 1
	submit other u 1
	sagarun abort cancelled --why 'not needed'
	define '{"id":"a","run":"false"}'
	run -1 sagarun run s.json -i plain
	exits_with 1 drain --tag gpu t -- sh -c 'exit "$1"' sh
	exits_with 1 drain u -- false
	run -0 sagarun submit --failed t
	[ "$output" = bad ]
	job_has bad '.state == "queued" and .priority == 2 and .tags == ["gpu"]'
	run -0 sagarun submit --failed --priority -4 --tag big --in 1h
	[ "$output" = other ]
	job_has other '.priority == -4 and .tags == ["big"] and .at and .params.arg == "1"'
	run -0 sagarun submit --failed
	[ -z "$output" ]
	[ "$(ids queued)" = 'bad other' ]
}

@test "--failed reports stuck jobs, and leaves them stuck" {
	submit a t
	exits_with 3 drain --once t -- sh -c 'kill -KILL $$'
	run -0 --separate-stderr sagarun submit --failed
	[[ -z $output && $stderr == *'1 stuck job is not submitted again'* ]]
	is a stuck
}

@test "--in and --at delay a job until the clock has passed that time" {
	submit hour t hour --in 1h
	submit day t day --at "@$((EPOCHSECONDS + 86400))"
	submit past t past --at 2020-01-02T03:04Z
	job_has past '.at == "2020-01-02T03:04:00.000000Z"'
	drain t -- ./note
	did past
	with_faulty_disk sagas start_worker t -- ./note
	wait_for 60 worker_is_ready
	set_disk_faults sagas 'wall 7200'
	await hour
	did past hour
	is day queued
}

@test "jobs start by priority, then by age" {
	submit z t low --priority -1000
	submit y t first
	submit x t second --priority 0
	submit w t high --priority 1000
	submit v t raised --priority 1
	drain t -- ./note
	did high raised first second low
}

@test "a worker takes a job only if it has all tags of the job; its host name is a tag" {
	submit both t both --tag gpu --tag big
	submit gpu t gpu --tag gpu
	submit host t host --tag "$HOSTNAME"
	drain t -- ./note
	did host
	drain --tag gpu t -- ./note
	did host gpu
	drain --tag big --tag spare --tag gpu t -- ./note
	did host gpu both
}

@test "--lines ignores a byte order mark, carriage returns and empty lines" {
	printf '\xef\xbb\xbfone\r\n\r\n\n two words \r\nlast' >input
	sagarun submit -q --json t --lines -p n=1 <input >accepted
	[ "$(jq -sc 'map(.line)' accepted)" = '[1,4,5]' ]
	drain t -- sh -c './note "<$1>$SAGA_PARAM_n"' sh
	did '<one>1' '< two words >1' '<last>1'
	run -0 sagarun submit t --lines </dev/null
	[ -z "$output" ]
}

@test "-0 keeps newlines, carriage returns and a byte order mark in the arguments" {
	printf '\xef\xbb\xbfa\nb\0c\r\0' >input
	[ "$(sagarun submit -q t -0 <input | wc -l)" -eq 2 ]
	drain t -- sh -c 'printf "%s\0" "$@" >>got' sh
	cmp input got
}

@test "a bad line ends the input with status 65, and the output lists the accepted jobs" {
	local bad
	for bad in 'a\0b:NUL character; use -0' '%65537s:longer than 65536'; do
		remove_store
		# shellcheck disable=SC2059 # the bad line is a format
		printf "one\n\ntwo\n${bad%%:*}\nthree\n" >input
		fails_with 65 "${bad#*:}" sagarun submit -q t --lines <input
		[[ $stderr == *'line 4: '*'2 earlier jobs were accepted'* ]]
		has_ids "$(sort <<<"$output" | paste -sd ' ')"
		[ "${#lines[@]}" -eq 2 ]
	done
}

@test "a line of the maximum length reaches the command, and an endless line is refused" {
	printf '\xef\xbb\xbf%65536s\r\n' x | sagarun submit -q t --lines
	drain t -- sh -c './note ${#1}' sh
	did 65536
	fails_with 65 'line 1: ' timeout 60 sagarun submit t --lines </dev/zero
}

@test "--lines with -i derives each id from its line, so a repeat submits only the new lines" {
	run -0 sagarun submit -q t --lines -i day <<<$'a\nb\na'
	local a=${lines[0]} b=${lines[1]}
	[[ $a == day-* && $a != "$b" && ${lines[2]} == "$a" ]]
	run -0 --separate-stderr sagarun submit t --lines -i day <<<$'b\nc\na'
	[[ ${lines[0]} == "$b" && ${lines[2]} == "$a" && $stderr == *'2 of 3 jobs had been'* ]]
	fails_with 5 'line 2: ' sagarun submit t --lines -i day -p n=1 <<<$'d\na\ne'
	[[ ${#lines[@]} -eq 1 && $stderr == *'1 earlier job was accepted'* ]]
	drain t -- ./note
	did a b c d
}

@test "--lines accepts more jobs than fit into one commit" {
	seq 5000 | sagarun submit -q t --lines >accepted
	[ "$(sort -u accepted | wc -l)" -eq 5000 ]
	evlog read --all -t SagaSubmitted -o data | cut -d '"' -f 10 | cmp - <(seq 5000)
}

@test "the jobs of a slow producer are accepted and run before its input ends" {
	local producer submitter
	start_worker t -- ./note
	mkfifo input
	sagarun submit -q t --lines <input >accepted 3>&- &
	submitter=$!
	started "$submitter"
	exec {producer}>input
	printf 'one\ntw' >&"$producer"
	await_line one
	wait_for 60 test -s accepted
	echo o >&"$producer"
	exec {producer}>&-
	wait "$submitter"
	await - <accepted
	did one two
}

@test "submit rejects parameters that do not match the definition that a worker last loaded" {
	define '{"id":"a","run":["./note","${params.n}${params.d}"]}' \
	    '"params":{"n":{},"d":{"default":"-secret"}}'
	drain s.json
	fails_with 64 "'s' has no parameter 'm'" sagarun submit s -p n=1 -p m=2
	fails_with 64 'missing -p n=VALUE' sagarun submit s
	fails_with 65 "line 1: 's' has no parameter 'arg'" sagarun submit s -p n=1 --lines <<<x
	has_ids
	[[ $(evlog read --all) != *secret* ]]
	submit a s -p n=0 -p n=1
	drain s.json
	did 1-secret
	drain s -- true
	submit b s -p m=2
}

@test "submit --wait prints the jobs' outputs instead of their ids, and fails if a job fails" {
	start_worker --output t -- sh -c 'echo "<$1>"; [ "$1" != bad ]' sh
	run -0 timeout 60 sagarun submit -q --wait t --lines <<<$'a\nb'
	[ "$output" = $'<a>\n<b>' ]
	run -0 timeout 60 sagarun submit -q --wait --json -i c t c
	jq -e '.id == "c" and .output == "<c>"' <<<"$output"
	run -0 timeout 60 sagarun submit -q --wait -i c t c
	[ "$output" = '<c>' ]
	fails_with 1 '(t bad) failed' timeout 60 sagarun submit --wait t bad
	fails_with 65 'line 2: ' timeout 60 sagarun submit --wait t --lines < <(printf 'd\n\0')
	[ "$output" = '<d>' ]
}

@test "submit refuses a duration after --wait that would become the job's name" {
	start_worker t -- ./note
	usage_errors submit <<<"--wait 10m t | 'sagarun wait -w 10m -'"
	timeout 60 sagarun submit t --wait 10m
	sagarun submit t advised | sagarun wait -w 10m -
	did 10m advised
}

@test "submit explains each mistake in its command line, and queues nothing" {
	# shellcheck disable=SC2034 # the table uses them
	local long tags params bad=$'\xff'
	# shellcheck disable=SC2034
	long=$(printf %065537d 0) tags=$(echo --tag=t{1..17}) params=$(echo -pp{1..300}=1)
	usage_errors submit <<-'END'
	-q | missing NAME
	--again -i a -p n=1 | missing NAME
	t --nosuch | --nosuch
	a/b | 'a/b' is not the name of a job
	t -i a/b | 'a/b' is not a valid id
	t -- a b | a job takes one argument
	t a b | 'b'
	t "$long" | the argument: it is longer than 65536 bytes
	-- echo "$bad" | word 2 of the command: it is not UTF-8
	t -p n | not of the form NAME=VALUE
	t -p a-b=1 | 'a-b' is not a valid name
	t $params | a job may have at most
	t x -p arg=y | given twice
	t --lines -p arg=y | given twice
	t x --lines | the arguments come from standard input
	t --lines -i "${long:0:120}" | with --lines, the id may have at most
	t --priority 1001 | from -1000 to 1000
	t --priority -1001 | from -1000 to 1000
	t --priority high | from -1000 to 1000
	t --at 10m | for a delay, use --in
	t --at 2030-13-45 | 2030-13-45
	t --in soon | soon
	t --in 1h --at 2030-01-01 | only one of --at and --in
	t --tag 'a b' | not a valid tag
	t $tags | at most 16 tags
	t --again | --again needs -i ID
	--failed -i a | --failed submits jobs as they were
	--failed t x | --failed submits jobs as they were
	END
	has_ids
}

@test "on a full disk submit exits with status 74 and prints no id" {
	set_disk_faults sagas 'full 0'
	fails_with 74 'o space' with_faulty_disk sagas sagarun submit -q -i a t x
	[ -z "$output" ]
	submit a t x
	drain t -- ./note
	did x
}

@test "submit prints no id if the sync fails" {
	set_disk_faults sagas fail
	run ! --separate-stderr with_faulty_disk sagas sagarun submit -q t x
	[[ -z $output && -n $stderr ]]
}

@test "list and status show queued, running and failed jobs with their worker" {
	submit bad u x
	exits_with 1 drain u -- false
	submit busy t busy
	local year=$(($(date +%Y) + 2))
	submit later t later -p n=1 --priority 5 --tag gpu --at "$year"-01-01T00:00Z
	start_worker t -- ./gate
	await_line busy
	[[ $(sagarun list --state running) == 'busy '*" running "*"  $HOSTNAME:$worker  busy" ]]
	[[ $(sagarun list --state queued) == 'later '*' queued '*'  -  later n=1' ]]
	[[ $(sagarun list --state failed) == 'bad '*' undone '*"  $HOSTNAME:"*'  x' ]]
	job_has busy ".worker == \"$HOSTNAME:$worker\" and .no_worker_since == null"
	[[ $(sagarun status busy) == *"worker: $HOSTNAME:$worker"$'\n'* ]]
	diff - <(sagarun status later) <<-END
	t later: queued
	job: t later n=1
	priority: 5
	tags: ["gpu"]
	not before: $year-01-01T00:00:00.000000Z
	END
	[[ $(sagarun log busy) == *'t was submitted by '*"t begins on $HOSTNAME:$worker"* ]]
}

@test "status and list --json report a due job that no worker takes" {
	submit a t
	submit b t --tag gpu
	[[ $(sagarun status a) == *"no worker is running for 't'; start 'sagarun work'"* ]]
	job_has a .no_worker_since
	start_worker t -- true
	await a
	[[ $(sagarun status b) == *"no worker for 't' has the tags [\"gpu\"]"* ]]
}

@test "on a terminal, list has a table of jobs, with shortened and escaped arguments" {
	needs_terminal
	submit a t $'\e[31mred\nline'
	submit b t "$(printf %0300d 0)"
	run -0 on_terminal 'sagarun list'
	[[ ${lines[0]} == *STATE*WHEN*ID*NAME* && $output != *$'\e[31mred'* ]]
	run -0 sagarun list
	[[ ${#lines[@]} -eq 2 && $output == *red*line* && $output == *0...* && $output != *$'\e'* ]]
}

@test "--at accepts a time with a space before its UTC offset" {
	local time
	for time in '10:00:00 +0100' '10:00 +01:00' '08:00:00.000000000 -01'; do
		job_has "$(sagarun submit -q t --at "2026-03-04 $time")" \
		    '.at == "2026-03-04T09:00:00.000000Z"'
	done
	fails_with 64 'is not a time' sagarun submit t --at '2026-03-04 10:00 +'
	[[ $stderr != *ago* ]]
}

@test "--lines skips lines of blanks, and refuses lines that end in a bare carriage return" {
	printf 'a\rb\r' >input
	fails_with 65 'carriage returns instead of newlines' sagarun submit -q t --lines <input
	printf ' \t\r\na\rb\n  ' | sagarun submit -q t --lines
	printf ' \0' | sagarun submit -q t -0
	drain t -- sh -c './note "<$1>"' sh
	did $'<a\rb>' '< >'
}

@test "a value that is not UTF-8 reaches commands and nested sagas unchanged" {
	printf 'caf\xe9\0caf\xe8\0plain\0' >input
	sagarun submit -q t -0 -i x <input
	sagarun submit -q t -0 -i x <input
	drain t -- sh -c 'printf "%s\0" "$1" >>got' sh
	cmp input got
	define_inner '{"id":"a","run":"./note $SAGA_PARAM_v"}' '"params":{"v":{}}'
	define '{"id":"in","saga":"inner.json","params":{"v":"${params.arg}${params.n}"}}' \
	    '"params":{"arg":{},"n":{}}'
	submit a s $'\xe9' -p n=$'\xff'
	drain s.json
	submit a --again --tag gpu
	job_has a '.tags == ["gpu"] and .params["arg:base64"] == "6Q=="'
	drain --tag gpu s.json
	did $'\xe9\xff' $'\xe9\xff'
	fails_with 64 'too many parameters' sagarun submit t $'\xe9' -pp{1..99}=x
}
