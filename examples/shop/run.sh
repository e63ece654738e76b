#!/bin/sh
# One day in the shop: carts, orders, payments, a ledger, and two read models. Needs evlog and jq in
# PATH.
#
# usage: run.sh [DIR]      creates DIR for the data; the default is a new temporary directory
set -eu
shop=$(cd "$(dirname "$0")" && pwd)
if [ $# -gt 0 ]; then
	mkdir "$1"
	models=$(cd "$1" && pwd)
else
	models=$(mktemp -d)
fi
echo "run.sh: the store and the tables are in $models" >&2
export EVLOG_STORE="$models/store"
cd "$shop"

# Two customers send three commands each. A command that is repeated with the same id is ignored.
cart() { evlog handle -e cart.jq "$@"; }
for n in 1 2; do
	cart "cart-$n" -i "web-$n-a" -d action=add -d sku=tea -d qty:=2 -d price:=450
	cart "cart-$n" -i "web-$n-b" -d action=add -d sku=cup -d qty:=1 -d price:=900
	cart "cart-$n" -i "web-$n-b" -d action=add -d sku=cup -d qty:=1 -d price:=900
	cart "cart-$n" -d action=checkout
done

# The cart is closed, so this command is rejected with status 13.
if cart cart-1 -d action=remove -d sku=tea; then
	exit 1
elif [ $? -ne 13 ]; then
	exit 1
fi

# The consumers run twice to show that repeating them, as cron does, adds no events.
for _ in 1 2; do
	evlog consume place-orders 'cart-*' -n 100 -- ./place-orders
done
evlog handle order-1 -e order.jq -i bank-77 -d amount:=1800
for _ in 1 2; do
	evlog consume book 'order-*' -n 100 -- ./book
done

# Build the read models. --min-seq makes the query wait until the model has the latest event.
evlog project orders 'order-*' -j orders.jq --schema orders.sql --into "sqlite:$models/shop.db"
evlog project ledger 'ledger-*' -j ledger.jq --into "file:$models/ledger"
evlog query orders order-1 --min-seq "$(evlog head)"
sqlite3 -readonly "$models/shop.db" 'SELECT id, total, state FROM orders ORDER BY id'
evlog query ledger accounts/ledger-cash
