#include "outbox.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/id.h"
#include "evlog/cursor/cursor.h"
#include "evlog/read/read.h"
#include "evlog/read/retain.h"
#include "os/clock.h"
#include "os/rand.h"
#include "vigild.h"

#define STREAM    "messages"
#define SEGMENT   (16u << 20)
/* Marks the resolutions of forgotten jobs.  Inside a text, its quotes would be escaped. */
#define FORGOTTEN "\"forgotten\":true"
/* If a cursor is damaged, the notifications of this recent period are sent again. */
#define REPEAT_NS (86400 * CLOCK_NS_PER_SEC)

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
	char path[PATH_MAX + sizeof(STREAM)];

	*o = (struct outbox){.commit = commit_new()};
	if (o->commit == NULL)
		return err_set(e, ENOMEM, "out of memory");
	snprintf(path, sizeof(path), "%s/" STREAM, dir);
	o->events = job_store_open_log(path, now_ns, e);
	if (o->events != NULL || e->code != EVLOG_NO_STORE)
		return o->events != NULL ? 0 : -1;
	o->events = job_store_create_log(path, SEGMENT, now_ns, e);
	return o->events != NULL ? add_outbox_retention_rule(o, now_ns, e) : -1;
}

void outbox_close(struct outbox *o)
{
	if (o->events != NULL)
		evlog_close(o->events);
	commit_free(o->commit);
	buf_done(&o->held);
}

void outbox_flush_held(struct outbox *o, int64_t now_ns)
{
	while (o->held_count > 0 &&
	       append_outbox_event(o, STREAM, "MessageMade", span_str(o->held.data), now_ns,
	                           &o->why) == 0) {
		buf_consume(&o->held, strlen(o->held.data) + 1);
		o->held_count--;
	}
}

void outbox_put(struct outbox *o, struct span message, int64_t now_ns)
{
	if (o->held_count < OUTBOX_HELD_MAX && buf_reserve(&o->held, message.len + 1) != NULL) {
		buf_add(&o->held, message.p, message.len);
		buf_add_char(&o->held, '\0');
		o->held_count++;
	}
	outbox_flush_held(o, now_ns);
}

/* ---- Converting cursors */

/* `state` is NULL if the cursor is damaged.  The ids depend only on the events. */
static int copy_pending_messages(struct vigild *d, const struct receiver *to,
                                 const struct cursor_state *state, int queue, struct err *e)
{
	struct evlog *events = d->outbox.events;
	uint64_t id = 0;

	for (uint64_t at = state != NULL ? state->sequence + 1 : 1; at <= evlog_durable(events);
	     at++) {
		struct frame f;
		const int r = evlog_get(events, at, &f, e);

		if (r < 0)
			vigild_log_error(d, LOG_ERROR,
			                 "skipping a notification that cannot be read", e);
		if (r <= 0 || !frame_is_event(&f) || !span_is(f.stream, span_str(STREAM)) ||
		    (!receiver_tracks_incidents(to) && span_contains(f.data, FORGOTTEN)) ||
		    (state == NULL && (int64_t)f.time_ns < clock_wall_ns() - REPEAT_NS))
			continue;
		id = f.time_ns > id ? f.time_ns : id + 1;
		if (queue_dir_write(queue, id, f.data, e) < 0)
			return -1;
	}
	return 0;
}

/* A receiver's cursor is named KIND-NUMBER, and its `program` is the hash of the receiver. */
static int convert_cursor(const struct cursor_id *id, const struct cursor_state *state, bool held,
                          void *arg, struct err *e)
{
	struct span number = span_str(id->name);
	const struct span kind = span_cut(&number, '-');
	struct receiver to = {.kind = span_is(kind, span_str("notify"))
	                                  ? RECEIVER_COMMAND
	                                  : receiver_kind_named(kind)};
	char name[QUEUE_DIR_NAME_SIZE];
	struct vigild *d = arg;
	int pending, queue, r;

	if (held || id->members != 0 || to.kind == RECEIVER_KINDS || number.p == NULL)
		return 0;
	if (state == NULL)
		log_event(&d->service.serve.log, LOG_WARN,
		          "a damaged cursor was replaced; the messages of the last 24 hours are "
		          "sent again",
		          NULL, 0);
	snprintf(to.label, sizeof(to.label), "%s-%.3s", receiver_kind_name(to.kind), number.p);
	snprintf(name, sizeof(name), QUEUE_DIR_FORMAT, to.label,
	         (uintmax_t)(state != NULL ? strtoull(state->program, NULL, 16) : 0));
	pending = queue_dir_open(d->store.dir, QUEUE_DIR_PARENT, true, e);
	queue = pending >= 0 ? queue_dir_open(pending, name, true, e) : -1;
	r = queue >= 0 ? copy_pending_messages(d, &to, state, queue, e) : -1;
	file_close(&io_os, queue);
	file_close(&io_os, pending);
	return r < 0 ? -1 : cursor_remove(d->outbox.events, id, e);
}

int outbox_convert_cursors(struct vigild *d, struct err *e)
{
	return cursor_each(d->outbox.events, convert_cursor, d, e);
}
