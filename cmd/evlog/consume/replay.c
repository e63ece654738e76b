#include "replay.h"

#include <errno.h>
#include <stdio.h>

#include "base/text.h"
#include "evlog/write/append.h"
#include "os/clock.h"
#include "park.h"
#include "tool/ci.h"
#include "tool/tool.h"

#define DONE_SUFFIX      "@done"
/* Without this limit, the warnings for one stream's parked events would take quadratic time. */
#define LATER_EVENTS_MAX 1000u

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

/* Returns the sequence of the stream's newest event that the consumer has processed, or 0. */
static uint64_t find_last_processed(const struct parked_replay *r, struct span stream,
                                    uint32_t from, uint32_t to)
{
	struct seqs later = {0};
	struct err ignored;
	uint64_t found = 0;

	if (to - from >= LATER_EVENTS_MAX)
		from = to - LATER_EVENTS_MAX + 1;
	if (evlog_stream_seqs(r->s, stream, from, to, r->position, &later, &ignored) == 0)
		for (size_t i = later.len; found == 0 && i-- > 0;)
			if (!seqs_has(&r->events, later.v[i]))
				found = later.v[i];
	seqs_done(&later);
	return found;
}

void replay_warn_if_overtaken(const struct parked_replay *r, const struct feed_batch *b)
{
	const struct span stream = feed_stream(b, 0);
	const uint64_t seq = b->events[0].seq;
	struct frame ev, head;
	struct err ignored;
	uint64_t later = 0;
	int exists;

	if (!ci_has_log() || evlog_get(r->s, seq, &ev, &ignored) <= 0)
		return;
	exists = evlog_stream_head(r->s, stream, evlog_durable(r->s), &head, &ignored);
	if (exists > 0 && r->position > seq) {
		exists = evlog_stream_head(r->s, stream, r->position, &head, &ignored);
		if (exists > 0 && head.version > ev.version)
			later = find_last_processed(r, stream, ev.version + 1, head.version);
	}
	if (exists == 0 && ev.kind != FRAME_DELETED)
		tool_warn("sequence %ju was retried after the deletion of its stream '%.*s'; check "
		          "that it has not restored deleted data",
		          (uintmax_t)seq, (int)stream.len, stream.p);
	else if (later > 0)
		tool_warn("sequence %ju of stream '%.*s' was retried after the later sequence %ju; "
		          "check that it has not overwritten newer data",
		          (uintmax_t)seq, (int)stream.len, stream.p, (uintmax_t)later);
}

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
	if (found <= 0 || (r->id.members > 0 && cursor_member_of(f.stream.p, f.stream.len,
	                                                         r->id.members) != r->id.member))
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
