# Every --help ends with an example and the name of a man page.  These tests run the examples.
# Each test names only the verbs whose examples need an order, a state or a special check, and
# run_other_examples runs the rest, so the example of a new verb is run without a change here.
bats_require_minimum_version 1.5.0

load ../raftd/lib/raftd
load ../lib/examples
load ../tally/lib/collector

setup() {
	raftd_setup
	mkdir state bin
	export STATE_DIRECTORY=$PWD/state PATH=$PWD/bin:$PATH
	export DLOCK_STORE=$STATE_DIRECTORY
	# The keys are hosts, ports and paths in the examples, and the values are the test's own.
	declare -gA local_name=() has_run=()
}

teardown() {
	stop_started
	collector_stop
	raftd_teardown
}

# Prints the verbs of a tool.  dlock and the guards list theirs only under `help`.
verbs_in_help() {
	[[ $1 == raftd || $1 == chordd ]] ||
	    "$1" help | sed -n '/^Verbs:/,/^$/s/^  \([a-z]\{1,\}\) .*/\1/p' | grep -vx help
}

# read_example VERB: sets $example to the example of $tool's verb.  The verb "-" is the tool itself.
read_example() {
	local name verb=${1#-}
	example=$("$tool" ${verb:+"$verb"} --help | sed -n '/^Example:$/,/^$/s/^  //p')
	echo "$tool $1: $example"
	[[ $example == *"$tool "*"$verb"* ]]
	for name in "${!local_name[@]}"; do example=${example//"$name"/"${local_name[$name]}"}; done
	# No example may reach a standard port or a system directory.
	[[ ! $example =~ :(85[0-9]0|9091|4318)([^0-9]|$)|[[:space:]]/(etc|var)/ ]]
	PATH=${PATH#*:} create_stubs bin <<<"$example" # The stub of curl must find the real curl.
	has_run[$1]=1
}

# run_example VERB...: each command of each example must succeed.  The shell code in $before and
# $after runs in the same shell.
run_example() {
	local verb
	for verb; do
		read_example "$verb"
		bash -eo pipefail -c "${before-}"$'\n'"$example"$'\n'"${after-}" </dev/null 3>&-
	done
}

# run_example_in_saga VERB...: runs each example as the script of a saga, unless it begins its own.
run_example_in_saga() {
	local verb wrapper
	for verb; do
		read_example "$verb"
		wrapper=(sagarun run "$verb" --)
		[[ $example != 'sagarun run '* ]] || wrapper=()
		"${wrapper[@]}" bash -ec "$example" </dev/null 3>&-
	done
}

# start_example VERB: starts an example that runs until it is stopped, with its output in `out`.
start_example() {
	read_example "$1"
	bash -c "exec $example" </dev/null >out 2>&1 3>&- &
	example_pid=$!
	started "$example_pid"
}

# stop_example CONDITION...: waits for the condition, and stops the example, which must still run.
stop_example() {
	wait_for 60 "$@" || {
		cat out
		return 1
	}
	run ! gone "$example_pid"
	stop "$example_pid"
}

run_other_examples() {
	local verb
	for verb in - $(verbs_in_help "$tool"); do
		[ -n "${has_run[$verb]-}" ] || run_example "$verb"
	done
}

# stub NAME CODE: creates a shell script, for an example in which an empty stub is not enough.
stub() { printf '#!/bin/sh\n%s\n' "$2" >"$1" && chmod +x "$1"; }

# manual.bats checks that the pages exist.
@test "every --help text ends with an example and the name of its man page" {
	local tool verb text page
	for tool in "${B:?}"/bin/*; do
		tool=${tool##*/}
		grep -qE "tool=$tool\\b|for tool in.* $tool\\b" "$BATS_TEST_FILENAME"
		for verb in '' $(verbs_in_help "$tool"); do
			text=$("$tool" ${verb:+"$verb"} --help) page=$tool
			echo "$tool $verb"
			[[ -z $verb || ! $tool =~ ^(dlock|evlog|raftctl|sagarun|vigil)$ ]] ||
			    page+=-$verb
			[[ $text == *$'\n\nExample:\n  '*$'\n\nManual: man '"$page" ]]
			[[ ! $text =~ [^$'\n']{81} ]]
			[[ -z $verb || $("$tool" help "$verb") == "$text"* ]]
		done
	done
}

@test "the --help text of dlock and of each guard tool lists all its verbs" {
	local tool verb
	for tool in backoff breaker bulkhead deadline dlock ratelimit; do
		[[ $("$tool" help) == *$'\nExample:\n'*"Manual: man $tool" ]]
		for verb in $(verbs_in_help "$tool"); do
			"$tool" --help | grep -qE "^ {7}$tool $verb( |\$)"
		done
	done
}

@test "the --help text of each tool with a store names the store's variable" {
	local tool
	for tool in backoff breaker dcache dlock evlog ratelimit sagarun span tally vigil; do
		"$tool" --help | grep -F "\$${tool^^}_STORE"
	done
	bulkhead --help | grep DLOCK_STORE
}

@test "the examples in the help of dlock run successfully" {
	tool=dlock
	run_example -
	dlock --once report true
	dlock deploy tail -f /dev/null 3>&- &
	started $!
	wait_for 60 dlock who deploy
	run_example who ls
	start_example watch
	stop_example test -s out
	run_example release
	stop_started
	wait_for 60 dlock -n deploy true
	run_example audit jobs export import
	run_other_examples
}

@test "the examples in the help of backoff, bulkhead, deadline and ratelimit run successfully" {
	echo https://example.com/a >urls.txt
	for tool in backoff bulkhead deadline ratelimit; do
		has_run=()
		run_other_examples
	done
}

@test "the examples in the help of breaker run successfully" {
	tool=breaker
	run_example - trip
	start_example watch
	stop_example grep -q tripped out
	run_example reset
	run_other_examples
}

@test "the examples in the help of dcache run successfully" {
	local port
	tool=dcache port=$(free_port)
	needs memcached
	memcached -u nobody -l 127.0.0.1 -p "$port" -U 0 3>&- &
	started $!
	wait_for 60 dcache -s "memcached://127.0.0.1:$port" nodes
	local_name=([cache1,cache2]=127.0.0.1:$port)
	run_example run why forget set get touch stat del
	run_other_examples
}

@test "the examples in the help of evlog run successfully" {
	tool=evlog
	stub pay.sh "cat >/dev/null; echo '{\"type\":\"Paid\",\"data\":{\"total\":0}}'"
	stub send-mail.sh 'cat >mail'
	run_example append fold test handle consume next ack project query
	evlog handle order-42 -e order.jq --snapshot-every 1 -- ./pay.sh
	start_example tail
	stop_example grep -q Placed out
	run_example backup restore export import
	has_run[rm]=1
	run_other_examples
	run_example rm
}

@test "the examples in the help of sagarun run successfully" {
	local verb
	tool=sagarun
	run_example - run check plan test graph log status undo submit
	run_example change pause queues 'continue'
	start_example work
	run_example wait
	stop_example true
	run_example_in_saga step pivot
	run_example on-rollback
	run -3 sagarun run site -i v45 -- sh -c 'sagarun pivot; false'
	run_example dismiss resume list gc

	# Each verb gets a separate saga, in a state to which the verb applies.
	echo '{"saga": "s", "steps": [{"id": "a", "wait": {"signal": "approved"}}]}' >waits.json
	echo '{"saga": "s", "steps": [{"id": "upload", "once": true, "run": "kill -9 $$"}]}' \
	    >stuck.json
	for verb in signal abort; do
		export SAGARUN_STORE=$PWD/$verb
		run -4 sagarun run waits.json -i v43 -w 0
		run_example "$verb"
	done
	for verb in retry skip 'done' fail; do
		export SAGARUN_STORE=$PWD/$verb
		run sagarun run stuck.json -i v43 -w 0
		run_example "$verb"
	done
	run_other_examples
}

@test "the examples in the help of vigil run successfully" {
	local port
	needs_terminal
	tool=vigil port=$(free_port)
	# The examples for root change a system image, and the state of this host does not matter.
	stub bin/sudo 'exec "$@" --root image'
	stub bin/crontab 'echo "0 2 * * * backup.sh"'
	local_name=([0.0.0.0:8520]=127.0.0.1:$port [mon:8520]=127.0.0.1:$port
	    ['vigil check']='vigil check --no-host')
	export VIGIL_RECEIVERS=$PWD/receivers
	(umask 077 && echo 'command cat >notified' >receivers)
	run_example run start end keygen
	start_example serve
	stop_example curl -s -m 5 -o /dev/null "http://127.0.0.1:$port/"
	read_example top
	mkfifo keys
	script -qefc "echo \$\$ >pid; exec $example" /dev/null <>keys >screen 3>&- &
	started $!
	wait_for 60 grep -q backup screen
	kill "$(<pid)"
	wait $!
	VIGIL_HOST=old-web1 vigil ping moved
	run_example show log mute forget
	run_other_examples
}

@test "the examples in the help of raftd and raftctl run successfully" {
	local port
	tool=raftd port=$(free_port)
	local_name=([127.0.0.1:8500]=127.0.0.1:$port)
	start_example -
	stop_example has_leader "127.0.0.1:$port"

	tool=raftctl has_run=()
	run_example keygen
	local name
	for name in node1 node2 node3; do
		cp cluster.key "$name.key"
		start_node "$name" --key-file "$name.key" --bootstrap-expect 3 \
		    ${address[node1]+--join "${address[node1]}"}
	done
	export SHOAL_KEY_FILE=$PWD/cluster.key RAFTD_STORE=http://${address[node1]}
	local_name=([node1:8500]=${address[node1]} [/var/lib/shoal/raftd]=raftd-data)
	raftctl put started yes --timeout 60s
	run_example - put get export
	stub reload.sh 'touch reloaded'
	start_example watch
	stop_example sh -c 'raftctl put config/motd "$$" && test -e reloaded'
	wait_for 60 raftctl doctor
	run_example doctor key transfer
	# Without --yes, recover only shows what it would do, and exits with status 1.
	read_example recover
	run -1 bash -c "$example"
	[[ $output == *'the recovered store has'* ]]
	has_run[member]=1
	run_other_examples
	run_example member
}

@test "the examples in the help of chordd and chordctl run successfully" {
	local port
	tool=chordd port=$(free_port)
	local_name=([127.0.0.1:8510]=127.0.0.1:$port)
	export CHORDD_STORE=http://127.0.0.1:$port
	start_example -
	chordctl put started yes --timeout 60s

	tool=chordctl has_run=([leave]=1)
	echo report >report.pdf
	# shellcheck disable=SC2016 # for the example's shell
	after='echo "$id" >id' run_example put get trace add
	id=$(<id) run_example cat
	run_other_examples

	# A node can only leave a ring that has other nodes.
	local name first=
	for name in node1 node2 node3; do
		port=$(free_port)
		chordd --data "$name" --listen "127.0.0.1:$port" ${first:+--join "$first"} \
		    2>>log 3>&- &
		started $!
		: "${first:=127.0.0.1:$port}"
	done
	CHORDD_STORE=http://$first local_name=([node3:8510]=127.0.0.1:$port)
	chordctl check --nodes 3 -w 60s
	run_example leave
}

@test "the examples in the help of chordsim run successfully" {
	tool=chordsim
	# This verb takes minutes, so the test only waits for its first result.
	start_example paper
	stop_example test -s out
	run_other_examples
}

@test "the examples in the help of jlog, span and tally run successfully" {
	collector 200
	local_name=([http://gateway:9091]=$at [http://collector:4318]=$at)
	tool=span
	# shellcheck disable=SC2016 # for the example's shell
	before='eval "$(span start job)"' run_example end event
	run_other_examples
	for tool in jlog tally; do
		has_run=()
		run_other_examples
	done
	[ "$(grep -cE '^(POST /v1/traces|PUT /metrics/job/nightly)' asked)" -eq 2 ]
}

@test "the examples in the help of shoal run successfully" {
	tool=shoal
	evlog append -q order-42 -t Placed <<<30
	dlock --once report true
	has_run[init]=1 has_run[upgrade]=1 # servers/postgresql.bats runs these examples.
	run_other_examples
}

@test "a tool with more than twelve verbs groups them by task, and lists each verb once" {
	local path tool
	for path in "$B"/bin/*; do
		tool=${path##*/}
		"$tool" --help >help
		sed -n '/^Verbs:/,/^$/s/^  \([a-z]\{1,\}\) .*/\1/p' help | sed /^help$/d >verbs
		[ -z "$(sort verbs | uniq -d)" ]
		[ "$(wc -l <verbs)" -gt 12 ] || continue
		[ "$(grep -c '^Verbs: ' help)" -ge 3 ]
		[ "$(sed -n '/^Verbs: other/,/^$/p' help | grep -c '^  [a-z]')" -le 4 ]
	done
}

@test "shoal --help names every tool" {
	local path
	shoal --help >help
	for path in "$B"/bin/*; do grep -qw "${path##*/}" help; done
}
