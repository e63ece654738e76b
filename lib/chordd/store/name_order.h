/*
 * name_order: the names of the records in one bucket of the index, in sorted order.
 *
 * Pure.  A bucket is sorted by id, which is a hash and says nothing about a name.  This second
 * order finds the names with a given prefix without reading any record.  Each name refers to its
 * entry by the entry's position in the bucket.
 *
 * A single tree of all names would save one search per bucket, but /v1/names pages through an arc
 * in the order of ids.
 */
#ifndef SHOAL_CHORDD_STORE_NAME_ORDER_H
#define SHOAL_CHORDD_STORE_NAME_ORDER_H

#include <stdint.h>

#include "base/span.h"

#define NAME_ORDER_NONE UINT32_MAX

struct name_order {
	struct ordered_name {
		char *text;
		uint32_t len, position;
	} * name;
	uint32_t count, capacity;
};

void name_order_done(struct name_order *o);

/*
 * Sets the name of the entry at `position` to a copy of `name`, or removes it if `name` is empty.
 * Returns false and changes nothing if out of memory.
 */
bool name_order_set(struct name_order *o, uint32_t position, struct span name);

/* Records that an entry without a name was inserted into the bucket at `position`. */
void name_order_insert_position(struct name_order *o, uint32_t position);
/* Records that the entry at `position` was removed from the bucket. */
void name_order_remove_position(struct name_order *o, uint32_t position);

/*
 * Returns the lowest position that is at least `from` and whose name starts with `prefix`, or
 * NAME_ORDER_NONE.
 */
uint32_t name_order_find(const struct name_order *o, struct span prefix, uint32_t from);

#endif
