#include "replay.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/text.h"
#include "evlog/read/removed.h"
#include "evlog/write/append.h"
#include "os/clock.h"
#include "park.h"
#include "tool/tool.h"

#define DONE_SUFFIX "@done"

struct rewrite {
	struct parked_replay *replay;
	char parked[FRAME_NAME_MAX + 1], done[FRAME_NAME_MAX + 1];
	struct commit *commit;
	uint64_t end;     /* The last sequence that the rewrite takes into account. */
	uint32_t version; /* The version of the last event that was added to the commit. */
	bool has_changes;
};

int replay_note_success(const struct parked_replay *r, const struct feed_batch *b, struct err *e)
{
	char name[CURSOR_TEXT_MAX];
	const struct park note = {.name = name, .reason = "exit 0", .err = span_str("")};

	snprintf(name, sizeof(name), "%s" DONE_SUFFIX, r->id.name);
	return park_events(r->s, &note, b, 0, b->count, e);
}

/* ---- The events that may be delivered. */

struct parked_event {
	char stream[FRAME_NAME_MAX + 1];
	uint64_t seq;
	uint32_t version;
	bool is_deletion;
};

struct stream_progress {
	bool is_deleted, is_erased;
	uint32_t handled; /* No event with a higher version has been handled. */
	uint32_t
	    restart; /* The version with which the stream began again after a deletion, or 0. */
};

/* Sorts by stream, and within a stream from the newest event to the oldest. */
static int compare_parked_events(const void *left, const void *right)
{
	const struct parked_event *a = left, *b = right;
	const int order = strcmp(a->stream, b->stream);

	return order != 0 ? order : (a->seq < b->seq) - (a->seq > b->seq);
}

static int read_stream_progress(struct evlog *s, const char *stream, uint64_t position,
                                struct stream_progress *ret, struct err *e)
{
	struct frame head;
	uint32_t first;
	int found = evlog_stream_head(s, span_str(stream), evlog_durable(s), &head, e);

	/* The consumer may have handled a deletion, even if the stream exists again. */
	if (found > 0 && head.seq > position)
		found = evlog_stream_head(s, span_str(stream), position, &head, e);
	*ret = (struct stream_progress){.is_deleted = found <= 0,
	                                .is_erased = found < 0 && e->code == EVLOG_DELETED,
	                                .handled = found > 0 ? head.version : 0};
	if (found <= 0)
		return found < 0 && !ret->is_erased ? -1 : 0;
	found = evlog_first_version(s, span_str(stream), evlog_durable(s), &first, e);
	if (found > 0 &&
	    (found = evlog_is_stream_cut(s, span_str(stream), first, evlog_durable(s), e)) == 0)
		ret->restart = first;
	return found < 0 ? -1 : 0;
}

/*
 * Returns why an event must stay parked, or NULL.  It must be called for the events of a stream
 * from the newest to the oldest, because a later event that is itself parked has not been handled.
 */
static const char *find_obstacle(const struct parked_event *ev, struct stream_progress *stream,
                                 bool force)
{
	if (stream->is_erased && !ev->is_deletion)
		return "the stream was deleted permanently; 'evlog compact' removes the event";
	if (force || (stream->is_deleted && ev->is_deletion))
		return NULL;
	if (stream->is_deleted || (ev->version < stream->restart && !ev->is_deletion))
		return "the stream was deleted; add --force to deliver the event";
	if (ev->version < stream->handled)
		return "a later event of the stream has been handled; add --force to deliver it";
	if (ev->version == stream->handled && stream->handled > 0)
		stream->handled--;
	return NULL;
}

static int select_sorted_events(struct parked_replay *r, const struct parked_event *events,
                                size_t count, uint64_t position, struct err *e)
{
	struct stream_progress stream = {0};

	for (size_t i = 0; i < count; i++) {
		const struct parked_event *ev = &events[i];
		const char *obstacle;

		/* After `cursor set`, the cursor can be before a parked event. */
		if ((i == 0 || strcmp(ev->stream, events[i - 1].stream) != 0) &&
		    read_stream_progress(r->s, ev->stream, MAX(position, ev->seq), &stream, e) < 0)
			return -1;
		obstacle = find_obstacle(ev, &stream, r->force);
		if (obstacle != NULL)
			tool_warn("sequence %ju of stream '%s' stays parked: %s",
			          (uintmax_t)ev->seq, ev->stream, obstacle);
		else if (seqs_add(&r->selected, ev->seq, e) < 0)
			return -1;
	}
	return 0;
}

static bool is_in_share(const struct cursor_id *id, struct span stream)
{
	return id->members == 0 ||
	       cursor_member_of(stream.p, stream.len, id->members) == id->member;
}

int replay_select_events(struct parked_replay *r, const struct cursor_id *cursor, uint64_t position,
                         struct err *e)
{
	struct parked_event *events = tool_alloc(r->events.len + 1, sizeof(*events));
	size_t count = 0;
	struct frame f;
	int result = 0;

	for (size_t i = 0; result >= 0 && i < r->events.len; i++) {
		result = evlog_get(r->s, r->events.v[i], &f, e);
		if (result <= 0 || !query_matches_event(r->query, &f) ||
		    !is_in_share(cursor, f.stream))
			continue;
		events[count] = (struct parked_event){
		    .seq = f.seq, .version = f.version, .is_deletion = f.kind == FRAME_DELETED};
		memcpy(events[count++].stream, f.stream.p, f.stream.len);
	}
	qsort(events, count, sizeof(*events), compare_parked_events);
	r->selected.len = 0;
	if (result >= 0)
		result = select_sorted_events(r, events, count, position, e);
	seqs_sort(&r->selected);
	free(events);
	return result;
}

