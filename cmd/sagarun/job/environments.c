/*
 * A submitter that finds its environment in the store writes nothing to that stream, so a deletion
 * could not notice it.  An unused environment is therefore first written again under another event
 * id, after which any submitter does write to the stream.  If the environment is still unused then,
 * it is deleted, on the condition that its stream has not changed.
 */
#include "job/environments.h"

#include <errno.h>
#include <search.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/json/json_out.h"
#include "os/clock.h"
#include "sagarun/environment/cipher.h"
#include "store/feed.h"
#include "tool/out.h"

#define STREAM_PREFIX "$env-"
#define EVENT_TYPE    "EnvironmentSaved"
#define ID_IN_USE     "used"
#define ID_UNUSED     "unused"

struct environment_stream {
	char name[sizeof(STREAM_PREFIX) + CIPHER_ID_LEN];
};

static struct environment_stream name_stream(struct span id)
{
	struct environment_stream s;

	snprintf(s.name, sizeof(s.name), STREAM_PREFIX "%.*s", (int)id.len, id.p);
	return s;
}

static void add_event(struct commit *c, const struct evlog *log, struct event ev)
{
	struct err e;

	ev.attrs = span_str("-");
	if (commit_add(c, log, &ev, &e) < 0)
		tool_fail(&e);
}

void environments_add(struct commit *c, const struct evlog *log, struct span encrypted)
{
	const struct environment_stream stream = name_stream(encrypted);
	struct buf data = {0};

	json_out_string(&data, encrypted.p, encrypted.len);
	out_check_memory(&data);
	add_event(c, log,
	          (struct event){.stream = span_str(stream.name),
	                         .type = span_str(EVENT_TYPE),
	                         .id = span_str(ID_IN_USE),
	                         .id_given = true,
	                         .data = buf_span(&data),
	                         .expect = {EXPECT_ANY, 0}});
	buf_done(&data);
}

static bool read_saved_environment(struct evlog *log, const struct environment_stream *stream,
                                   uint64_t end, struct frame *ret)
{
	struct err e;
	const int n = evlog_stream_head(log, span_str(stream->name), end, ret, &e);

	if (n < 0 && e.code != EVLOG_DELETED)
		tool_fail(&e);
	return n > 0 && span_is(ret->type, span_str(EVENT_TYPE)) && ret->data.len > 2;
}

void environments_read(struct buf *to, struct evlog *log, struct span id)
{
	const struct environment_stream stream = name_stream(id);
	struct frame f;

	if (read_saved_environment(log, &stream, evlog_durable(log), &f))
		buf_add(to, f.data.p + 1, f.data.len - 2);
	out_check_memory(to);
}

/* ---- Removal. */

struct unused_environments {
	struct evlog *log;
	uint64_t end;  /* The sequence at which the environments were unused. */
	void *streams; /* Their struct environment_stream, for tsearch(3). */
};

static int compare_streams(const void *a, const void *b)
{
	return strcmp(a, b);
}

static void forget_stream(struct unused_environments *u, const struct environment_stream *stream)
{
	void *const *found = tfind(stream, &u->streams, compare_streams);
	void *entry = found != NULL ? *found : NULL;

	(void)tdelete(stream, &u->streams, compare_streams);
	free(entry);
}

static int note_environment(const struct frame *head, void *arg, struct err *e)
{
	struct unused_environments *u = arg;
	struct environment_stream *stream;

	if (!span_has_prefix(head->stream, span_str(STREAM_PREFIX)) ||
	    head->stream.len != sizeof(stream->name) - 1 ||
	    !span_is(head->type, span_str(EVENT_TYPE)))
		return 0;
	stream = tool_alloc(1, sizeof(*stream));
	memcpy(stream->name, head->stream.p, head->stream.len);
	return tsearch(stream, &u->streams, compare_streams) != NULL
	           ? 0
	           : err_set(e, ENOMEM, "out of memory");
}

static bool is_job_removed(const struct unused_environments *u, const struct frame *submitted)
{
	uint32_t first;
	struct err e;
	const int n = evlog_first_version(u->log, submitted->stream, u->end, &first, &e);

	return n == 0 || (n > 0 && first > submitted->version);
}

/* Returns false if a job could not be read, since it may need any environment. */
static bool forget_used_streams(struct unused_environments *u)
{
	struct job_feed feed;
	struct job_event ev;
	bool is_complete;

	job_feed_open(&feed, u->log, 0);
	while (u->streams != NULL && job_feed_next(&feed, u->end, &ev)) {
		struct environment_stream stream;
		struct job_request r;

		if (ev.is_removal || ev.kind != SAGA_SUBMITTED ||
		    job_request_decode(ev.frame.data, &r, &(struct err){0}) < 0)
			continue;
		stream = name_stream(r.environment);
		if (tfind(&stream, &u->streams, compare_streams) != NULL &&
		    !is_job_removed(u, &ev.frame))
			forget_stream(u, &stream);
	}
	is_complete = !feed.has_damage && !feed.has_lost_events;
	job_feed_close(&feed);
	return is_complete;
}

/* Returns true if the environment was only marked, and needs another pass. */
static bool mark_or_delete(const struct unused_environments *u, struct commit *c,
                           const struct environment_stream *stream)
{
	struct event ev = {.stream = span_str(stream->name), .id = span_str("removed")};
	struct frame f;
	struct err e;
	bool marks;

	if (!read_saved_environment(u->log, stream, u->end, &f))
		return false;
	marks = !span_is(f.id, span_str(ID_UNUSED));
	ev.expect = (struct expect){EXPECT_VERSION, f.version};
	event_make_deletion(&ev, false);
	commit_clear(c);
	add_event(c, u->log, ev);
	if (marks)
		add_event(c, u->log,
		          (struct event){.stream = ev.stream,
		                         .type = span_str(EVENT_TYPE),
		                         .id = span_str(ID_UNUSED),
		                         .data = f.data,
		                         .expect = {EXPECT_NONE, 0}});
	if (evlog_commit(u->log, c, COMMIT_ATOMIC, clock_wall_ns(), &(struct commit_result){0},
	                 &e) < 0 &&
	    !commit_error_is_rejection(&e))
		tool_fail(&e);
	return marks;
}

static bool run_removal_pass(struct saga_store *store, struct commit *c)
{
	struct unused_environments u = {.log = store->log};
	bool has_marked = false;
	struct err e;

	saga_store_sync(store);
	u.end = evlog_durable(u.log);
	if (evlog_each_stream(u.log, u.end, note_environment, &u, &e) < 0)
		tool_fail(&e);
	for (const bool is_known = forget_used_streams(&u); u.streams != NULL;) {
		const struct environment_stream stream =
		    **(const struct environment_stream *const *)u.streams;

		has_marked |= is_known && mark_or_delete(&u, c, &stream);
		forget_stream(&u, &stream);
	}
	return has_marked;
}

void environments_remove_unused(struct saga_store *store)
{
	struct commit *c = commit_new();

	if (c == NULL)
		tool_dief(TOOL_OSERR, "out of memory");
	if (run_removal_pass(store, c))
		(void)run_removal_pass(store, c);
	saga_store_sync(store);
	commit_free(c);
}
