/* query: parses and evaluates the criteria by which a verb selects events. */
#include <stdlib.h>
#include <string.h>

#include "evlog.h"
#include "read.h"
#include "util.h"

void query_init(struct query *q)
{
	*q = (struct query){.kind = SELECT_ALL, .to = UINT32_MAX, .limit = UINT64_MAX};
}

void query_done(struct query *q)
{
	free(q->types);
	q->types = NULL;
}

static void add_type_filter(struct query *q, const struct opts *o)
{
	struct span type = {o->arg, strlen(o->arg)};
	struct err e;

	if (evlog_check_name("type", type.p, type.len, &e) < 0)
		opts_bad(o, "%s", e.msg);
	q->types = tool_grow_array(q->types, q->type_count, q->type_count + 1, sizeof(*q->types));
	q->types[q->type_count++] = type;
}

bool query_parse_option(struct query *q, const struct opts *o, int id)
{
	switch (id) {
	case OPT_ALL:
		q->all = true;
		return true;
	case OPT_AFTER:
		q->after = opts_u64(o, 0, FRAME_SEQ_MAX);
		return true;
	case 't':
		add_type_filter(q, o);
		return true;
	default:
		return false;
	}
}

void query_parse_selector(struct query *q, const char *operand)
{
	size_t len = strlen(operand);

	q->kind = SELECT_STREAM;
	if (len > 0 && operand[len - 1] == '*') {
		q->kind = SELECT_PREFIX;
		len--;
	}
	q->name = (struct span){operand, len};
	if (q->kind == SELECT_STREAM || len > 0)
		require_stream_name(q->name);
}

void query_parse_operand(struct query *q, const struct opts *o, bool allow_names)
{
	opts_need(o, 0, q->all ? 0 : 1, NULL);
	if (o->operand_count == 0)
		return;
	if (allow_names && strcmp(o->operands[0], "-") == 0)
		q->kind = SELECT_NAMES;
	else
		query_parse_selector(q, o->operands[0]);
}

bool query_matches_stream(const struct query *q, struct span stream)
{
	switch (q->kind) {
	case SELECT_STREAM:
		return span_is(q->name, stream);
	case SELECT_PREFIX:
		/*
		 * A prefix never matches the store's own '$' streams, just as a shell's * skips
		 * hidden files.
		 */
		return span_has_prefix(stream, q->name) && stream.p[0] != '$';
	default:
		return true;
	}
}

bool query_matches_type(const struct query *q, struct span type)
{
	for (size_t i = 0; i < q->type_count; i++)
		if (span_is(q->types[i], type))
			return true;
	return q->type_count == 0;
}

bool query_matches_event(const struct query *q, const struct frame *f)
{
	return query_matches_stream(q, f->stream) && query_matches_type(q, f->type) &&
	       query_matches_time(q, f);
}

uint64_t query_parse_time(const struct opts *o)
{
	int64_t time = opts_time_ns(o);

	return time > 0 ? (uint64_t)time : 0;
}

bool query_matches_time(const struct query *q, const struct frame *f)
{
	uint64_t time;

	if (!q->has_since && !q->has_until)
		return true;
	time = event_recorded_ns(f);
	return (!q->has_since || time >= q->since_ns) && (!q->has_until || time < q->until_ns);
}

uint64_t query_begin(const struct query *q, struct evlog *s, uint64_t end)
{
	uint64_t begin = q->after + 1;
	uint64_t since;
	struct err e;

	if (!q->has_since)
		return begin;
	if (evlog_sequence_at_time(s, q->since_ns, end, &since, &e) < 0)
		tool_fail(&e);
	return since > begin ? since : begin;
}

uint64_t query_last(const struct query *q, struct evlog *s, uint64_t end)
{
	uint64_t last = end;
	struct err e;

	if (q->has_until && evlog_sequence_before_time(s, q->until_ns, end, &last, &e) < 0)
		tool_fail(&e);
	return last;
}

struct stream_search {
	const struct query *q;
	bool found;
};

static int find_matching_stream(const struct frame *head, void *arg, struct err *)
{
	struct stream_search *search = arg;

	search->found = query_matches_stream(search->q, head->stream);
	return search->found ? 1 : 0;
}

bool query_stream_exists(const struct query *q, struct evlog *s, uint64_t end)
{
	struct stream_search search = {.q = q};
	struct frame f;
	struct err e;
	int r;

	if (q->kind == SELECT_STREAM) {
		r = evlog_stream_head(s, q->name, end, &f, &e);
		search.found = r > 0;
	} else {
		r = evlog_each_stream(s, end, find_matching_stream, &search, &e);
	}
	if (r < 0 && !is_missing_events_error(&e) && e.code != EVLOG_DELETED)
		tool_fail(&e);
	/*
	 * After an error, assume that the stream exists, since damage may hide it.  The damage or
	 * the permanent deletion is reported elsewhere.
	 */
	return r < 0 || search.found || q->kind == SELECT_ALL;
}
