/* def_list: the array of steps in a definition, and the hash table of their names. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/array_grow.h"
#include "base/hash.h"
#include "base/json/json_each.h"
#include "sagarun/definition/def_impl.h"

#define INITIAL_CAPACITY 16

/* ---- The hash table of names.  It has twice as many slots as the array of steps. */

static size_t step_name_slot(const struct saga_def *d, struct span name)
{
	return crc32c(0, name.p, name.len) % (2 * d->capacity);
}

static size_t next_name_slot(const struct saga_def *d, size_t at)
{
	return at + 1 < 2 * d->capacity ? at + 1 : 0;
}

uint16_t saga_def_find_step(const struct saga_def *d, struct span name)
{
	if (d->count == 0)
		return SAGA_NO_STEP;
	for (size_t at = step_name_slot(d, name); d->names[at] != 0; at = next_name_slot(d, at))
		if (span_is(span_str(d->steps[d->names[at] - 1].name), name))
			return (uint16_t)(d->names[at] - 1);
	return SAGA_NO_STEP;
}

static void index_step_name(struct saga_def *d, size_t step)
{
	size_t at = step_name_slot(d, span_str(d->steps[step].name));

	while (d->names[at] != 0)
		at = next_name_slot(d, at);
	d->names[at] = (uint16_t)(step + 1);
}

/* ---- Steps. */

int def_reserve_steps(struct saga_def *d, size_t count, struct err *e)
{
	bool failed = false;
	uint16_t *names;

	if (count <= d->capacity)
		return 0;
	names = calloc(2 * count, sizeof(*names));
	d->steps = array_grow(d->steps, d->capacity, count, sizeof(*d->steps), &failed);
	if (names == NULL || failed) {
		free(names);
		return err_set(e, ENOMEM, "out of memory");
	}
	free(d->names);
	d->names = names;
	d->capacity = count;
	for (size_t i = 0; i < d->count; i++)
		index_step_name(d, i);
	return 0;
}

int def_add_step(struct def_reader *r, const struct json_value *v)
{
	struct saga_step_def *s = &r->d->steps[r->step_index];

	if (def_parse_step(r, v, s) < 0)
		return -1;
	if (saga_def_find_step(r->d, span_str(s->name)) != SAGA_NO_STEP)
		return def_fail_at(r, v->p, "there are two steps with the id '%s'", s->name);
	if (r->needs != NULL)
		r->needs[r->step_index] = json_each_find(v, "needs");
	index_step_name(r->d, r->step_index);
	r->d->count = ++r->step_index;
	return 0;
}

static int parse_added_step(struct def_reader *r)
{
	struct json_doc doc;

	if (json_scan(r->text.p, r->text.len, &doc, r->e) < 0 || def_add_step(r, &doc.value) < 0)
		return -1;
	if (json_each_find(&doc.value, "needs").type == JSON_NONE && r->d->before == NULL)
		return def_link_last_step(r);
	return def_fail_at(
	    r, doc.value.p,
	    "a step of a script cannot have 'needs': it always runs after all earlier steps");
}

/* Removes the last step, and rebuilds the hash table. */
static void remove_last_step(struct saga_def *d)
{
	d->count--;
	memset(d->names, 0, 2 * d->capacity * sizeof(*d->names));
	for (size_t i = 0; i < d->count; i++)
		index_step_name(d, i);
}

int saga_def_add_step(struct saga_def *d, struct span step, struct err *e)
{
	struct def_reader r = {.text = step, .d = d, .step_index = d->count, .e = e};
	size_t before = d->count;
	int result;

	if (!d->script)
		return err_set(e, EBADMSG, "steps can be added only to a script saga");
	if (d->count == SAGA_STEPS_MAX)
		return err_set(e, EMSGSIZE, "a saga has at most %u steps", SAGA_STEPS_MAX);
	if (d->count == d->capacity &&
	    def_reserve_steps(
		d, d->capacity < INITIAL_CAPACITY ? INITIAL_CAPACITY : 2 * d->capacity, e) < 0)
		return -1;
	result = parse_added_step(&r);
	if (result < 0 && d->count > before)
		remove_last_step(d);
	arena_done(&r.scratch);
	buf_done(&r.room);
	return result;
}
