# The directories of a chordd ring of four nodes, written by cc249fb.  Node 1 stopped before it had
# saved its peers.
# shellcheck disable=SC2154 # lib/chordd.bash defines the arrays.
# shellcheck source=tests/chordd/lib/chordd.bash
source "${sample%/released/*}/chordd/lib/chordd.bash"
BATS_TEST_TMPDIR=$PWD chordd_setup
for i in 1 2 3 4; do
	start_node "$i" --listen "127.0.0.$i:0"
	daemons+=($!)
done
use_all
for i in 1 2 3 4; do wait_for 60 test -s "d$i/peers"; done
chordctl check -q -w 60s
for i in {1..50}; do chordctl put "name-$i" "value-$i"; done
kill_nodes 1 2 3 4
rm d1/peers log? port?
