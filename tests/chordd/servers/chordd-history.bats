# chordd: checks a random history of large values, with kills, partitions, joins and the collector.
#
# Each value begins with its number, from which the checker derives the rest.  SEED repeats a run.
# shellcheck disable=SC2030,SC2031,SC2034,SC2154 # the arrays belong to lib/network.bash
bats_require_minimum_version 1.5.0

load ../lib/network
load ../lib/large
load ../../lib/faults

setup() {
	network_setup
	mapfile -t node_env < <(collector_variables)
	: >clock
	RANDOM=${SEED:=$SRANDOM}
	echo "SEED=$SEED"
}

teardown() {
	touch stop
	stop_started
	network_teardown
}

boot_collecting() { boot "$1" --compare-every 1s ${2:+--join "10.0.0.$2:8510"}; }
value_of() { seq -f "$1 %.0f" 1 $((220000 + $1 % 3 * 90000)); }

# Each writer has its own name, and its last line in puts.NAME that ends with 0 was acknowledged.
# The pause lets the collector see the pieces of a put before its head.
write_values() {
	local n status
	for ((n = $1 * 1000; ; n++)); do
		[ ! -e stop ] || break
		status=0
		value_of "$n" | { head -c 2M && hold_fault_for $((n % 2 * 3)) && cat; } |
		    ctl "$1" put "v$1" --timeout 5s 2>>errors || status=$?
		echo "$n $status" >>"puts.$1"
		hold_fault_for 1
	done
}

# read_value HOST WRITER: prints the number of the value, or fails with the status of chordctl.
read_value() {
	local n
	ctl "$1" get "v$2" --timeout 5s >"got.$1" 2>>errors || return
	read -r n _ <"got.$1"
	value_of "$n" | cmp - "got.$1" >>violations 2>&1
	echo "$n"
}

# Time passes until just before a day, which is the longest that a node may stay away.
read_and_collect() {
	until [ -e stop ]; do
		read_value 3 $((RANDOM % 2 + 1)) >>reads || :
		[ "$(stat -c %s clock)" -gt 1400 ] || pass_minutes 11
		hold_fault_for 1
	done
}

# The last acknowledged put must be readable, unless a later put with an unknown outcome has won.
check_last_value() {
	local n
	n=$(read_value 1 "$1")
	awk '$2 == 0 { n = 0 } $2 == 0 || $2 == 76 { ok[++n] = $1 }
	    END { for (; n; n--) print ok[n] }' "puts.$1" | grep -x "$n"
}

# write_across_fault N: stores the value N under the name vN, and pauses until the fault has ended.
write_across_fault() {
	value_of "$1" | { head -c 2M && wait_for 200 test -e "ended.$1" && cat; } |
	    ctl 1 put "v$1" 2>>errors && echo "$1" >>spanning
}

cause_fault() {
	local node=$((RANDOM % 3 + 3)) writer
	faults=$((${faults-10} + 1))
	write_across_fault "$faults" 3>&- &
	writer=$!
	case $1 in
	kill)
		halt KILL "$node"
		hold_fault_for 3
		boot_collecting "$node"
		;;
	partition)
		move_hosts 2 $((RANDOM % 2 + 1)) "$node"
		hold_fault_for 8
		;;
	join) boot_collecting $((${#address[@]} + 1)) 1 ;;
	old-data)
		halt KILL "$node"
		rm -r "d$node"
		mv "old$node" "d$node"
		cp -a "d$node" "old$node"
		boot_collecting "$node"
		;;
	esac
	repair_network
	wait_for 90 is_settled
	touch "ended.$faults"
	wait "$writer" || :
}

# While clients write, a check may see a value that was replaced and collected.
is_settled() { ctl 1 check -q --nodes ${#pid[@]}; }

has_only_live_pieces() {
	pass_minutes 1440
	hold_fault_for 1
	[ "$(on 1 curl -fs "http://127.0.0.1:8510$all_groups" | grep -cv ' ')" -le "$1" ]
}

@test "no reader gets a mixture, and the collector removes only the pieces of dead values" {
	local i fault round clients=()
	boot_collecting 1
	for i in 2 3 4 5; do
		boot_collecting "$i" 1
		((i < 3)) || ctl 1 check -q -w 60s --nodes "$i"
	done
	value_of 7 | ctl 1 put v7
	for i in 3 4 5; do cp -a "d$i" "old$i"; done
	write_values 1 3>&- &
	clients+=($!)
	write_values 2 3>&- &
	clients+=($!)
	read_and_collect 3>&- &
	clients+=($!)
	for i in "${clients[@]}"; do started "$i"; done
	value_of 8 | ctl 1 put v7
	for ((round = 0; round < $(rounds 1); round++)); do
		for fault in $(shuf --random-source <(yes "$RANDOM") -e kill partition old-data); do
			cause_fault "$fault"
		done
		[ ${#pid[@]} -ge 7 ] || cause_fault join
	done
	touch stop
	wait "${clients[@]}"
	heal
	for i in 1 2; do check_last_value "$i"; done
	[ -s spanning ]
	for i in $(<spanning); do [ "$(read_value 2 "$i")" = "$i" ]; done
	ctl 1 ls | grep 'v..' | xargs nsenter -n -t "${namespace[1]}" chordctl del
	wait_for 60 has_only_live_pieces 15
	for i in 1 2; do check_last_value "$i"; done
	[[ $(read_value 2 7) == 8 && -s reads && ! -s violations ]]
	ctl 1 check
}
