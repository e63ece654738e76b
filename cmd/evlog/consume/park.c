/* park: writes records of events that could not be processed to the store. */
#include "park.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "base/json/json_out.h"
#include "base/text.h"
#include "base/utf8_cut.h"
#include "evlog/write/append.h"
#include "os/clock.h"

/* Events per commit.  This keeps commits small although each event includes stderr. */
#define PARK_COMMIT_EVENTS 256u

struct parking {
	struct evlog *s;
	const struct park *p;
	char stream[FRAME_NAME_MAX + 1];
	struct span err;
	struct commit *commit;
	struct buf data;
};

/*
 * Builds the JSON data of a parked event.  Data in the log must not contain line breaks, and the
 * JSON writer produces none.
 */
static void put_parked_event_data(struct parking *k, const struct feed_batch *b, size_t i)
{
	uint64_t seq = b->events[i].seq;
	struct span stream = feed_stream(b, i);
	struct buf *to = &k->data;
	struct frame f;
	struct err ignored;

	buf_clear(to);
	buf_add_char(to, '{');
	json_out_key(to, "sequence");
	json_out_seq(to, seq);
	json_add_span(to, "stream", stream);
	if (evlog_get(k->s, seq, &f, &ignored) > 0)
		json_add_span(to, "type", f.type);
	json_add_str(to, "reason", k->p->reason);
	json_add_span(to, "stderr", k->err);
	buf_add_char(to, '}');
}

static int add_parked_event(struct parking *k, const struct feed_batch *b, size_t i, struct err *e)
{
	char id[TEXT_U64_LEN];
	struct event ev = {.stream = {k->stream, strlen(k->stream)},
	                   .type = {PARK_TYPE, strlen(PARK_TYPE)},
	                   .id = {id, sizeof(id)},
	                   .id_given = true,
	                   .attrs = {"-", 1},
	                   .expect = {EXPECT_ANY, 0}};

	put_parked_event_data(k, b, i);
	if (buf_ok(&k->data, e) < 0)
		return -1;
	text_put_u64_padded(id, b->events[i].seq);
	ev.data = buf_span(&k->data);
	return commit_add(k->commit, k->s, &ev, e);
}

/*
 * Parks the events [from, to) in one commit.  Returns the number of events parked, or -1 on error.
 * An event that was already parked before a crash, with a different stderr, ends the commit early
 * and counts as parked.
 */
static int64_t commit_parked_chunk(struct parking *k, const struct feed_batch *b, size_t from,
                                   size_t to, struct err *e)
{
	struct commit_result r = {0};
	int64_t done = (int64_t)(to - from);

	commit_clear(k->commit);
	for (size_t i = from; i < to; i++)
		if (add_parked_event(k, b, i, e) < 0)
			return -1;
	if (evlog_commit(k->s, k->commit, COMMIT_EACH, clock_wall_ns(), &r, e) < 0) {
		if (e->code != EVLOG_ID_REUSED)
			return -1;
		done = (int64_t)r.bad_event + 1;
	}
	/*
	 * Sync the whole log, not only this commit: the process that parked some of the events
	 * earlier may have died before its sync.
	 */
	return evlog_sync(k->s, evlog_written(k->s), e) < 0 ? -1 : done;
}

int park_events(struct evlog *s, const struct park *p, const struct feed_batch *b, size_t from,
                size_t count, struct err *e)
{
	struct parking k = {
	    .s = s, .p = p, .err = utf8_tail(p->err, PARK_STDERR_MAX), .commit = commit_new()};
	struct err ignored;
	int64_t n = 0;

	/* The record of one stream must not quote another stream, which may be erased later. */
	for (size_t i = from + 1; i < from + count; i++)
		if (!span_is(feed_stream(b, i), feed_stream(b, from)))
			k.err.len = 0;
	snprintf(k.stream, sizeof(k.stream), PARK_PREFIX "%s", p->name);
	if (k.commit == NULL)
		return err_set(e, ENOMEM, "out of memory");
	for (size_t at = from, end = from + count; n >= 0 && at < end; at += (size_t)n)
		n = commit_parked_chunk(&k, b, at, MIN(end, at + PARK_COMMIT_EVENTS), e);
	/* Errors are ignored: the events are durable, and the index can be rebuilt. */
	if (n >= 0)
		(void)evlog_maintain_index(s, &ignored);
	commit_free(k.commit);
	buf_done(&k.data);
	return n < 0 ? err_wrap(e, "park in '%s'", k.stream) : 0;
}
