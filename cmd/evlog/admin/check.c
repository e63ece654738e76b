/* check: the verbs that inspect and repair a store: stat, verify and repair. */
#include <string.h>

#include "admin.h"
#include "base/json/json_out.h"
#include "base/text.h"
#include "evlog.h"
#include "evlog/admin/admin.h"
#include "store_option.h"
#include "tool/progress.h"

const struct opt stat_options[] = {
    {OPT_JSON, "json", NULL, NULL, "print one JSON object"},
    {0},
};

const struct opt verify_options[] = {
    {OPT_DEEP, "deep", NULL, NULL, "also check versions, pointers between events, and the index"},
    {'q', "quiet", NULL, NULL, "print nothing, only set the exit status"},
    {0},
};

/* ---- Findings: each is printed as a line of JSON, without the fields that do not apply. */

static void put_finding(struct buf *b, const struct finding *f)
{
	const struct damage *where = &f->where;

	buf_add_char(b, '{');
	json_add_str(b, "kind", finding_name(f->kind));
	if (where->file[0] != '\0') {
		json_add_str(b, "file", where->file);
		json_add_u64_string(b, "offset", where->offset);
		json_add_u64_string(b, "bytes", where->bytes);
	}
	if (where->first > 0 && where->first <= where->last) {
		json_add_u64_string(b, "first", where->first);
		json_add_u64_string(b, "last", where->last);
	}
	json_add_str(b, "text", f->text);
	buf_add_str(b, "}\n");
}

static int print_finding(const struct finding *f, void *, struct err *e)
{
	struct buf b = {0};
	int r;

	put_finding(&b, f);
	r = buf_ok(&b, e);
	if (r == 0) {
		progress_clear();
		tool_show(b.data, b.len);
	}
	buf_done(&b);
	return r;
}

static int ignore_finding(const struct finding *, void *, struct err *)
{
	return 0;
}

int verify_run(struct opts *o)
{
	struct store_option store = {0};
	finding_fn *show = print_finding;
	bool deep = false;
	struct evlog *s;
	struct err e;
	int64_t faults;

	for (int id; (id = opts_next(o)) != -1;)
		switch (id) {
		case OPT_DEEP:
			deep = true;
			break;
		case 'q':
			show = ignore_finding;
			break;
		default:
			parse_store_option(&store, o, id);
		}
	opts_need(o, 0, 0, NULL);
	s = open_event_store_without_recovery(&store);
	progress_begin("verify", "events", evlog_durable(s));
	evlog_set_progress(s, progress_step);
	faults = evlog_verify(s, deep, show, NULL, &e);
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

	if (evlog_repair(s, print_finding, NULL, &e) < 0)
		tool_fail(&e);
	evlog_close(s);
	return TOOL_OK;
}

/* ---- stat: a single list of fields is printed either as text or as JSON. */

enum field_kind { FIELD_TEXT, FIELD_NUMBER, FIELD_SEQUENCE, FIELD_TIME, FIELD_FLAG, FIELD_ERROR };

struct stat_field {
	const char *name;
	enum field_kind kind;
	const char *text;
	uint64_t number;
};

#define STAT_FIELD_COUNT 20

static void list_stat_fields(const struct evlog_stat *st, struct stat_field ret[STAT_FIELD_COUNT])
{
	const struct stat_field fields[STAT_FIELD_COUNT] = {
	    {"uuid", FIELD_TEXT, st->uuid, 0},
	    {"events", FIELD_NUMBER, NULL, st->events},
	    {"removed", FIELD_NUMBER, NULL, st->events_removed},
	    {"streams", FIELD_NUMBER, NULL, st->streams},
	    {"segments", FIELD_NUMBER, NULL, st->segments},
	    {"segment_size", FIELD_NUMBER, NULL, st->segment_size},
	    {"log_bytes", FIELD_NUMBER, NULL, st->log_bytes},
	    {"index_bytes", FIELD_NUMBER, NULL, st->index_bytes},
	    {"last_sequence", FIELD_SEQUENCE, NULL, st->last_sequence},
	    {"durable_sequence", FIELD_SEQUENCE, NULL, st->durable_sequence},
	    {"first_time", FIELD_TIME, NULL, st->first_time_ns},
	    {"last_time", FIELD_TIME, NULL, st->last_time_ns},
	    {"damaged", FIELD_FLAG, NULL, st->damaged},
	    {"poison", FIELD_ERROR, NULL, st->poison},
	    {"lost_events", FIELD_NUMBER, NULL, st->lost_events},
	    {"lost_open", FIELD_NUMBER, NULL, st->lost_open},
	    {"commits", FIELD_NUMBER, NULL, st->commits},
	    {"syncs", FIELD_NUMBER, NULL, st->syncs},
	    {"conflicts", FIELD_NUMBER, NULL, st->conflicts},
	    {"rolls", FIELD_NUMBER, NULL, st->rolls},
	};

	memcpy(ret, fields, sizeof(fields));
}

