# The cost of a verb depends on its output, not on the size of the store. These tests measure no
# time: the log is damaged on purpose, so a read that visits unneeded events reports the damage.

load lib/evlog

setup() { evlog_setup; }
teardown() { evlog_teardown; }

# Creates a log of 150,000 events in segments of 1 MiB. Every 50,000th event is in a stream rare-*,
# and the others are in "big", where every 1000th has the type Rare. An event in the middle of "big"
# is damaged.
large() {
	local file
	evlog init --segment-size 1M
	awk 'BEGIN {
		for (i = 1; i <= 150000; i++)
			printf "{\"stream\":\"%s\",\"type\":\"%s\",\"data\":{\"n\":%d}}\n",
			    i % 50000 == 0 ? "rare-" (i / 50000) % 2 : "big",
			    i % 1000 == 1 ? "Rare" : "T", i
	}' | evlog append --batch --commit 10000 -q
	for file in s/log/*.evl; do
		[ "$((16#$(basename "$file" .evl)))" -gt 74000 ] || last=$file
	done
	flip_bit "$last" $(($(offset_of 74001 "$last") + 110))
}

@test "the cost of a read is proportional to its output" {
	large
	run -8 --separate-stderr evlog types
	[[ $stderr == *"sequence 74001 is missing"* ]]
	[ "$(numbers 'rare-*')" = "50000 100000 150000" ]
	[ "$(numbers 'rare-*' -r)" = "150000 100000 50000" ]
	[ "$(numbers 'rare-*' --after 50000 -n 1)" = 100000 ]
	[ "$(evlog tail 'rare-*' -n 3 -o data | digits)" = "50000 100000 150000" ]
	[ "$(numbers big -t Rare -n 2 -r)" = "149001 148001" ]
	[ "$(numbers big -t Rare -n 2)" = "1 1001" ]
	[ "$(numbers big -t Rare -n 2 --from 100000)" = "101001 102001" ]
	[ "$(evlog tail big -t Rare -n 2 -o data | digits)" = "148001 149001" ]
	run -1 evlog read 'none-*'
	# A read that has to scan the whole stream hits the damage, and prints the other matches.
	run -8 --separate-stderr evlog read big -t Rare -o data
	[ "${#lines[@]}" -eq 149 ]
}

@test "reindex opens the index files of stream heads fewer than eight times per segment" {
	can_trace
	evlog init --segment-size 16K
	fill a 1 12000 100
	segments=$(find s/log -name "*.evl" | wc -l)
	[ "$segments" -gt 90 ]
	strace -f -o trace -e trace=openat evlog reindex
	[ "$(grep -c '"heads[.]' trace)" -lt $((8 * segments)) ]
	run -0 evlog verify --deep
	[ -z "$output" ]
}
