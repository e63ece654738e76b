/* feed: reads the events after a cursor, as batches of text. */
#include "feed.h"

#include <poll.h>
#include <stdlib.h>

#include "base/backoff.h"
#include "evlog/read/erased.h"
#include "evlog/store/remote.h"
#include "os/clock.h"
#include "os/rand.h"
#include "util.h"

#define SLICE_MS            100  /* While waiting for events, check for signals at this interval. */
#define SIGNAL_CHECK_EVENTS 1024 /* While scanning, check for signals after this many events. */

struct feed {
	struct evlog *s;
	struct feed_spec spec;
	struct scan *sc;
	struct event_writer writer;
	struct buf source;
	struct damage_report damages;
	uint64_t end;    /* The last sequence to read. */
	uint64_t passed; /* The last sequence that has been read. */
	size_t listed;   /* The number of sequences in spec.only that have been read. */
	bool skipped;
	/* FEED_DAMAGED or FEED_FAILED once the feed has stopped, otherwise FEED_END. */
	enum feed_result stop_reason;
	struct err why; /* The error for FEED_FAILED. */
};

/* ---- Batches. */

struct span feed_line(const struct feed_batch *b, size_t i)
{
	size_t at = b->events[i].at;
	size_t end = i + 1 < b->count ? b->events[i + 1].at : b->text.len;

	return (struct span){b->text.data + at, end - at - 1};
}

struct span feed_stream(const struct feed_batch *b, size_t i)
{
	return (struct span){b->names.data + b->events[i].stream, b->events[i].stream_len};
}

void feed_batch_done(struct feed_batch *b)
{
	free(b->events);
	buf_done(&b->text);
	buf_done(&b->names);
	*b = (struct feed_batch){0};
}

static void add_event_to_batch(struct feed *f, struct feed_batch *b, const struct frame *fr)
{
	b->events = reserve_element_or_die(b->events, b->count, &b->cap, sizeof(*b->events));
	b->events[b->count++] = (struct feed_event){.seq = fr->seq,
	                                            .at = b->text.len,
	                                            .stream = b->names.len,
	                                            .stream_len = fr->stream.len};
	b->has_erasure = b->has_erasure || frame_is_hard_delete(fr);
	buf_add(&b->names, fr->stream.p, fr->stream.len);
	event_put_json(&b->text, &f->writer, fr);
	buf_add_char(&b->text, '\n');
}

int64_t batch_retry_delay_ns(uint32_t tries, struct err *e)
{
	static const struct backoff pauses = {100 * CLOCK_NS_PER_MS, 30 * CLOCK_NS_PER_SEC};
	uint64_t random;

	if (rand_bytes(&random, sizeof(random), e) < 0)
		return -1;
	return backoff_delay_ns(&pauses, tries, random);
}

/* ---- The feed. */

struct feed *feed_open(struct evlog *s, const struct feed_spec *spec)
{
	struct feed *f = tool_alloc(1, sizeof(*f));

	f->s = s;
	f->spec = *spec;
	f->sc = scan_new_or_die(s, spec->after + 1);
	f->writer.source = default_event_source(&f->source, s);
	f->end = evlog_durable(s);
	f->passed = spec->after;
	f->stop_reason = FEED_END;
	if (spec->skip_erased)
		evlog_assume_erasures(s);
	return f;
}

void feed_close(struct feed *f)
{
	if (f == NULL)
		return;
	scan_free(f->sc);
	buf_done(&f->source);
	free(f);
}

uint64_t feed_scanned_sequence(const struct feed *f)
{
	return f->passed;
}

bool feed_has_skipped_damage(const struct feed *f)
{
	return f->skipped;
}

static bool feed_selects_event(const struct feed *f, const struct frame *fr)
{
	const struct feed_spec *spec = &f->spec;

	/*
	 * Skip the store's own streams.  Otherwise the events that one consumer parks would be
	 * input for other consumers, which could park them again without end.
	 */
	if (spec->query->kind != SELECT_STREAM && fr->stream.p[0] == '$')
		return false;
	return query_matches_event(spec->query, fr) &&
	       (spec->members == 0 ||
	        cursor_member_of(fr->stream.p, fr->stream.len, spec->members) == spec->member);
}

