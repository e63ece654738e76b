#include "outbox.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/id.h"
#include "evlog/read/read.h"
#include "evlog/shrink/retain.h"
#include "os/rand.h"
#include "vigil/store/job_store.h"

#define STREAM  "messages"
#define SEGMENT (16u << 20)

static int append_outbox_event(struct outbox *o, const char *stream, const char *type,
                               struct span data, int64_t now_ns, struct err *e)
{
	char id[ID_UUID_LEN];
	struct event ev = {.stream = span_str(stream),
	                   .type = span_str(type),
	                   .id = {id, sizeof(id)},
	                   .attrs = span_str("-"),
	                   .data = data};
	struct commit_result r;

	if (rand_uuid7(id, now_ns, e) < 0)
		return -1;
	commit_clear(o->commit);
	if (commit_add(o->commit, o->events, &ev, e) < 0 ||
	    evlog_commit(o->events, o->commit, COMMIT_ATOMIC, now_ns, &r, e) < 0)
		return -1;
	return evlog_sync(o->events, r.sequence, e);
}

static int add_outbox_retention_rule(struct outbox *o, int64_t now_ns, struct err *e)
{
	const struct retain_rule rule = {.selector = span_str(STREAM), .max_count = OUTBOX_KEPT};
	struct buf data = {0};
	int r;

	retain_rule_put_json(&data, &rule);
	r = buf_ok(&data, e);
	if (r == 0)
		r = append_outbox_event(o, RETAIN_STREAM, RETAIN_TYPE, buf_span(&data), now_ns, e);
	buf_done(&data);
	return r;
}

int outbox_open(struct outbox *o, const char *dir, int64_t now_ns, struct err *e)
{
	struct buf path = {0};
	bool is_new;

	*o = (struct outbox){.commit = commit_new(),
	                     .held = calloc(OUTBOX_HELD_MAX, sizeof(*o->held))};
	buf_printf(&path, "%s/" STREAM "%c", dir, '\0');
	if (o->commit == NULL || o->held == NULL || buf_ok(&path, e) < 0) {
		buf_done(&path);
		return err_set(e, ENOMEM, "out of memory");
	}
	o->events = job_store_open_log(path.data, now_ns, e);
	is_new = o->events == NULL && e->code == EVLOG_NO_STORE;
	if (is_new)
		o->events = job_store_create_log(path.data, SEGMENT, now_ns, e);
	buf_done(&path);
	if (o->events == NULL)
		return -1;
	return is_new ? add_outbox_retention_rule(o, now_ns, e) : 0;
}

void outbox_close(struct outbox *o)
{
	if (o->events != NULL)
		evlog_close(o->events);
	commit_free(o->commit);
	for (size_t i = 0; i < o->held_count; i++)
		buf_done(&o->held[i]);
	free(o->held);
	*o = (struct outbox){0};
}

static int hold_notification_in_memory(struct outbox *o, struct span message, struct err *e)
{
	struct buf copy = {0};

	if (o->held_count == OUTBOX_HELD_MAX)
		return -1;
	buf_add(&copy, message.p, message.len);
	if (buf_ok(&copy, e) < 0)
		return -1;
	if (o->held_count == 0)
		o->held_from = outbox_last_durable(o) + 1;
	o->held[o->held_count++] = copy;
	o->why = *e;
	return 1;
}

void outbox_flush_held(struct outbox *o, int64_t now_ns)
{
	while (o->held_count > 0) {
		struct buf *first = &o->held[0];

		if (append_outbox_event(o, STREAM, "MessageMade", buf_span(first), now_ns,
		                        &o->why) < 0)
			return;
		buf_done(first);
		o->held_from++;
		o->held_count--;
		memmove(first, first + 1, o->held_count * sizeof(*first));
	}
}

int outbox_put(struct outbox *o, struct span message, int64_t now_ns, struct err *e)
{
	outbox_flush_held(o, now_ns);
	*e = o->why;
	if (o->held_count == 0 &&
	    append_outbox_event(o, STREAM, "MessageMade", message, now_ns, e) == 0)
		return 0;
	return hold_notification_in_memory(o, message, e);
}

static int next_held_notification(const struct outbox *o, uint64_t after, uint64_t *ret_sequence,
                                  struct buf *to, struct err *e)
{
	size_t i = after < o->held_from ? 0 : after + 1 - o->held_from;

	if (i >= o->held_count)
		return 0;
	*ret_sequence = o->held_from + i;
	buf_add(to, o->held[i].data, o->held[i].len);
	return buf_ok(to, e) < 0 ? -1 : 1;
}

int outbox_next(struct outbox *o, uint64_t after, uint64_t *ret_sequence, struct buf *to,
                struct err *e)
{
	uint64_t last = outbox_last_durable(o);
	struct frame f;
	int r = 0;

	for (uint64_t at = after + 1; at <= last; at++) {
		*ret_sequence = at;
		r = evlog_get(o->events, at, &f, e);
		if (r < 0)
			return -1;
		if (r == 0 || !frame_is_event(&f) || !span_is(f.stream, span_str(STREAM)))
			continue;
		buf_add(to, f.data.p, f.data.len);
		return buf_ok(to, e) < 0 ? -1 : 1;
	}
	return next_held_notification(o, after, ret_sequence, to, e);
}

uint64_t outbox_last_before(struct outbox *o, int64_t time_ns)
{
	uint64_t at = outbox_last_durable(o);
	struct err ignored;
	struct frame f;

	for (; at > 0; at--) {
		int r = evlog_get(o->events, at, &f, &ignored);

		if (r == 0 || (r > 0 && (int64_t)f.time_ns < time_ns))
			break;
	}
	return at;
}

uint64_t outbox_last_durable(const struct outbox *o)
{
	return evlog_durable(o->events);
}

uint64_t outbox_last(const struct outbox *o)
{
	return o->held_count > 0 ? o->held_from + o->held_count - 1 : outbox_last_durable(o);
}