/* ---- The records. */

/* Deletes the stream if it exists.  The commit will fail if the stream has grown meanwhile. */
static int add_stream_deletion(struct rewrite *w, const char *stream, struct err *e)
{
	struct event ev = {.stream = span_str(stream), .attrs = span_str("-")};
	char id[FRAME_NAME_MAX];
	struct frame head;
	const int found = evlog_stream_head(w->replay->s, ev.stream, w->end, &head, e);

	if (found <= 0)
		return found;
	ev.id = (struct span){id, (size_t)snprintf(id, sizeof(id), "replay-%u", head.version)};
	ev.expect = (struct expect){EXPECT_VERSION, head.version};
	event_make_deletion(&ev, false);
	w->version = head.version + 1;
	return commit_add(w->commit, w->replay->s, &ev, e);
}

/* The explicit version keeps the copy from being skipped as a duplicate of the deleted record. */
static int add_record_copy(struct rewrite *w, const struct frame *f, struct err *e)
{
	const struct event ev = {.stream = f->stream,
	                         .type = f->type,
	                         .id = f->id,
	                         .id_given = true,
	                         .attrs = f->attrs,
	                         .data = f->data,
	                         .expect = {EXPECT_BECOMES, ++w->version}};

	return commit_count(w->commit) < COMMIT_EVENTS_MAX
	           ? commit_add(w->commit, w->replay->s, &ev, e)
	           : 0;
}

/* Returns 1 if the record's event still has to be processed, 0 if not, or -1 on error. */
static int list_event_if_pending(struct rewrite *w, uint64_t record, struct err *e)
{
	struct parked_replay *r = w->replay;
	char id[FRAME_NAME_MAX + 1];
	struct frame f;
	uint64_t seq;
	int found = evlog_get(r->s, record, &f, e);

	if (found <= 0)
		return found;
	snprintf(id, sizeof(id), "%.*s", (int)f.id.len, f.id.p);
	found = evlog_find_by_id(r->s, span_str(w->done), span_str(id), w->end, &f, e);
	/* A note that is older than the record belongs to an earlier failure of the event. */
	if (found < 0 || (found > 0 && f.seq > record))
		return found < 0 ? -1 : 0;
	/* The id is the event's sequence, unless the store was moved without the event. */
	found = text_u64(id, 1, FRAME_SEQ_MAX, &seq, e) < 0 ? 0 : evlog_get(r->s, seq, &f, e);
	if (found == 0) {
		tool_warn("cannot retry a parked event, because it was removed from the store; "
		          "clearing its record, which 'evlog get %ju' prints",
		          (uintmax_t)record);
		r->has_lost_events = w->has_changes = true;
	}
	if (found <= 0 || !is_in_share(&r->id, f.stream))
		return found;
	return seqs_add(&r->events, seq, e) < 0 ? -1 : 1;
}

static int plan_record_rewrite(struct rewrite *w, struct err *e)
{
	struct evlog *s = w->replay->s;
	struct seqs records = {0};
	struct frame f;
	int r;

	commit_clear(w->commit);
	w->replay->events.len = 0;
	w->end = evlog_durable(s);
	r = add_stream_deletion(w, w->done, e);
	w->has_changes = commit_count(w->commit) > 0;
	if (r < 0 || add_stream_deletion(w, w->parked, e) < 0)
		return -1;
	r = evlog_stream_seqs(s, span_str(w->parked), 0, UINT32_MAX, w->end, &records, e);
	for (size_t i = 0; r >= 0 && i < records.len; i++)
		if ((r = list_event_if_pending(w, records.v[i], e)) > 0 &&
		    (r = evlog_get(s, records.v[i], &f, e)) > 0)
			r = add_record_copy(w, &f, e);
	seqs_done(&records);
	seqs_sort(&w->replay->events);
	return r;
}

static int rewrite_records(struct rewrite *w, struct err *e)
{
	struct evlog *s = w->replay->s;
	struct commit_result result = {0};

	if (evlog_sync_others(s, e) < 0 || plan_record_rewrite(w, e) < 0)
		return -1;
	/* If the remaining records do not fit into a commit, the notes stay for a later replay. */
	if (!w->has_changes || commit_count(w->commit) == COMMIT_EVENTS_MAX)
		return 0;
	if (evlog_commit(s, w->commit, COMMIT_ATOMIC, clock_wall_ns(), &result, e) < 0)
		return -1;
	return evlog_sync(s, result.sequence, e);
}

int replay_update_records(struct parked_replay *r, struct err *e)
{
	struct rewrite w = {.replay = r, .commit = commit_new()};
	int result;

	if (w.commit == NULL)
		return err_set(e, ENOMEM, "out of memory");
	snprintf(w.parked, sizeof(w.parked), PARK_PREFIX "%s", r->id.name);
	snprintf(w.done, sizeof(w.done), PARK_PREFIX "%s" DONE_SUFFIX, r->id.name);
	do
		result = rewrite_records(&w, e);
	while (result < 0 && e->code == EVLOG_CONFLICT);
	commit_free(w.commit);
	return result;
}
