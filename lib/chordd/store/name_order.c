#include "chordd/store/name_order.h"

#include <stdlib.h>
#include <string.h>

#include "base/array_grow.h"

static struct span ordered_name_at(const struct name_order *o, uint32_t i)
{
	return (struct span){o->name[i].text, o->name[i].len};
}

/*
 * Returns the number of names that sort before `prefix`.  If `with_matches` is set, the names that
 * start with it are counted too.
 */
static uint32_t count_names_before(const struct name_order *o, struct span prefix,
                                   bool with_matches)
{
	uint32_t low = 0;
	uint32_t high = o->count;

	while (low < high) {
		uint32_t middle = (low + high) / 2;
		struct span name = ordered_name_at(o, middle);

		if (span_compare(name, prefix) < 0 ||
		    (with_matches && span_has_prefix(name, prefix)))
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

static void remove_name_of(struct name_order *o, uint32_t position)
{
	for (uint32_t i = 0; i < o->count; i++)
		if (o->name[i].position == position) {
			free(o->name[i].text);
			o->count--;
			memmove(&o->name[i], &o->name[i + 1], (o->count - i) * sizeof(o->name[0]));
			return;
		}
}

static bool reserve_ordered_name(struct name_order *o)
{
	uint32_t capacity = o->capacity + o->capacity / 2 + 2;
	bool failed = false;

	if (o->count < o->capacity)
		return true;
	o->name = array_grow(o->name, o->capacity, capacity, sizeof(o->name[0]), &failed);
	if (!failed)
		o->capacity = capacity;
	return !failed;
}

void name_order_done(struct name_order *o)
{
	for (uint32_t i = 0; i < o->count; i++)
		free(o->name[i].text);
	free(o->name);
	*o = (struct name_order){0};
}

bool name_order_set(struct name_order *o, uint32_t position, struct span name)
{
	char *text;
	uint32_t at;

	if (name.len == 0) {
		remove_name_of(o, position);
		return true;
	}
	text = reserve_ordered_name(o) ? malloc(name.len) : NULL;
	if (text == NULL)
		return false;
	memcpy(text, name.p, name.len);
	remove_name_of(o, position);
	at = count_names_before(o, name, false);
	memmove(&o->name[at + 1], &o->name[at], (o->count - at) * sizeof(o->name[0]));
	o->name[at] = (struct ordered_name){text, (uint32_t)name.len, position};
	o->count++;
	return true;
}

void name_order_insert_position(struct name_order *o, uint32_t position)
{
	for (uint32_t i = 0; i < o->count; i++)
		o->name[i].position += o->name[i].position >= position;
}

void name_order_remove_position(struct name_order *o, uint32_t position)
{
	remove_name_of(o, position);
	for (uint32_t i = 0; i < o->count; i++)
		o->name[i].position -= o->name[i].position > position;
}

uint32_t name_order_find(const struct name_order *o, struct span prefix, uint32_t from)
{
	uint32_t end = count_names_before(o, prefix, true);
	uint32_t lowest = NAME_ORDER_NONE;

	for (uint32_t i = count_names_before(o, prefix, false); i < end && lowest != from; i++)
		if (o->name[i].position >= from && o->name[i].position < lowest)
			lowest = o->name[i].position;
	return lowest;
}
