/* list: the verbs that describe the contents of a store: version, head, streams and types. */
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

struct listed_stream {
	size_t at; /* Offset of the name in streams.names. */
	uint32_t len;
	uint32_t version;
	uint64_t seq, time_ns;
};

struct streams {
	const struct query *q;
	struct buf names;
	struct listed_stream *v;
	size_t len, cap;
};

static int collect_matching_stream(const struct frame *head, void *arg, struct err *e)
{
	struct streams *all = arg;

	if (!query_matches_stream(all->q, head->stream))
		return 0;
	all->v = reserve_element_or_die(all->v, all->len, &all->cap, sizeof(*all->v));
	all->v[all->len++] = (struct listed_stream){.at = all->names.len,
	                                            .len = (uint32_t)head->stream.len,
	                                            .version = head->version,
	                                            .seq = head->seq,
	                                            .time_ns = event_recorded_ns(head)};
	buf_add(&all->names, head->stream.p, head->stream.len);
	return buf_ok(&all->names, e);
}

static int compare_streams_by_name(const void *left, const void *right, void *names)
{
	const struct listed_stream *a = left;
	const struct listed_stream *b = right;
	const char *text = names;

	return span_compare((struct span){text + a->at, a->len},
	                    (struct span){text + b->at, b->len});
}

static void print_stream_names(const struct streams *all)
{
	for (size_t i = 0; i < all->len; i++) {
		tool_show(all->names.data + all->v[i].at, all->v[i].len);
		tool_print("\n");
	}
}

static void print_streams_long(const struct streams *all)
{
	struct buf rows = {0};

	for (size_t i = 0; i < all->len; i++) {
		const struct listed_stream *s = &all->v[i];
		char time[TEXT_TIME_LEN];

		text_put_time(time, (int64_t)s->time_ns);
		buf_add(&rows, all->names.data + s->at, s->len);
		buf_printf(&rows, "\t%u\t%020ju\t%.*s\n", s->version, (uintmax_t)s->seq,
		           TEXT_TIME_LEN, time);
	}
	out_check_memory(&rows);
	show_rows("STREAM\tVERSION\tSEQUENCE\tTIME", &rows);
	buf_done(&rows);
}

static void print_streams_json(const struct streams *all)
{
	for (size_t i = 0; i < all->len; i++) {
		const struct listed_stream *s = &all->v[i];
		struct buf row = {0};

		json_row_text(&row, "stream", (struct span){all->names.data + s->at, s->len});
		json_row_position(&row, "version", s->version);
		json_row_sequence(&row, "sequence", s->seq);
		json_row_time(&row, "time", (int64_t)s->time_ns);
		json_row_print(&row);
	}
}

int streams_run(struct opts *o)
{
	struct store_option store = {0};
	struct query q;
	struct streams all = {.q = &q};
	bool is_long = false;
	struct evlog *s;
	struct err e;
	int status;

	query_init(&q);
	q.kind = SELECT_ALL;
	for (int id; (id = opts_next(o)) != -1;)
		if (id == 'l')
			is_long = true;
		else
			parse_store_option(&store, o, id);
	opts_need(o, 0, 1, NULL);
	if (o->operand_count > 0)
		query_parse_selector(&q, o->operands[0]);
	s = open_event_store(&store);
	status = evlog_each_stream(s, evlog_durable(s), collect_matching_stream, &all, &e);
	if (status < 0 && e.code != EVLOG_DAMAGED)
		tool_fail(&e);
	if (all.len > 0)
		qsort_r(all.v, all.len, sizeof(*all.v), compare_streams_by_name, all.names.data);
	if (o->json)
		print_streams_json(&all);
	else if (is_long)
		print_streams_long(&all);
	else
		print_stream_names(&all);
	evlog_close(s);
	free(all.v);
	buf_done(&all.names);
	if (status < 0)
		tool_fail(&e);
	return all.len > 0 || q.kind == SELECT_ALL ? TOOL_OK : TOOL_NO;
}

/* ---- types */

struct type {
	size_t at; /* Offset of the name in types.names. */
	size_t len;
	uint64_t count;
};

/*
 * Event counts by type name, in an open-addressing hash table over an array.  The hash has a random
 * key because the names are untrusted input.
 */
struct types {
	unsigned char key[HASH_SIP_KEY_LEN];
	struct buf names;
	struct type *v;
	size_t len, cap;
	uint32_t *slots; /* Each slot holds an index into v plus 1, or 0 if it is empty. */
	size_t slot_count;
	size_t last; /* Index of the last type found; events of one type tend to be adjacent. */
};

static bool type_entry_has_name(const struct types *all, size_t i, struct span name)
{
	return i < all->len &&
	       span_is(name, (struct span){all->names.data + all->v[i].at, all->v[i].len});
}

/* Returns the hash slot that holds the type name, or the empty slot where it would be inserted. */
static uint32_t *find_type_slot(const struct types *all, struct span name)
{
	size_t at = hash_sip(all->key, name.p, name.len);

	for (;; at++) {
		uint32_t *slot = &all->slots[at & (all->slot_count - 1)];

		if (*slot == 0 || type_entry_has_name(all, *slot - 1, name))
			return slot;
	}
}

static void grow_type_table(struct types *all)
{
	all->cap = all->cap == 0 ? 64 : 2 * all->cap;
	all->v = resize_array_or_die(all->v, all->cap, sizeof(*all->v));
	free(all->slots);
	all->slot_count = 2 * all->cap;
	all->slots = tool_alloc(all->slot_count, sizeof(*all->slots));
	for (size_t i = 0; i < all->len; i++) {
		struct span name = {all->names.data + all->v[i].at, all->v[i].len};

		*find_type_slot(all, name) = (uint32_t)i + 1;
	}
}

static void count_type(struct types *all, struct span name)
{
	uint32_t *slot;

	if (type_entry_has_name(all, all->last, name)) {
		all->v[all->last].count++;
		return;
	}
	if (all->len == all->cap)
		grow_type_table(all);
	slot = find_type_slot(all, name);
	if (*slot == 0) {
		all->v[all->len++] = (struct type){.at = all->names.len, .len = name.len};
		buf_add(&all->names, name.p, name.len);
		out_check_memory(&all->names);
		*slot = (uint32_t)all->len;
	}
	all->last = *slot - 1;
	all->v[all->last].count++;
}

static int compare_types_by_count(const void *left, const void *right, void *names)
{
	const struct type *a = left;
	const struct type *b = right;
	const char *text = names;

	if (a->count != b->count)
		return a->count < b->count ? 1 : -1;
	return span_compare((struct span){text + a->at, a->len},
	                    (struct span){text + b->at, b->len});
}

static int count_all_types(struct types *all, struct evlog *s)
{
	struct damage_report damages = {0};
	struct scan *sc = scan_new_or_die(s, 1);
	uint64_t end = evlog_durable(s);
	struct frame f;

	progress_begin("types", "events", end);
	while (scan_next_skipping_damage(&damages, sc, end, &f)) {
		count_type(all, f.type);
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
	struct err e;
	int status;

	if (rand_bytes(all.key, sizeof(all.key), &e) < 0)
		tool_fail(&e);
	status = count_all_types(&all, s);
	if (all.len > 0)
		qsort_r(all.v, all.len, sizeof(*all.v), compare_types_by_count, all.names.data);
	for (size_t i = 0; i < all.len; i++)
		print_type((struct span){all.names.data + all.v[i].at, all.v[i].len},
		           all.v[i].count, o->json);
	evlog_close(s);
	free(all.v);
	free(all.slots);
	buf_done(&all.names);
	return status;
}
