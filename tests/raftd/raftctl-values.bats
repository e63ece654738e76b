# raftctl put and cas: which word is the value, and when it comes from standard input.
bats_require_minimum_version 1.5.0

load lib/raftd

setup() {
	raftd_setup
	start_raftd
	raftctl put k good
}
teardown() { raftd_teardown; }

index() { raftctl get k --json | jq -r .index; }

@test "empty input does not replace a value, but an empty operand does" {
	run -65 raftctl put k - </dev/null
	[[ $output == *"standard input is empty"*"''"* ]]
	run -65 raftctl put k - --ttl 1h </dev/null
	run -65 raftctl cas k "$(index)" - </dev/null
	[ "$(raftctl get k)" = good ]
	raftctl put k ''
	run -0 raftctl get k
	[ -z "$output" ]
}

@test "a word with a leading dash is the value unless it is an option" {
	local value
	for value in -Xmx2g -server -hX9q --verbose --tt --json=1 --- -: '-----BEGIN KEY'; do
		raftctl put k "$value" --flags 1
		[ "$(raftctl get k)" = "$value" ]
		raftctl cas k "$(index)" "$value."
		[ "$(raftctl get k)" = "$value." ]
	done
	raftctl put k --flags=3 -s "$RAFTD_STORE" "-s$RAFTD_STORE" --timeout 1m -v
	[ "$(raftctl get k --json | jq -r '.flags + .value')" = 3-v ]
}

@test "an option in place of the value fails, and -- makes any word the value" {
	local value
	touch file
	for value in --ttl --help --version -h -s -- @file; do
		run -64 raftctl put k "$value"
	done
	[ "$(raftctl get k)" = good ]
	for value in --ttl --help - -- @file; do
		raftctl put k -- "$value" <<<input
		[ "$(raftctl get k)" = "$value" ]
	done
	raftctl put -- other --ttl
	[ "$(raftctl get other)" = --ttl ]
	raftctl put -- other - <<<input
	[ "$(raftctl get other)" = input ]
	raftctl put k - -- <<<input
	[ "$(raftctl get k)" = input ]
}
