#include "merge.h"

#include "base/hash.h"
#include "evlog/read/retain.h"
#include "tool/out.h"
#include "util.h"

#define UNSORTED_MIN 4096

static uint64_t hash_stream_name(const struct merge *m, struct span name)
{
	return hash_sip(evlog_uuid(m->w->store), name.p, name.len);
}

static void sort_input_streams(struct merge *m)
{
	seqs_sort(&m->streams);
	m->sorted = 0;
	for (size_t i = 0; i < m->streams.len; i++)
		if (i == 0 || m->streams.v[i] != m->streams.v[m->sorted - 1])
			m->streams.v[m->sorted++] = m->streams.v[i];
	m->streams.len = m->sorted;
}

struct unrelated_search {
	const struct merge *m;
	bool found;
};

static int find_unrelated_stream(const struct frame *head, void *arg, struct err *e)
{
	struct unrelated_search *s = arg;

	(void)e;
	s->found = head->stream.p[0] != '$' &&
	           !seqs_has(&s->m->streams, hash_stream_name(s->m, head->stream));
	return s->found;
}

static bool has_unrelated_stream(struct merge *m)
{
	struct unrelated_search search = {.m = m};
	struct evlog *s = m->w->store;
	struct err e;

	sort_input_streams(m);
	if (evlog_each_stream(s, evlog_durable(s), find_unrelated_stream, &search, &e) < 0)
		tool_fail(&e);
	return search.found;
}

/*
 * Returns true if the target already has the rule, or if the rule continues a copy: its sequence is
 * the target's next one, as in `evlog tail -f --all | evlog import`.
 */
static bool continues_copy(struct evlog *s, const struct event *rule, struct span line)
{
	const uint64_t end = evlog_durable(s);
	const struct json_value *v;
	struct json_doc doc;
	struct frame known;
	struct err ignored;
	uint64_t seq;

	return evlog_find_by_id(s, rule->stream, rule->id, end, &known, &ignored) > 0 ||
	       (json_scan(line.p, line.len, &doc, &ignored) == 0 &&
	        (v = json_find(&doc, "sequence")) != NULL && json_get_u64(v, &seq, &ignored) == 0 &&
	        seq == end + 1);
}

bool merge_defer_event(struct merge *m, const struct event *ev, struct span line)
{
	struct err e;

	if (!span_is(ev->stream, span_str(RETAIN_STREAM))) {
		const struct seqs sorted = {.v = m->streams.v, .len = m->sorted};
		const uint64_t hash = hash_stream_name(m, ev->stream);

		if (!seqs_has(&sorted, hash) && seqs_add(&m->streams, hash, &e) < 0)
			tool_fail(&e);
		if (m->streams.len > 2 * m->sorted + UNSORTED_MIN)
			sort_input_streams(m);
		return false;
	}
	writer_commit(m->w);
	writer_flush(m->w);
	if (m->rules.len == 0 &&
	    (continues_copy(m->w->store, ev, line) || !has_unrelated_stream(m)))
		return false;
	if (m->rules.len > COMMIT_BYTES_MAX)
		tool_dief(TOOL_DATA, "too many retention rules to merge; export '*' omits them");
	buf_add(&m->rules, line.p, line.len);
	buf_add_char(&m->rules, '\n');
	out_check_memory(&m->rules);
	return true;
}

void merge_finish(struct merge *m, const struct input *in)
{
	struct event ev;
	struct err e;

	/* An input that consists only of rules is an explicit request to copy them. */
	if (m->rules.len > 0 && m->streams.len > 0 && has_unrelated_stream(m)) {
		warn_once(
		    warning_store_of(m->w->store), buf_span(&m->rules),
		    "new retention rules were not imported, because this store also has other "
		    "streams; use 'evlog retain' to set or change its rules");
		buf_clear(&m->rules);
	}
	for (struct span rest = buf_span(&m->rules), line; span_next_line(&rest, &line);) {
		if (event_parse(&m->w->parser, line.p, line.len, &ev, &e) < 0)
			writer_fail(m->w, &e);
		writer_add(m->w, &ev, in);
		writer_commit(m->w);
	}
	writer_flush(m->w);
	seqs_done(&m->streams);
	buf_done(&m->rules);
}
