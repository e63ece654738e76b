# chordd with a partly missing data directory: the node fetches records from the ring if it can, and
# reports the loss otherwise.

load lib/chordd

setup() { chordd_setup; }
teardown() { chordd_teardown; }

# ends_with STATUS TEXT N [OPTION...]: node N must fail to start, with this status and message.
ends_with() {
	local status=$1 text=$2 i=$3 got=0
	shift 3
	timeout 60 chordd --data "d$i" --listen "127.0.0.$i:0" "$@" 2>why || got=$?
	[[ $got -eq $status && $(<why) == *"$text"* ]] || {
		echo "$got $(<why)"
		return 1
	}
}

# alone: creates a ring that consists of node 1, writes the key x, and kills the node.
alone() {
	start_node 1 --replicas 1
	use_all
	wait_for 60 chordctl put x 1
	kill_nodes 1
}

@test "a single node whose record files are missing exits with status 8" {
	local part
	alone
	cp -a d1 whole
	for part in none peers lock; do
		rm -rf d1/records "d1/$part"
		ends_with 8 "no other node with copies is known" 1
		[ ! -e d1/records ]
		rm -r d1
		cp -a whole d1
	done
	rm d1/records/*
	ends_with 8 "no other node with copies is known" 1
	rm -r d1
	cp -a whole d1
	start_node 1 --replicas 1
	use_all
	wait_for 60 chordctl get x
}

@test "a single node whose identity file is missing refuses to join a ring" {
	alone
	rm d1/identity
	ends_with 78 "the ring that the records belong to is unknown" 1 --join 127.0.0.1:1
	[ ! -e d1/identity ]
	start_node 1 --replicas 1
	grep -q "the identity file was missing" log1
	use_all
	wait_for 60 chordctl get x
	[ "$(chordctl get x)" = 1 ]
}

@test "a ring member whose records directory is missing fetches the records from other nodes" {
	start_ring 3
	chordctl put x kept
	kill_nodes 2
	rm -r d2/records
	start_node 2
	grep -q "records directory was missing: fetching the records from the other nodes" log2
	use_all
	[ "$(chordctl get x)" = kept ]
	wait_for_ring
}
