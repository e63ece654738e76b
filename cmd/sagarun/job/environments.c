/*
 * A submitter that finds its environment in the store writes nothing to that stream, so a deletion
 * could not notice it.  An unused environment is therefore first written again under another event
 * id, after which any submitter does write to the stream.  If the environment is still unused then,
 * it is deleted, on the condition that its stream has not changed.
 */
#include "job/environments.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/json/json_out.h"
#include "sagarun/environment/cipher.h"
#include "store/feed.h"
#include "tool/out.h"

#define STREAM_PREFIX "$env-"
#define EVENT_TYPE    "EnvironmentSaved"
#define ID_SIZE       (CIPHER_ID_LEN + 1)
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
	struct saga_store *store;
	uint64_t end;   /* The sequence at which the environments were unused. */
	struct buf ids; /* The ids of all environments, sorted, each followed by a NUL. */
	bool *is_used;  /* For each of these ids. */
	size_t count;
};

static int note_environment(const struct frame *head, void *arg, struct err *e)
{
	struct unused_environments *u = arg;
	struct span id = head->stream;

	if (span_take_prefix(&id, STREAM_PREFIX) && id.len == CIPHER_ID_LEN &&
	    span_is(head->type, span_str(EVENT_TYPE)))
		buf_printf(&u->ids, "%.*s%c", (int)id.len, id.p, '\0');
	return buf_ok(&u->ids, e);
}

static int compare_ids(const void *a, const void *b)
{
	return memcmp(a, b, CIPHER_ID_LEN);
}

static bool is_job_removed(const struct unused_environments *u, const struct frame *submitted)
{
	uint32_t first;
	struct err e;
	const int n = evlog_first_version(u->store->log, submitted->stream, u->end, &first, &e);

	return n == 0 || (n > 0 && first > submitted->version);
}

/* Returns false if a job could not be read, since it may need any environment. */
static bool find_used_environments(struct unused_environments *u)
{
	struct job_feed feed;
	struct job_event ev;

	job_feed_open(&feed, u->store->log, 0);
	for (size_t left = u->count; left > 0 && job_feed_next(&feed, u->end, &ev);) {
		struct job_request r;
		const char *id;

		if (ev.is_removal || ev.kind != SAGA_SUBMITTED ||
		    job_request_decode(ev.frame.data, &r, &(struct err){0}) < 0 ||
		    r.environment.len == 0)
			continue;
		id = bsearch(r.environment.p, u->ids.data, u->count, ID_SIZE, compare_ids);
		if (id == NULL || u->is_used[(id - u->ids.data) / ID_SIZE] ||
		    is_job_removed(u, &ev.frame))
			continue;
		u->is_used[(id - u->ids.data) / ID_SIZE] = true;
		left--;
	}
	job_feed_close(&feed);
	return !feed.has_damage && !feed.has_lost_events;
}

/* Returns true if the environment was only marked, and needs another pass. */
static bool mark_or_delete(const struct unused_environments *u, struct commit *c, const char *id)
{
	const struct environment_stream stream = name_stream(span_str(id));
	struct event ev = {.stream = span_str(stream.name), .id = span_str("removed")};
	struct evlog *log = u->store->log;
	struct frame f;
	bool marks;

	if (!read_saved_environment(log, &stream, u->end, &f))
		return false;
	marks = !span_is(f.id, span_str(ID_UNUSED));
	ev.expect = (struct expect){EXPECT_VERSION, f.version};
	event_make_deletion(&ev, false);
	commit_clear(c);
	add_event(c, log, ev);
	if (marks)
		add_event(c, log,
		          (struct event){.stream = ev.stream,
		                         .type = span_str(EVENT_TYPE),
		                         .id = span_str(ID_UNUSED),
		                         .data = f.data,
		                         .expect = {EXPECT_NONE, 0}});
	(void)saga_store_try_commit(u->store, c);
	return marks;
}

static bool run_removal_pass(struct saga_store *store, struct commit *c)
{
	struct unused_environments u = {.store = store};
	bool has_marked = false, is_known;
	struct err e;

	saga_store_sync(store);
	u.end = evlog_durable(store->log);
	if (evlog_each_stream(store->log, u.end, note_environment, &u, &e) < 0)
		tool_fail(&e);
	buf_sort_names(&u.ids);
	out_check_memory(&u.ids);
	u.count = u.ids.len / ID_SIZE;
	u.is_used = tool_alloc(u.count + 1, sizeof(*u.is_used));
	is_known = find_used_environments(&u);
	for (size_t i = 0; is_known && i < u.count; i++)
		has_marked |= !u.is_used[i] && mark_or_delete(&u, c, u.ids.data + i * ID_SIZE);
	buf_done(&u.ids);
	free(u.is_used);
	return has_marked;
}

void environments_remove_unused(struct saga_store *store)
{
	struct commit *c = new_store_commit();

	if (run_removal_pass(store, c))
		(void)run_removal_pass(store, c);
	saga_store_sync(store);
	commit_free(c);
}
