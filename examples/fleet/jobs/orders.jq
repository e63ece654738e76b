# A program for evlog project that keeps one row for each order.
if .type == "OrderPlaced" then
	{upsert: "orders", key: {id: .subject}, set: {total: .data.total, state: "placed"}}
elif .type == "OrderShipped" then
	{upsert: "orders", key: {id: .subject}, set: {state: "shipped"}}
else
	empty
end
