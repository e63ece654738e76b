# A sample of the histories of unit/t_vigil_model.c, played with the real programs: model/play.py.
# Every view must agree with lib/job_model.h, and each alert must reach each receiver once.
bats_require_minimum_version 1.5.0

load lib/model

setup() { needs_model_host; }

# play_sample REMAINDER: plays the first histories from $SEED on whose seeds have this remainder
# modulo 3.  Those with the remainder 0 have a server.
play_sample() {
	local first=${SEED:-$RANDOM} count seed
	count=$(rounds 3)
	for ((seed = first; seed < first + 3 * count; seed++)); do
		((seed % 3 != $1)) || play_history "$seed"
	done
}

@test "a single host shows the same states and alerts as the reference model" {
	play_sample 1
	play_sample 2
}

@test "a server with a host and pings shows the same states and alerts as the reference model" {
	play_sample 0
}

@test "random sequences of runs, mutes and server restarts lose no alert or resolution" {
	local first=${SEED:-$RANDOM} count seed
	count=$(rounds 3)
	for ((seed = first; seed < first + count; seed++)); do
		echo "SEED=$seed"
		in_namespaces python3 -B "$BATS_TEST_DIRNAME/model/alerts.py" "$B" "$seed" 3>&-
	done
}
