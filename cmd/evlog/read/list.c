/* list: the verbs that describe the contents of a store: version, head, streams and types. */
#include <search.h>
#include <stdlib.h>

#include "base/hash.h"
#include "base/text.h"
#include "os/rand.h"
#include "read.h"
#include "store_option.h"
#include "tool/out.h"
#include "tool/progress.h"
#include "tool/report/json_row.h"
#include "util.h"

const struct opt streams_options[] = {
    {'l', "long", NULL, NULL, "also print last version, last sequence and time"},
    {0},
};

int version_run(struct opts *o)
{
	struct evlog *s = parse_args_and_open_store(o, 1, "STREAM");
	struct span name = require_stream_name(span_str(o->operands[0]));
	struct buf row = {0};
	struct frame f;
	struct err e;
	int found;

	sync_other_writers(s);
	found = evlog_stream_head(s, name, evlog_durable(s), &f, &e);
	if (found < 0)
		tool_fail(&e);
	if (o->json) {
		json_row_text(&row, "stream", name);
		if (found > 0)
			json_row_position(&row, "version", f.version);
		else
			json_row_raw(&row, "version", span_str("null"));
		json_row_print(&row);
	} else if (found > 0) {
		tool_printf("%u\n", f.version);
	} else {
		tool_print("none\n");
	}
	evlog_close(s);
	return TOOL_OK;
}

void print_sequence(uint64_t sequence, bool json)
{
	tool_printf(json ? "{\"sequence\":\"%020ju\"}\n" : "%020ju\n", (uintmax_t)sequence);
}

int head_run(struct opts *o)
{
	struct evlog *s = parse_args_and_open_store(o, 0, NULL);

	print_sequence(evlog_durable(s), o->json);
	evlog_close(s);
	return TOOL_OK;
}

/* ---- streams */

struct stream_list {
	struct query q;
	bool is_long, json;
	struct buf
	    rows; /* Each row begins with the stream's name, for sorting, and ends in a NUL. */
};

static int add_stream_row(const struct frame *head, void *arg, struct err *e)
{
	struct stream_list *l = arg;
	char time[TEXT_TIME_LEN];

	if (!query_matches_stream(&l->q, head->stream))
		return 0;
	buf_add(&l->rows, head->stream.p, head->stream.len);
	if (l->json) {
		buf_add_str(&l->rows, "\t{");
		json_row_text(&l->rows, "stream", head->stream);
		json_row_position(&l->rows, "version", head->version);
		json_row_sequence(&l->rows, "sequence", head->seq);
		json_row_time(&l->rows, "time", (int64_t)event_recorded_ns(head));
		buf_add_char(&l->rows, '}');
	} else if (l->is_long) {
		text_put_time(time, (int64_t)event_recorded_ns(head));
		buf_printf(&l->rows, "\t%u\t%020ju\t%.*s", head->version, (uintmax_t)head->seq,
		           TEXT_TIME_LEN, time);
	}
	buf_add_char(&l->rows, '\0');
	return buf_ok(&l->rows, e);
}

static void print_stream_rows(struct stream_list *l)
{
	struct buf out = {0};

	buf_sort_names(&l->rows);
	out_check_memory(&l->rows);
	for (const char *row = NULL; span_next_name(buf_span(&l->rows), &row);) {
		buf_add_str(&out, l->json ? strchr(row, '\t') + 1 : row);
		buf_add_char(&out, '\n');
	}
	out_check_memory(&out);
	if (l->is_long && !l->json)
		show_rows("STREAM\tVERSION\tSEQUENCE\tTIME", &out);
	else
		tool_show(out.data, out.len);
	buf_done(&out);
}

int streams_run(struct opts *o)
{
	struct store_option store = {0};
	struct stream_list all = {0};
	bool is_empty;
	struct evlog *s;
	struct err e;
	int status;

	query_init(&all.q);
	for (int id; (id = opts_next(o)) != -1;)
		if (id == 'l')
			all.is_long = true;
		else
			parse_store_option(&store, o, id);
	opts_need(o, 0, 1, NULL);
	if (o->operand_count > 0)
		query_parse_selector(&all.q, o->operands[0]);
	s = open_event_store(&store);
	all.json = o->json;
	status = evlog_each_stream(s, evlog_durable(s), add_stream_row, &all, &e);
	if (status < 0 && e.code != EVLOG_DAMAGED)
		tool_fail(&e);
	is_empty = all.rows.len == 0;
	print_stream_rows(&all);
	evlog_close(s);
	buf_done(&all.rows);
	if (status < 0)
		tool_fail(&e);
	return is_empty && all.q.kind != SELECT_ALL ? TOOL_NO : TOOL_OK;
}

/* ---- types */

struct type {
	struct span name; /* The text follows the struct in the same allocation. */
	uint64_t count;
};

struct types {
	void *tree; /* A tree of tsearch(3), ordered by name, which owns the types. */
	struct type **v;
	size_t len, cap;
};

static int compare_types_by_name(const void *left, const void *right)
{
	const struct type *a = left, *b = right;

	return span_compare(a->name, b->name);
}

static int compare_types_by_count(const void *left, const void *right)
{
	const struct type *a = *(struct type *const *)left, *b = *(struct type *const *)right;

	return a->count == b->count ? span_compare(a->name, b->name) : a->count < b->count ? 1 : -1;
}

static struct type *find_or_add_type(struct types *all, struct span name)
{
	struct type *const *found =
	    tfind(&(struct type){.name = name}, &all->tree, compare_types_by_name);
	struct type *t;

	if (found != NULL)
		return *found;
	t = tool_alloc(1, sizeof(*t) + name.len);
	t->name = (struct span){memcpy(t + 1, name.p, name.len), name.len};
	if (tsearch(t, &all->tree, compare_types_by_name) == NULL)
		tool_dief(TOOL_OSERR, "out of memory");
	all->v = reserve_element_or_die(all->v, all->len, &all->cap, sizeof(struct type *));
	all->v[all->len++] = t;
	return t;
}

static int count_all_types(struct types *all, struct evlog *s)
{
	struct damage_report damages = {0};
	struct scan *sc = scan_new_or_die(s, 1);
	uint64_t end = evlog_durable(s);
	struct type *type = NULL;
	struct frame f;

	progress_begin("types", "events", end);
	while (scan_next_skipping_damage(&damages, sc, end, &f)) {
		/* Events of one type tend to be adjacent. */
		if (type == NULL || !span_is(type->name, f.type))
			type = find_or_add_type(all, f.type);
		type->count++;
		progress_at(f.seq);
	}
	progress_clear();
	scan_free(sc);
	return damage_exit_status(&damages, TOOL_OK);
}

static void print_type(struct span name, uint64_t count, bool json)
{
	struct buf row = {0};

	if (json) {
		json_row_text(&row, "type", name);
		json_row_number(&row, "count", count);
		json_row_print(&row);
		return;
	}
	tool_printf("%ju\t", (uintmax_t)count);
	tool_show(name.p, name.len);
	tool_print("\n");
}

int types_run(struct opts *o)
{
	struct evlog *s = parse_args_and_open_store(o, 0, NULL);
	struct types all = {0};
	const int status = count_all_types(&all, s);

	if (all.len > 0)
		qsort(all.v, all.len, sizeof(struct type *), compare_types_by_count);
	for (size_t i = 0; i < all.len; i++)
		print_type(all.v[i]->name, all.v[i]->count, o->json);
	evlog_close(s);
	free(all.v);
	tdestroy(all.tree, free);
	return status;
}
