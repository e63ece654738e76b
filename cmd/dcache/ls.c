/* ls: the verb `ls`, which lists the keys of all plain values, or the results. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "cached.h"
#include "dcache/pipe_line.h"
#include "os/clock.h"
#include "tool/out.h"
#include "tool/report/table.h"

enum { OPT_JSON = OPT_LONG, OPT_RESULTS };

const struct opt ls_options[] = {
    {OPT_JSON, "json", NULL, NULL, "print lines of JSON"},
    {OPT_RESULTS, "results", NULL, NULL, "list the results of 'dcache run' instead of values"},
    {0},
};

static void add_table_row(struct table *t, struct span name, uint64_t size, int64_t time_ns)
{
	char number[32], time[AGE_TEXT_SIZE] = "";

	if (time_ns >= 0)
		format_cache_age(time, time_ns);
	snprintf(number, sizeof(number), "%ju", (uintmax_t)size);
	table_add(t, name.p, name.len);
	table_add_str(t, number);
	table_add_str(t, time);
}

/* Prints the table, unless it has no rows.  Frees both the table and the lines of JSON. */
static void print_listing(struct table *t, struct buf *lines, bool json)
{
	out_check_memory(lines);
	if (json)
		tool_show(lines->data, lines->len);
	else if (lines->len > 0)
		table_print(t);
	buf_done(&t->cells);
	buf_done(lines);
}

/* Prints the size and expiry of each value.  Values that have expired are omitted. */
static void print_value_list(struct cache *c, struct span keys, bool json)
{
	struct table t = {.columns = 3};
	struct buf lines = {0};
	struct err e;

	table_add_str(&t, "KEY");
	table_add_str(&t, "SIZE");
	table_add_str(&t, "LEFT");
	for (const char *key = NULL; span_next_name(keys, &key);) {
		struct cache_op op = {.verb = CACHE_STAT, .key = span_str(key)};

		if (cache_execute(c, &op, 1, clock_mono_ns() + STORE_TIMEOUT_NS, &e) < 0)
			tool_fail(&e);
		if (op.result > 0) {
			pipe_line_put_reply(&lines, &op);
			add_table_row(&t, op.key, op.number, op.left_ns);
		}
	}
	print_listing(&t, &lines, json);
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
	struct buf list = {0}, lines = {0};
	struct table t = {.columns = 3};
	struct cache_listed item;

	cache_close(list_cached_results(&list));
	table_add_str(&t, "ID");
	table_add_str(&t, "SIZE");
	table_add_str(&t, "AGE");
	for (size_t at = 0; at < list.len; at += sizeof(item)) {

		memcpy(&item, list.data + at, sizeof(item));
		item.age_ns = item.age_ns > 0 ? item.age_ns : 0;
		add_table_row(&t, (struct span){item.id, CACHE_ID_LEN}, item.size, item.age_ns);
		buf_printf(&lines, "{\"id\":\"%.*s\",\"size\":%ju,\"age_ms\":%jd}\n", CACHE_ID_LEN,
		           item.id, (uintmax_t)item.size,
		           (intmax_t)(item.age_ns / CLOCK_NS_PER_MS));
	}
	print_listing(&t, &lines, json);
	buf_done(&list);
}

int dcache_ls(struct opts *o)
{
	struct buf text = {0};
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
	buf_sort_names(&text);
	out_check_memory(&text);
	print_value_list(c, buf_span(&text), json);
	cache_close(c);
	buf_done(&text);
	return TOOL_OK;
}