static bool feed_has_pending_signal(const struct feed *f)
{
	struct pollfd sig = {.fd = f->spec.sig != NULL ? f->spec.sig->fd : -1, .events = POLLIN};

	return poll(&sig, 1, 0) > 0;
}

/* Reports damage that the scan has reached, and either stops the feed or skips the damage. */
static void handle_feed_damage(struct feed *f, const struct damage *d)
{
	damage_report_add(&f->damages, d);
	if (!f->spec.skip_damaged) {
		f->stop_reason = FEED_DAMAGED;
		return;
	}
	f->skipped = true;
	if (d->last > f->passed)
		f->passed = d->last;
}

static enum scan_result read_listed_event(struct feed *f, struct frame *fr)
{
	int found = 0;

	while (found == 0 && f->listed < f->spec.only->len)
		found = evlog_get_unerased(f->s, f->spec.only->v[f->listed++], fr, &f->why);
	return found < 0 ? SCAN_ERROR : found > 0 ? SCAN_EVENT : SCAN_END;
}

/* Adds available events to the batch until the batch is full or no event is left. */
static void fill_feed_batch(struct feed *f, struct feed_batch *b)
{
	unsigned scanned = 0;
	struct frame fr;
	struct damage d = {0};

	while (f->stop_reason == FEED_END && b->count < f->spec.count_max &&
	       b->text.len < FEED_BATCH_BYTES) {
		enum scan_result r = f->spec.only != NULL
		                         ? read_listed_event(f, &fr)
		                         : scan_next_unerased(f->sc, f->end, &fr, &d, &f->why);

		if (r == SCAN_END) {
			/* Also move past events that were removed at the end of the log. */
			if (f->end > f->passed)
				f->passed = f->end;
			return;
		}
		if (r == SCAN_ERROR) {
			f->stop_reason = FEED_FAILED;
		} else if (r == SCAN_DAMAGE) {
			handle_feed_damage(f, &d);
		} else {
			f->passed = fr.seq;
			if (feed_selects_event(f, &fr))
				add_event_to_batch(f, b, &fr);
			if (++scanned % SIGNAL_CHECK_EVENTS == 0 && feed_has_pending_signal(f))
				return;
		}
	}
}

/*
 * Fails the feed if the store now ends before the last sequence that was read.  New events would
 * reuse sequences that the feed has already passed, and would be missed.
 */
static void check_log_not_truncated(struct feed *f)
{
	if (f->stop_reason != FEED_END || f->end >= f->passed)
		return;
	f->stop_reason = FEED_FAILED;
	err_set(&f->why, EVLOG_FOREIGN,
	        "the store ends at %ju now, but sequence %ju was already read: the store has lost "
	        "events; run the command again",
	        (uintmax_t)f->end, (uintmax_t)f->passed);
}

enum feed_result feed_next(struct feed *f, struct feed_batch *b, int64_t deadline_ns, struct err *e)
{
	b->count = 0;
	b->has_erasure = false;
	buf_clear(&b->text);
	buf_clear(&b->names);
	/* A server's events are fetched ahead, and their stream may have been erased since. */
	if (f->passed > f->spec.after && f->passed < f->end)
		(void)evlog_refresh(f->s, e);
	for (;;) {
		int64_t now;

		if (f->spec.follow)
			f->end = evlog_durable(f->s);
		check_log_not_truncated(f);
		fill_feed_batch(f, b);
		if (buf_ok(&b->text, e) < 0 || buf_ok(&b->names, e) < 0)
			return FEED_FAILED;
		if (b->count > 0)
			return FEED_BATCH;
		if (f->stop_reason == FEED_FAILED)
			*e = f->why;
		if (f->stop_reason != FEED_END)
			return f->stop_reason;
		if (feed_has_pending_signal(f))
			return FEED_SIGNAL;
		now = clock_mono_ns();
		if (f->passed >= f->end && (!f->spec.follow || now >= deadline_ns))
			return FEED_END;
		if (f->passed >= f->end)
			(void)evlog_wait(f->s, f->end, poll_timeout_ms(deadline_ns, now, SLICE_MS));
	}
}
