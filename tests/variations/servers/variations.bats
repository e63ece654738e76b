# Runs the main recipes of the documentation (../recipes) with ordinary shell habits (../columns).
#
# ROUNDS=few runs a sample that SEED chooses.  CELLS=REGEX runs the matching cells, such as
# CELLS=dlock-hold/tee.
# bats file_tags=quick

load ../../lib/common
load ../../lib/postgres
load ../lib/table

BATS_TEST_TIMEOUT=880 # The table shares the processors with the other tests.

setup_file() { postgres_start; }
teardown_file() { postgres_stop; }

setup() {
	needs redis-server make dash
	needs_terminal
	cd "$BATS_TEST_TMPDIR" || return
}

chosen_cells() {
	if [ -n "${CELLS-}" ]; then
		all_cells | grep -E "$CELLS"
	elif [ -n "${SHOAL_FEW_ROUNDS-}" ]; then
		all_cells | sample 100
	else
		all_cells
	fi
}

@test "a habit does not change what a recipe does" {
	chosen_cells >cells
	check_cells cells
}
