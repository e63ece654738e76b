# examples/fleet: five hosts in namespaces go through a simulated day of faults.  The test normally
# injects only disk faults; `make soak TEST=servers/fleet` injects all of them.
bats_require_minimum_version 1.5.0

load ../../lib/common

setup() {
	needs ip unshare nsenter
	unshare --map-root-user --net true || skip "no namespaces here"
	export FLEET_DIR=$BATS_TEST_TMPDIR/fleet
	fleet=$BATS_TEST_DIRNAME/../../../examples/fleet/fleet
}
teardown() { "$fleet" down; }

@test "the five-host example fleet passes all its checks under injected faults" {
	local faults=(disk)
	[ -z "${SOAK-}" ] || faults=()
	"$fleet" up 3>&-
	run "$fleet" day "${faults[@]}"
	echo "$output"
	[[ $status -eq 0 && $(grep -c ' yes ' <<<"$output") -eq 10 ]]
}

@test "'fleet down' removes all files and processes, even if 'fleet up' was killed" {
	run -1 "$fleet" status
	[[ $output == *"it is not up"* ]]
	"$fleet" up >/dev/null 2>&1 3>&- &
	wait_for 60 test -e "$FLEET_DIR/disk/h2.pid"
	kill -9 $!
	run -1 "$fleet" up
	[[ $output == *"it is up"* ]]
	"$fleet" down
	[ ! -e "$FLEET_DIR" ]
	is_gone() { ! pgrep -f "room $FLEET_DIR"; }
	wait_for 60 is_gone
}

@test "'fleet up' and 'fleet down' refuse a directory that contains unrelated files" {
	mkdir "$FLEET_DIR"
	touch "$FLEET_DIR/thesis"
	run -1 "$fleet" up
	[[ $output == *"has files that are not from a fleet"* ]]
	run -1 "$fleet" down
	[ -e "$FLEET_DIR/thesis" ]
	rm "$FLEET_DIR/thesis"
}
