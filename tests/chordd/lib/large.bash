# large: helpers for the tests of large values.

# Prints the variables with which a node's collector follows pass_minutes.
collector_variables() {
	printf '%s\n' "LD_PRELOAD=$B/tests/programs/raw_clock_preload.so" \
	    "RAW_CLOCK_FILE=$PWD/clock" \
	    "ASAN_OPTIONS=${ASAN_OPTIONS:+$ASAN_OPTIONS:}verify_asan_link_order=0"
}

# Makes start_node run chordd with these variables, and with a collector's pass each second.
use_collector_clock() {
	mkdir wrapper
	cat >wrapper/chordd <<-END
		#!/bin/sh
		exec env $(collector_variables | paste -s -d ' ') \
		    $(type -P chordd) --compare-every 1s "\$@"
	END
	chmod +x wrapper/chordd
	PATH=$PWD/wrapper:$PATH
}

printf -v all_groups '/v1/groups?from=%064d&to=%064d' 0 0

pass_minutes() { truncate -s "+$1" clock; }

# Prints the number of pieces that are not cached results, on the node that has the most.
count_pieces() {
	local at
	# shellcheck disable=SC2154 # The array belongs to chordd.bash.
	for at in "${address[@]}"; do
		curl -fsS "http://$at$all_groups" | grep -cv ' '
	done | sort -n | tail -n 1
}
has_pieces() { [ "$(count_pieces)" = "$1" ]; }

# collect_until COUNT: lets eleven minutes pass between checks, until this number of pieces is left.
collect_until() { wait_for 60 collect_step "$1"; }
collect_step() {
	has_pieces "$1" && return
	pass_minutes 11
	hold_fault_for 0.5
	return 1
}

# begin_slow_put NAME FILE [OPTION...]: starts a put, which gets the first 3 MiB of the file.
begin_slow_put() {
	local before
	before=$(count_pieces)
	slow_file=$2
	rm -f pipe
	mkfifo pipe
	env --default-signal=INT chordctl put "$1" "${@:3}" <pipe 2>slow.err 3>&- &
	slow_put=$!
	exec {slow_fd}>pipe
	head -c 3M "$2" >&"$slow_fd"
	wait_for 60 has_pieces $((before + 3))
}

# end_slow_put STATUS: sends the rest of the file, and expects this exit status.
end_slow_put() {
	tail -c +$((3 * 1024 * 1024 + 1)) "$slow_file" >&"$slow_fd" || :
	exec {slow_fd}>&-
	exits_with "$1" wait "$slow_put" || ! cat slow.err
}
