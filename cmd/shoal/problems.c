#include "problems.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "host/store.h"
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
static const char *sanitize_problem_id(const char *raw)
{
	const size_t max = PROBLEM_ID_MAX - PART_NAME_MAX, len = strlen(raw);
	char id[PROBLEM_ID_MAX];

	snprintf(id, max + 1, "%s", raw);
	for (char *c = id; *c != '\0'; c++)
		if (!is_problem_id_char(*c))
			*c = '_';
	if (strcmp(id, raw) == 0)
		return raw;
	return format_permanent("%.*s~%08x", (int)(max - CHECKSUM_LEN), id,
	                        (unsigned)crc32c(0, raw, len));
}

struct problem *problems_add(struct problems *list, const char *kind, struct span name,
                             const char *text)
{
	const char *id =
	    name.len > 0 ? format_permanent("%s/%.*s", kind, (int)name.len, name.p) : kind;
	struct problem *p;

	if (list->count == list->capacity) {
		list->capacity = list->capacity * 2 + 8;
		list->items = tool_grow_array(list->items, list->count, list->capacity, sizeof(*p));
	}
	p = &list->items[list->count];
	*p = (struct problem){.id = sanitize_problem_id(id),
	                      .raw_id = id,
	                      .since = "",
	                      .title = "",
	                      .advice = "",
	                      .node = "",
	                      .position = list->count++};
	buf_add_str(&p->text, text);
	buf_printf(&list->raw_ids, "%s\n", id);
	out_check_memory(&p->text);
	out_check_memory(&list->raw_ids);
	return p;
}

static int compare_problem_positions(const void *a, const void *b)
{
	const struct problem *x = a, *y = b;

	return (x->position > y->position) - (x->position < y->position);
}

static int compare_problem_ids(const void *a, const void *b)
{
	const struct problem *x = a, *y = b;
	const int order = strcmp(x->id, y->id);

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

		if (strcmp(last->id, p->id) != 0) {
			list->items[kept++] = *p;
			continue;
		}
		buf_add_str(&last->text, "; ");
		buf_add(&last->text, p->text.data, p->text.len);
		out_check_memory(&last->text);
		last->is_partial |= p->is_partial;
		if (*p->node == '\0')
			last->node = "";
		buf_done(&p->text);
	}
	list->count = kept;
	qsort(list->items, list->count, sizeof(*list->items), compare_problem_positions);
}

static bool is_named_problem(const struct problem *p)
{
	return strchr(p->id, '/') != NULL;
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
		order = strcmp(x->since, y->since);
	return order != 0 ? order : compare_problem_ids(a, b);
}

void problems_limit(struct problems *list, size_t named_max)
{
	size_t kept = named_max;
	size_t left_out;
	bool is_partial = false;
	const char *summary;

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
		is_partial |= is_named_problem(&list->items[i]) && *list->items[i].since == '\0';
	for (size_t i = kept; i < list->count; i++) {
		is_partial |= list->items[i].is_partial;
		buf_done(&list->items[i].text);
	}
	list->count = kept;
	summary = format_permanent("%zu more problem%s: run 'shoal doctor' to list all", left_out,
	                           left_out == 1 ? "" : "s");
	problems_add(list, "more", span_str(""), summary)->is_partial = is_partial;
}

void problems_omit_known(struct problems *list, const char *kept_kind)
{
	size_t kept = 0;

	for (size_t i = 0; i < list->count; i++)
		if (list->items[i].is_known_to_vigil &&
		    (kept_kind == NULL ||
		     strncmp(list->items[i].id, kept_kind, strlen(kept_kind)) != 0))
			buf_done(&list->items[i].text);
		else
			list->items[kept++] = list->items[i];
	list->count = kept;
}

void problems_remove(struct problems *list, const char *id)
{
	size_t kept = 0;

	for (size_t i = 0; i < list->count; i++)
		if (strcmp(list->items[i].id, id) == 0)
			buf_done(&list->items[i].text);
		else
			list->items[kept++] = list->items[i];
	list->count = kept;
}

void problems_done(struct problems *list)
{
	for (size_t i = 0; i < list->count; i++)
		buf_done(&list->items[i].text);
	free(list->items);
	buf_done(&list->raw_ids);
	*list = (struct problems){0};
}
