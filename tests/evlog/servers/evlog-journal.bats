# Tests evlog import with real systemd journals. journalctl prints the fields of an entry in a
# different order each time, and the same entry can be in several files.

load ../lib/evlog

setup() {
	evlog_setup
	PATH=$PATH:/lib/systemd
	needs journalctl systemd-journal-remote
}

# journal NAME FROM TO: creates NAME.journal with the entries FROM to TO.
journal() {
	seq "$2" "$3" | awk '{
		printf "__REALTIME_TIMESTAMP=%d\n", 17e14 + $1 * 1000
		printf "__MONOTONIC_TIMESTAMP=%d\n", $1 * 1000
		print "_BOOT_ID=0123456789abcdef0123456789abcdef\n_SYSTEMD_UNIT=ssh.service"
		print "PRIORITY=6\nA=" $1 "\nB=b\nC=c\nMESSAGE=" $1 "\n"
	}' | systemd-journal-remote -o "$1.journal" - 2>/dev/null
}
entries() { journalctl --file "$1.journal" -o json "${@:2}" 2>/dev/null; }

@test "an import of a real journal can be repeated and continued, also from another file" {
	journal one 1 30
	entries one -n 20 | evlog import 2>/dev/null | jq -e '.count == 20 and .known == 0'
	for _ in 1 2 3; do
		entries one -n 20 | evlog import | jq -e '.count == 0 and .known == 20'
	done
	entries one -n 25 | evlog import | jq -e '.count == 5 and .known == 20'
	journal two 21 40
	entries two | evlog import | jq -e '.count == 10 and .known == 10'
	[ "$(evlog read journal-ssh.service -o data | jq -r .MESSAGE | sort -n | paste -sd ' ')" = \
	    "$(seq 6 40 | paste -sd ' ')" ]
	evlog verify --deep
}
