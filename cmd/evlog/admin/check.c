/* check: the verbs that inspect and repair a store: stat, verify and repair. */
#include <string.h>

#include "admin.h"
#include "base/json/json_each.h"
#include "base/json/json_out.h"
#include "base/text.h"
#include "evlog.h"
#include "evlog/admin/admin.h"
#include "store_option.h"
#include "tool/out.h"
#include "tool/progress.h"
#include "tool/report/json_row.h"

const struct opt verify_options[] = {
    {OPT_DEEP, "deep", NULL, NULL, "also check versions, pointers between events, and the index"},
    {'q', "quiet", NULL, NULL, "print nothing, only set the exit status"},
    {0},
};

/* ---- Findings: each is printed as a line of JSON, without the fields that do not apply. */

static int print_finding(const struct finding *f, void *quiet, struct err *)
{
	const struct damage *where = &f->where;
	struct buf row = {0};

	if (*(const bool *)quiet)
		return 0;
	json_row_str(&row, "kind", finding_name(f->kind));
	if (where->file[0] != '\0') {
		json_row_str(&row, "file", where->file);
		json_row_position(&row, "offset", where->offset);
		json_row_position(&row, "bytes", where->bytes);
	}
	if (where->first > 0 && where->first <= where->last) {
		json_row_position(&row, "first", where->first);
		json_row_position(&row, "last", where->last);
	}
	json_row_str(&row, "text", f->text);
	progress_clear();
	json_row_print(&row);
	return 0;
}

int verify_run(struct opts *o)
{
	struct store_option store = {0};
	bool deep = false, quiet = false;
	struct evlog *s;
	struct err e;
	int64_t faults;

	for (int id; (id = opts_next(o)) != -1;)
		switch (id) {
		case OPT_DEEP:
			deep = true;
			break;
		case 'q':
			quiet = true;
			break;
		default:
			parse_store_option(&store, o, id);
		}
	opts_need(o, 0, 0, NULL);
	s = open_event_store_in_mode(&store, OPEN_WITHOUT_RECOVERY);
	progress_begin("verify", "events", evlog_durable(s));
	evlog_set_progress(s, progress_step);
	faults = evlog_verify(s, deep, print_finding, &quiet, &e);
	progress_clear();
	if (faults < 0)
		tool_fail(&e);
	evlog_close(s);
	return faults > 0 ? STATUS_DAMAGED : TOOL_OK;
}

int repair_run(struct opts *o)
{
	struct evlog *s = parse_args_and_open_store(o, 0, NULL);
	struct err e;

	if (evlog_repair(s, print_finding, &(bool){false}, &e) < 0)
		tool_fail(&e);
	evlog_close(s);
	return TOOL_OK;
}

/* ---- stat: the fields are collected as JSON, from which the text form is derived. */

static void put_stat_time(struct buf *row, const char *key, uint64_t time_ns)
{
	if (time_ns > 0)
		json_row_time(row, key, (int64_t)time_ns);
	else
		json_row_raw(row, key, span_str("null"));
}

static void put_stat_fields(struct buf *row, const struct evlog_stat *st)
{
	json_row_str(row, "uuid", st->uuid);
	json_row_number(row, "events", st->events);
	json_row_number(row, "removed", st->events_removed);
	json_row_number(row, "streams", st->streams);
	json_row_number(row, "segments", st->segments);
	json_row_number(row, "segment_size", st->segment_size);
	json_row_number(row, "log_bytes", st->log_bytes);
	json_row_number(row, "index_bytes", st->index_bytes);
	json_row_sequence(row, "last_sequence", st->last_sequence);
	json_row_sequence(row, "durable_sequence", st->durable_sequence);
	put_stat_time(row, "first_time", st->first_time_ns);
	put_stat_time(row, "last_time", st->last_time_ns);
	json_row_bool(row, "damaged", st->damaged);
	json_row_number(row, "poison", st->poison);
	json_row_number(row, "lost_events", st->lost_events);
	json_row_number(row, "lost_open", st->lost_open);
	json_row_number(row, "commits", st->commits);
	json_row_number(row, "syncs", st->syncs);
	json_row_number(row, "conflicts", st->conflicts);
	json_row_number(row, "rolls", st->rolls);
}

static struct span format_stat_value(const struct json_member *m, const struct evlog_stat *st)
{
	if (json_key_is(m, "poison"))
		return span_str(st->poison != 0 ? strerror((int)st->poison) : "no");
	if (m->value.type == JSON_BOOL)
		return span_str(*m->value.p == 't' ? "yes" : "no");
	if (m->value.type == JSON_STRING)
		return (struct span){m->value.p + 1, m->value.len - 2};
	return m->value.type == JSON_NULL ? span_str("-") : (struct span){m->value.p, m->value.len};
}

static void print_stat_text(struct buf *row, const struct evlog_stat *st)
{
	struct json_each it;
	struct json_member m;

	buf_add_char(row, '}');
	out_check_memory(row);
	json_each_begin(&it,
	                &(struct json_value){.p = row->data, .len = row->len, .type = JSON_OBJECT});
	while (json_each_next(&it, &m)) {
		const struct span value = format_stat_value(&m, st);

		tool_printf("%-16.*s %.*s\n", (int)m.key_len, m.key, (int)value.len, value.p);
	}
}

static int print_lost_range(const struct finding *f, void *, struct err *)
{
	tool_printf("%-16s %ju-%ju\n", "lost", (uintmax_t)f->where.first, (uintmax_t)f->where.last);
	return 0;
}

static int put_lost_range_json(const struct finding *f, void *arg, struct err *e)
{
	struct buf *b = arg;

	buf_printf(b, "%s{\"first\":\"%ju\",\"last\":\"%ju\"}",
	           span_has_suffix(buf_span(b), span_str("[")) ? "" : ",",
	           (uintmax_t)f->where.first, (uintmax_t)f->where.last);
	return buf_ok(b, e);
}

int stat_run(struct opts *o)
{
	struct evlog *s = parse_args_and_open_store(o, 0, NULL);
	struct evlog_stat st;
	struct buf row = {0};
	struct err e;

	if (evlog_get_stat(s, &st, &e) < 0)
		tool_fail(&e);
	put_stat_fields(&row, &st);
	if (o->json)
		json_row_raw(&row, "lost", span_str("["));
	else
		print_stat_text(&row, &st);
	if (evlog_each_open_loss(s, o->json ? put_lost_range_json : print_lost_range, &row, &e) < 0)
		tool_fail(&e);
	if (o->json) {
		buf_add_char(&row, ']');
		json_row_print(&row);
	}
	evlog_close(s);
	buf_done(&row);
	return TOOL_OK;
}
