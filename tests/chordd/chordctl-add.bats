# chordctl add: its operand is a file.
bats_require_minimum_version 1.5.0

load lib/chordd

setup() {
	chordd_setup
	start_ring 1 --dev
}
teardown() { chordd_teardown; }

@test "add stores the contents of a file, or of standard input" {
	local id
	head -c 1048576 /dev/urandom >photo.jpg
	id=$(b2sum -l 256 photo.jpg | cut -c1-64)
	[ "$(chordctl add photo.jpg </dev/null)" = "$id" ]
	chordctl cat "$id" | cmp - photo.jpg
	[ "$(chordctl add <photo.jpg),$(chordctl add - <photo.jpg)" = "$id,$id" ]
	: >empty
	[ "$(chordctl add empty)" = "$(chordctl add <empty)" ]
}

@test "add stores nothing if the file is missing, a directory or too large" {
	head -c 1048577 /dev/zero >large
	run -66 chordctl add 'some text'
	run -66 chordctl add .
	run -65 chordctl add large
	run -65 chordctl add <large
	[ -z "$(chordctl export)" ]
}
