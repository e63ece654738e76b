# The order saga of sagarun-format(5) in a shop with failing services: shop/shop.py.
# Orders run as jobs, as files and as wrapped scripts, beside the shipped cron line.
# SEED repeats the orders and their faults, and ORDERS sets their number.

tests=$(dirname "$(realpath "$BATS_TEST_FILENAME")")
load "$tests/lib/sagarun"

setup() {
	needs python3
	sagarun_setup
}

# On a slow machine, unplanned timeouts can displace the planned faults and outcomes.  The shop then
# exits with status 75, and runs again with longer timeouts.  A violation is never retried.
run_shop() {
	local orders=200
	[ -z "${SOAK-}" ] || is_on_postgres || orders=10000
	remove_store
	evlog init "$SAGARUN_STORE"
	result=0
	python3 -B "$tests/shop/shop.py" "shop-$limit" "${SEED:-$RANDOM}" "${ORDERS:-$orders}" \
	    "$limit_ms" 3>&- || result=$?
	[[ $result == 0 || $result == 75 ]]
}
has_enough_coverage() { [ "$result" -eq 0 ]; }

@test "with failing services, each order completes once, is rolled back, or is reported as stuck" {
	with_enough_time 1000 run_shop has_enough_coverage
}

@test "each order ends consistently even if the database server crashes every few seconds" {
	is_on_postgres || skip 'by design: a directory has no server'
	export -f postgres_ctl as_postgres
	SHOP_OUTAGE='postgres_ctl restart' with_enough_time 1000 run_shop has_enough_coverage
}
