# The state of a cart, and the commands that change it. Prices are in cents.

def init: {open: true, items: {}, total: 0};

def evolve($e):
	if $e.type == "ItemAdded" then
		$e.data as $d
		| .items[$d.sku] = {qty: ((.items[$d.sku].qty // 0) + $d.qty), price: $d.price}
		| .total = .total + $d.qty * $d.price
	elif $e.type == "ItemRemoved" then
		.total = .total - .items[$e.data.sku].qty * .items[$e.data.sku].price
		| del(.items[$e.data.sku])
	elif $e.type == "CheckedOut" then
		.open = false
	else
		.
	end;

def add_item($c):
	if ($c.sku | type) != "string" or ($c.qty | numbers // 0) < 1
	    or ($c.price | numbers // -1) < 0 then
		reject("an item needs sku, qty and price")
	elif .items[$c.sku] and .items[$c.sku].price != $c.price then
		reject("\($c.sku) is in the cart at another price")
	else
		{type: "ItemAdded", data: ($c | {sku, qty, price})}
	end;

# Removing an item that is not in the cart succeeds without an event.
def remove_item($sku):
	if .items[$sku] then {type: "ItemRemoved", data: {sku: $sku}} else empty end;

def checkout:
	if .items == {} then reject("the cart is empty")
	else {type: "CheckedOut", data: {items, total}} end;

def decide:
	.command as $c
	| .state
	| if .open | not then reject("the cart is closed")
	elif $c.action == "add" then add_item($c)
	elif $c.action == "remove" then remove_item($c.sku)
	elif $c.action == "checkout" then checkout
	else reject("the action must be add, remove or checkout") end;
