/* ls: the verb `ls`, which lists the keys of all plain values, or the results. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "cached.h"
#include "dcache/pipe_line.h"
#include "os/clock.h"
#include "tool/out.h"
#include "tool/report/table.h"

#define BATCH_SIZE 256

enum { OPT_JSON = OPT_LONG, OPT_RESULTS };

const struct opt ls_options[] = {
    {OPT_JSON, "json", NULL, NULL, "print lines of JSON"},
    {OPT_RESULTS, "results", NULL, NULL, "list the results of 'dcache run' instead of values"},
    {0},
};

static void add_value_table_row(struct table *t, const struct cache_op *op)
{
	char age[AGE_TEXT_SIZE] = "";
	char size[32];

	if (t->cells.len == 0) {
		table_add_str(t, "KEY");
		table_add_str(t, "SIZE");
		table_add_str(t, "LEFT");
	}
	if (op->left_ns >= 0)
		format_cache_age(age, op->left_ns);
	snprintf(size, sizeof(size), "%ju", (uintmax_t)op->number);
	table_add(t, op->key.p, op->key.len);
	table_add_str(t, size);
	table_add_str(t, age);
}

static void print_line(const struct cache_op *op)
{
	struct buf line = {0};

	pipe_line_put_reply(&line, op);
	out_check_memory(&line);
	tool_show(line.data, line.len);
	buf_done(&line);
}

/* Prints the size and expiry of each value.  Values that have expired are omitted. */
static void print_value_list(struct cache *c, const char *const *keys, size_t count, bool json)
{
	struct cache_op *ops = tool_alloc(BATCH_SIZE, sizeof(*ops));
	struct table t = {.columns = 3};
	struct err e;

	for (size_t at = 0, n; at < count; at += n) {
		n = count - at < BATCH_SIZE ? count - at : BATCH_SIZE;
		for (size_t i = 0; i < n; i++)
			ops[i] =
			    (struct cache_op){.verb = CACHE_STAT, .key = span_str(keys[at + i])};
		if (cache_execute(c, ops, n, clock_mono_ns() + STORE_TIMEOUT_NS, &e) < 0)
			tool_fail(&e);
		for (size_t i = 0; i < n; i++)
			if (ops[i].result > 0 && json)
				print_line(&ops[i]);
			else if (ops[i].result > 0)
				add_value_table_row(&t, &ops[i]);
	}
	if (t.cells.len > 0)
		table_print(&t);
	free(ops);
}

static int compare_result_ages(const void *a, const void *b)
{
	const struct cache_listed *x = a, *y = b;

	return (x->age_ns > y->age_ns) - (x->age_ns < y->age_ns);
}

struct cache *list_cached_results(struct buf *ret)
{
	struct err e;
	struct cache *c = open_cache(CACHE_NEEDS_LIST, &e);

	if (c == NULL ? e.code != ENOENT : c->store->results(c, ret, &e) < 0)
		tool_fail(&e);
	if (ret->len > 0)
		qsort(ret->data, ret->len / sizeof(struct cache_listed),
		      sizeof(struct cache_listed), compare_result_ages);
	return c;
}

static void print_result_list(bool json)
{
	struct buf list = {0}, line = {0};
	struct table t = {.columns = 3};
	struct cache_listed item;

	cache_close(list_cached_results(&list));
	table_add_str(&t, "ID");
	table_add_str(&t, "SIZE");
	table_add_str(&t, "AGE");
	for (size_t at = 0; at < list.len; at += sizeof(item)) {
		char size[32], age[AGE_TEXT_SIZE];

		memcpy(&item, list.data + at, sizeof(item));
		item.age_ns = item.age_ns > 0 ? item.age_ns : 0;
		snprintf(size, sizeof(size), "%ju", (uintmax_t)item.size);
		format_cache_age(age, item.age_ns);
		table_add(&t, item.id, CACHE_ID_LEN);
		table_add_str(&t, size);
		table_add_str(&t, age);
		buf_printf(&line, "{\"id\":\"%.*s\",\"size\":%s,\"age_ms\":%jd}\n", CACHE_ID_LEN,
		           item.id, size, (intmax_t)(item.age_ns / CLOCK_NS_PER_MS));
	}
	out_check_memory(&line);
	if (json)
		tool_show(line.data, line.len);
	else if (list.len > 0)
		table_print(&t);
	buf_done(&t.cells);
	buf_done(&line);
	buf_done(&list);
}

int dcache_ls(struct opts *o)
{
	struct buf text = {0};
	const char **keys;
	size_t count;
	bool json = false, has_results = false;
	struct cache *c;
	struct err e;

	for (int id; (id = opts_next(o)) != -1;)
		if (!parse_cache_store_option(o, id))
			*(id == OPT_JSON ? &json : &has_results) = true;
	opts_need(o, 0, has_results ? 0 : 1, NULL);
	time_limit_whole_verb();
	if (has_results) {
		print_result_list(json);
		return TOOL_OK;
	}
	c = open_cache(CACHE_NEEDS_KEYS, &e);
	if (c == NULL && e.code == ENOENT) /* The store does not exist yet, so the list is empty. */
		return TOOL_OK;
	if (c == NULL)
		tool_fail(&e);
	if (cache_list_keys(c, span_str(o->operand_count > 0 ? o->operands[0] : ""), &text, &e) < 0)
		tool_fail(&e);
	keys = sort_name_list(buf_span(&text), &count);
	print_value_list(c, keys, count, json);
	if (count == 0 && !json)
		explain_no("no values found; the results of 'dcache run' are not listed without "
		           "--results");
	cache_close(c);
	buf_done(&text);
	free(keys);
	return TOOL_OK;
}
