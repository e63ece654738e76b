# chordctl put: which word is the value, and when it comes from standard input.
bats_require_minimum_version 1.5.0

load lib/chordd

setup() {
	chordd_setup
	start_node 1 --dev
	use_all
	wait_for 60 chordctl put k good
}
teardown() { chordd_teardown; }

@test "put reads its input without a value, and refuses empty input" {
	run -65 chordctl put k </dev/null
	run -65 chordctl put k - </dev/null
	[ "$(chordctl get k)" = good ]
	chordctl put k --ttl 1h <<<input
	[ "$(chordctl get k)" = input ]
}

@test "put takes a word with a leading dash as the value, and any word after --" {
	chordctl put k -Xmx2g --w 1
	[ "$(chordctl get k)" = -Xmx2g ]
	chordctl put k --verbose </dev/null
	[ "$(chordctl get k)" = --verbose ]
	chordctl put k -- - <<<input
	[ "$(chordctl get k)" = - ]
}

@test "put stores its input after a protected name, and never a mistyped option" {
	for word in --tll=1h -ttl=1h --if-ver=none --expire=7d; do
		run -64 chordctl put k "$word" <<<input
	done
	[ "$(chordctl get k)" = good ]
	chordctl put -- k - <<<input
	[ "$(chordctl get k)" = input ]
}
