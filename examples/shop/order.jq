# The state of an order, and the command that pays it.

def init: {placed: false, paid: false, cancelled: false, total: 0};

def evolve($e):
	if $e.type == "OrderPlaced" then .placed = true | .total = $e.data.total
	elif $e.type == "OrderPaid" then .paid = true
	elif $e.type == "OrderCancelled" then .cancelled = true
	else . end;

# An order is paid once, and in full.
def decide:
	.command.amount as $amount
	| .state
	| if .placed | not then reject("there is no such order")
	elif .cancelled then reject("the order is cancelled")
	elif .paid then reject("the order is paid")
	elif $amount != .total then reject("\($amount) is not the total of \(.total)")
	else {type: "OrderPaid", data: {amount: $amount}} end;
