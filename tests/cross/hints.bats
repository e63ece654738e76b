# Hints for common wrong guesses (lib/tool/hint.h), and for valid commands with surprising results.
bats_require_minimum_version 1.5.0

load ../raftd/lib/raftd

setup() {
	raftd_setup
	mkdir state
	export STATE_DIRECTORY=$PWD/state RAFTD_STORE=unix:none CHORDD_STORE=unix:none
	export DLOCK_STORE=$STATE_DIRECTORY
}
teardown() { raftd_teardown; }

# hints_on_terminal STATUS TEXT COMMAND: the shell command prints TEXT only on a terminal.
hints_on_terminal() {
	run "-$1" script -qec "$3" /dev/null </dev/null
	[[ $output == *"$2"* ]]
	run "-$1" sh -c "$3"
	[[ $output != *"$2"* ]]
}

no_hint_on_terminal() {
	run -0 script -qec "$1 >/dev/null" /dev/null </dev/null
	[ -z "$output" ]
}

@test "the usage error for a commonly guessed verb or option names the correct form" {
	local line hint wrong=0
	while IFS='|' read -r line hint; do
		# shellcheck disable=SC2086 # a list of words
		run --separate-stderr $line </dev/null
		[[ $status -eq 64 && -z $output && ${#stderr_lines[@]} -eq 1 &&
		    $stderr == *" ("*"$hint"*"); see '"* && $stderr != *'did you mean'* ]] || {
			echo "$line: exit $status, $stderr"
			wrong=1
		}
	done <<-'END'
		backoff --retries 3 -- true|use -n
		backoff --max-delay 3 -- true|use --cap
		breaker ls|'breaker status'
		breaker open api|'breaker trip'
		bulkhead -N a -P 3 -- true|use -j
		chordctl cas k 0 v|use 'put --if-version'
		chordctl doctor|use 'check'
		chordctl set k v|use 'put'
		dcache 1h -- true|dcache run TTL
		dcache run --ttl=1h -- true|dcache run 10m
		dcache set k v|set KEY TTL VALUE
		dcache flushall|'forget'
		deadline 5min -- true|s, m, h or d
		dlock status|'dlock who NAME'
		dlock -u a|'dlock release'
		dlock 9|'dlock hold'
		dlock -w 2hours a true|s, m, h or d
		evlog doctor|use 'verify'
		evlog ls|use 'streams'
		evlog read s -f|'evlog tail -f'
		jlog warning a|use 'warn'
		raftctl check|use 'doctor'
		raftctl get k --wait 10s|--wait=10s or -w 10s
		raftctl get --wait 10s k|--wait=10s or -w 10s
		raftctl version|use --version
		raftctl member list|'raftctl status'
		raftctl leader|use 'status'
		raftctl set k v|use 'put'
		raftctl del --prefix a/|use --recurse
		raftd --port 1 --check|use --listen
		ratelimit -N a 100/min -- true|100/m
		sagarun cancel a|use 'abort'
		sagarun retry|--state failed
		sagarun status|'sagarun list'
		shoal version|use --version
		span show|use 'tree'
		tally dec a|use 'set'
		vigil status|'show NAME'
		vigil unmute a|'mute NAME 0'
		vigil run a --every 1h -- true|NAME 1h
	END
	[ "$wrong" -eq 0 ]
}

@test "a usage error has a hint only for the specific mistake that the hint corrects" {
	run -64 raftctl set k v
	[ "$output" = "raftctl: unknown verb 'set' (use 'put'); see 'raftctl --help'" ]
	run -64 raftctl token frobnicate
	[[ $output == *': use add, ls or rm;'* ]]
	run -64 raftctl member set
	[[ $output != *'('* ]]
	run -64 breaker -N api ls
	[[ $output != *'('* ]]
	run -64 deadline soon -- true
	[[ $output != *'('* ]]
	run -64 dlock who --timeout 5 a
	[[ $output != *'('* ]]
	[ "$(dlock status echo ran)" = ran ]
}

@test "sagarun names the valid keys of the object that has an unknown key" {
	run -65 sagarun check <(echo '{"name": "a"}')
	[[ $output == *"unknown key 'name' (valid keys: "*"'saga', "*"'steps')" ]]
	run -65 sagarun check <(echo '{"saga": "a", "steps": [{"cmd": "true"}]}')
	[[ $output == *"(valid keys: 'id', "*"and one of 'run', "*"'wait'"*")" && $output != *x-* ]]
	run -65 sagarun check <(echo '{"saga": "a", "steps": [{"undo": {"cmd": "true"}}]}')
	[[ $output == *"(valid keys: 'retry', "*"'run'"* && $output != *"'wait'"* ]]
}

@test "on a terminal, dlock gives a hint for 'unlock' and for an option after the lock name" {
	needs_terminal
	hints_on_terminal 127 "'dlock release'" 'dlock unlock no-such-program'
	hints_on_terminal 127 'options belong before' 'dlock job -n true'
	hints_on_terminal 127 'no verb is needed' 'dlock run job -- true'
}

@test "on a terminal, evlog append -x 0 to a new stream suggests -x none" {
	needs_terminal
	hints_on_terminal 10 'use -x none' 'evlog append new -t T -x 0 -d a=1'
}
