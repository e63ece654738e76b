#include "problems.h"

#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "tool/out.h"
#include "tool/tool.h"
#include "vigil/run/problem_list.h"

#define PART_NAME_MAX 16 /* Room for the part's name and a slash. */
#define CHECKSUM_LEN  9  /* The length of "~" and 8 hex digits. */

static bool is_problem_id_char(char c)
{
	return c > ' ' && c <= '~' && c != '"' && c != '\\';
}

/*
 * Shortens an id and replaces unusual bytes, appending a checksum to keep it unique.  Otherwise
 * vigil would truncate and sanitize the id itself, and could confuse two different problems.
 */
static void sanitize_problem_id(struct buf *id)
{
	const size_t max = PROBLEM_ID_MAX - PART_NAME_MAX;
	const uint32_t checksum = crc32c(0, id->data, id->len);
	bool is_changed = id->len > max;

	for (size_t i = 0; i < id->len; i++)
		if (!is_problem_id_char(id->data[i])) {
			id->data[i] = '_';
			is_changed = true;
		}
	if (!is_changed)
		return;
	if (id->len > max - CHECKSUM_LEN)
		id->len = max - CHECKSUM_LEN;
	buf_printf(id, "~%08x", (unsigned)checksum);
}

struct problem *problems_add(struct problems *list, struct span kind, struct span name)
{
	struct problem *p;

	if (list->count == list->capacity) {
		list->capacity = list->capacity * 2 + 8;
		list->items = tool_grow_array(list->items, list->count, list->capacity, sizeof(*p));
	}
	p = &list->items[list->count];
	*p = (struct problem){.position = list->count++};
	buf_add(&p->id, kind.p, kind.len);
	if (name.len > 0) {
		buf_add_char(&p->id, '/');
		buf_add(&p->id, name.p, name.len);
	}
	out_check_memory(&p->id);
	buf_add(&p->raw_id, p->id.data, p->id.len);
	buf_printf(&list->raw_ids, "%.*s\n", (int)p->id.len, p->id.data);
	out_check_memory(&p->raw_id);
	out_check_memory(&list->raw_ids);
	sanitize_problem_id(&p->id);
	buf_add_char(&p->id, '\0');
	out_check_memory(&p->id);
	return p;
}

static void free_problem(struct problem *p)
{
	buf_done(&p->id);
	buf_done(&p->text);
	buf_done(&p->since);
	buf_done(&p->raw_id);
	buf_done(&p->title);
	buf_done(&p->advice);
	buf_done(&p->node);
}

static int compare_problem_positions(const void *a, const void *b)
{
	const struct problem *x = a, *y = b;

	return (x->position > y->position) - (x->position < y->position);
}

static int compare_problem_ids(const void *a, const void *b)
{
	const struct problem *x = a, *y = b;
	const int order = strcmp(x->id.data, y->id.data);

	return order != 0 ? order : compare_problem_positions(a, b);
}

void problems_merge(struct problems *list)
{
	size_t kept = 1;

	if (list->count == 0)
		return;
	qsort(list->items, list->count, sizeof(*list->items), compare_problem_ids);
	for (size_t i = 1; i < list->count; i++) {
		struct problem *last = &list->items[kept - 1];
		struct problem *p = &list->items[i];

		if (strcmp(last->id.data, p->id.data) != 0) {
			list->items[kept++] = *p;
			continue;
		}
		buf_add_str(&last->text, "; ");
		buf_add(&last->text, p->text.data, p->text.len);
		out_check_memory(&last->text);
		last->is_partial |= p->is_partial;
		if (p->node.len == 0)
			buf_clear(&last->node);
		free_problem(p);
	}
	list->count = kept;
	qsort(list->items, list->count, sizeof(*list->items), compare_problem_positions);
}

static bool is_named_problem(const struct problem *p)
{
	return strchr(p->id.data, '/') != NULL;
}

/*
 * Sorts unnamed problems first, and then named problems from oldest to newest, so that a new
 * problem does not displace one that was already reported.
 */
static int compare_problem_priority(const void *a, const void *b)
{
	const struct problem *x = a, *y = b;
	int order = is_named_problem(x) - is_named_problem(y);

	if (order == 0 && !is_named_problem(x))
		order = compare_problem_positions(a, b);
	if (order == 0)
		order = (x->since.len > y->since.len) - (x->since.len < y->since.len);
	if (order == 0 && x->since.len > 0)
		order = memcmp(x->since.data, y->since.data, x->since.len);
	return order != 0 ? order : compare_problem_ids(a, b);
}

void problems_limit(struct problems *list, size_t named_max)
{
	size_t kept = named_max;
	size_t left_out;
	bool is_partial = false;
	struct problem *summary;

	problems_merge(list);
	for (size_t i = 0; i < list->count; i++)
		kept += !is_named_problem(&list->items[i]);
	if (list->count <= kept)
		return;
	qsort(list->items, list->count, sizeof(*list->items), compare_problem_priority);
	left_out = list->count - kept;
	/*
	 * A problem of unknown age may displace a problem that was reported earlier.  Marking the
	 * summary as partial keeps vigil from treating that problem as resolved.
	 */
	for (size_t i = 0; i < list->count; i++)
		is_partial |= is_named_problem(&list->items[i]) && list->items[i].since.len == 0;
	for (size_t i = kept; i < list->count; i++) {
		is_partial |= list->items[i].is_partial;
		free_problem(&list->items[i]);
	}
	list->count = kept;
	summary = problems_add(list, span_str("more"), span_str(""));
	summary->is_partial = is_partial;
	buf_printf(&summary->text, "%zu more problem%s: run 'shoal doctor' to list all", left_out,
	           left_out == 1 ? "" : "s");
	out_check_memory(&summary->text);
}

void problems_omit_known(struct problems *list, const char *kept_kind)
{
	size_t kept = 0;

	for (size_t i = 0; i < list->count; i++)
		if (list->items[i].is_known_to_vigil &&
		    (kept_kind == NULL ||
		     strncmp(list->items[i].id.data, kept_kind, strlen(kept_kind)) != 0))
			free_problem(&list->items[i]);
		else
			list->items[kept++] = list->items[i];
	list->count = kept;
}

void problems_remove(struct problems *list, const char *id)
{
	size_t kept = 0;

	for (size_t i = 0; i < list->count; i++)
		if (strcmp(list->items[i].id.data, id) == 0)
			free_problem(&list->items[i]);
		else
			list->items[kept++] = list->items[i];
	list->count = kept;
}

void problems_done(struct problems *list)
{
	for (size_t i = 0; i < list->count; i++)
		free_problem(&list->items[i]);
	free(list->items);
	buf_done(&list->raw_ids);
	*list = (struct problems){0};
}
