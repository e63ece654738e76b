# Runs the given/when/then tests of examples/shop, and checks the results of its run.sh.

load lib/evlog

setup() {
	evlog_setup
	export EVLOG_STORE=$PWD/day/store # run.sh creates this store
	shop=$BATS_TEST_DIRNAME/../../examples/shop
}

@test "evlog test passes the cart and order specifications of the shop example" {
	run -0 evlog test "$shop/cart.spec.jsonl"
	[ "$(grep -c '^ok ' <<<"$output")" -eq 9 ]
	run -0 evlog test "$shop/order.spec.jsonl"
	[ "$(grep -c '^ok ' <<<"$output")" -eq 5 ]
}

@test "the shop's run.sh produces two carts, two orders, one payment and a balanced ledger" {
	run -0 --separate-stderr "$shop/run.sh" day
	[[ $stderr == *"the cart is closed"* ]]
	[ "${lines[-3]}" = "order-1|1800|paid" ]
	[ "${lines[-2]}" = "order-2|1800|placed" ]
	# A command that is sent twice with the same id takes effect once, as do its follow-ups.
	[ "$(jq .cents day/ledger/accounts/*.json | paste -sd +)" = "1800+-1800" ]
	[ "$(evlog version cart-1)" = 2 ]
	[ "$(evlog read 'order-*' -t OrderPlaced -o data | wc -l)" -eq 2 ]
	evlog cursor lag place-orders --max 20
	evlog verify --deep
}

@test "the shop's read models match a rebuild" {
	"$shop/run.sh" day >/dev/null 2>&1
	sqlite3 day/shop.db .dump | grep -i 'insert into orders' >before
	evlog project orders -j "$shop/orders.jq" --schema "$shop/orders.sql" \
	    --into sqlite:day/shop.db --rebuild
	sqlite3 day/shop.db .dump | grep -i 'insert into orders' | diff before -
}