static void put_stat_field_text(struct buf *b, const struct stat_field *f)
{
	char time[TEXT_TIME_LEN];

	switch (f->kind) {
	case FIELD_TEXT:
		buf_add_str(b, f->text);
		break;
	case FIELD_NUMBER:
		json_out_u64(b, f->number);
		break;
	case FIELD_SEQUENCE:
		buf_printf(b, "%020ju", (uintmax_t)f->number);
		break;
	case FIELD_TIME:
		text_put_time(time, (int64_t)f->number);
		if (f->number > 0)
			buf_add(b, time, sizeof(time));
		else
			buf_add_char(b, '-');
		break;
	case FIELD_FLAG:
		buf_add_str(b, f->number != 0 ? "yes" : "no");
		break;
	case FIELD_ERROR:
		buf_add_str(b, f->number != 0 ? strerror((int)f->number) : "no");
		break;
	}
}

/*
 * Appends a stat field as a JSON member.  Unlike in the text form, a missing time is null, a flag
 * is true or false, and an errno is a number.
 */
static void put_stat_field_json(struct buf *b, const struct stat_field *f)
{
	json_out_key(b, f->name);
	if (f->kind == FIELD_NUMBER || f->kind == FIELD_ERROR) {
		json_out_u64(b, f->number);
	} else if (f->kind == FIELD_FLAG) {
		buf_add_str(b, f->number != 0 ? "true" : "false");
	} else if (f->kind == FIELD_TIME && f->number == 0) {
		buf_add_str(b, "null");
	} else {
		buf_add_char(b, '"');
		put_stat_field_text(b, f);
		buf_add_char(b, '"');
	}
}

static int put_lost_range_text(const struct finding *f, void *arg, struct err *e)
{
	struct buf *b = arg;

	buf_printf(b, "%-16s %ju-%ju\n", "lost", (uintmax_t)f->where.first,
	           (uintmax_t)f->where.last);
	return buf_ok(b, e);
}

static int put_lost_range_json(const struct finding *f, void *arg, struct err *e)
{
	struct buf *b = arg;

	if (b->data[b->len - 1] != '[')
		buf_add_char(b, ',');
	buf_add_char(b, '{');
	json_add_u64_string(b, "first", f->where.first);
	json_add_u64_string(b, "last", f->where.last);
	buf_add_char(b, '}');
	return buf_ok(b, e);
}

static int put_stat(struct buf *b, struct evlog *s, bool json, struct err *e)
{
	struct stat_field fields[STAT_FIELD_COUNT];
	struct evlog_stat st;

	if (evlog_get_stat(s, &st, e) < 0)
		return -1;
	list_stat_fields(&st, fields);
	if (!json) {
		for (size_t i = 0; i < STAT_FIELD_COUNT; i++) {
			buf_printf(b, "%-16s ", fields[i].name);
			put_stat_field_text(b, &fields[i]);
			buf_add_char(b, '\n');
		}
		return evlog_each_open_loss(s, put_lost_range_text, b, e);
	}
	buf_add_char(b, '{');
	for (size_t i = 0; i < STAT_FIELD_COUNT; i++)
		put_stat_field_json(b, &fields[i]);
	buf_add_str(b, ",\"lost\":[");
	if (buf_ok(b, e) < 0 || evlog_each_open_loss(s, put_lost_range_json, b, e) < 0)
		return -1;
	buf_add_str(b, "]}\n");
	return buf_ok(b, e);
}

int stat_run(struct opts *o)
{
	struct store_option store = {0};
	struct buf b = {0};
	bool json = false;
	struct evlog *s;
	struct err e;

	for (int id; (id = opts_next(o)) != -1;)
		if (id == OPT_JSON)
			json = true;
		else
			parse_store_option(&store, o, id);
	opts_need(o, 0, 0, NULL);
	s = open_event_store(&store);
	if (put_stat(&b, s, json, &e) < 0)
		tool_fail(&e);
	tool_show(b.data, b.len);
	evlog_close(s);
	buf_done(&b);
	return TOOL_OK;
}
