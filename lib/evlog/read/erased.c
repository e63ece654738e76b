/*
 * A permanent deletion is the last event of its stream, so a reader at a sequence needs only the
 * deletions after it.  A follower therefore examines only the newest events.
 */
#include "evlog/read/erased.h"

#include <string.h>
#include <unistd.h>

#include "base/hash.h"
#include "evlog/read/parked.h"
#include "evlog/store/store_impl.h"

/* For more events than this, the newest event of each stream is examined instead of the log. */
#define SCAN_EVENTS_MAX 65536u
/* A reader of a few events looks up their streams, because a search may take far longer. */
#define LOOKUPS_MAX     128u

int stream_is_erased(struct evlog *s, struct span stream, struct err *e)
{
	struct frame f;
	int r = s->backend->reader->newest_frame(s, stream, evlog_durable(s), &f, e);

	return r <= 0 ? r : frame_is_hard_delete(&f);
}

static uint64_t hash_stream(const struct evlog *s, struct span stream)
{
	return hash_sip(s->uuid, stream.p, stream.len);
}

static bool *filter_slot(struct evlog *s, struct span stream)
{
	return &s->erasures.filter[crc32c(0, stream.p, stream.len) % sizeof(s->erasures.filter)];
}

int erasures_add(struct evlog *s, struct span stream, struct err *e)
{
	*filter_slot(s, stream) = true;
	return seqs_add(&s->erasures.streams, hash_stream(s, stream), e);
}

void evlog_assume_erasures(struct evlog *s)
{
	s->erasures.may_exist = true;
	s->erasures.after = s->erasures.last = 0;
}

static int add_if_erased(const struct frame *f, uint64_t key, void *s, struct err *e)
{
	(void)key;
	return frame_is_hard_delete(f) ? erasures_add(s, f->stream, e) : 0;
}

static int scan_for_erasures(struct evlog *s, uint64_t after, uint64_t last, struct err *e)
{
	struct scan *sc = scan_new(s, after + 1, e);
	struct damage d;
	struct frame f;
	int r = sc == NULL ? -1 : 1;

	while (r > 0)
		if ((r = scan_next(sc, last, &f, &d, e)) == SCAN_EVENT &&
		    add_if_erased(&f, 0, s, e) < 0)
			r = -1;
	scan_free(sc);
	return r;
}

static bool dir_may_have_erasures(struct evlog *s)
{
	if (!s->erasures.may_exist)
		s->erasures.may_exist =
		    s->index_dir < 0 || faccessat(s->index_dir, ERASED_NAME, F_OK, 0) == 0;
	return s->erasures.may_exist;
}

int dir_find_erasures(struct evlog *s, uint64_t *after, uint64_t last, struct err *e)
{
	if (!dir_may_have_erasures(s) ||
	    (last - *after > SCAN_EVENTS_MAX && dir_each_head(s, last, add_if_erased, s, e) == 0)) {
		*after = 0;
		return 0;
	}
	return scan_for_erasures(s, *after, last, e);
}

/* Loads the permanent deletions that follow a sequence, unless they are known. */
static int load_erasures(struct evlog *s, uint64_t seq, struct err *e)
{
	struct erasures *known = &s->erasures;
	const uint64_t end = evlog_durable(s);
	const size_t count = known->streams.len;
	const bool continues = seq >= known->after && seq <= known->last;
	uint64_t after = continues ? known->last : seq;
	int r;

	if (after >= end)
		return 0;
	/* A backward reader doubles its range, or it would need a search for each event. */
	if (seq < known->after)
		after = seq > end - seq ? seq - (end - seq) : 0;
	r = s->backend->reader->find_erasures(s, &after, end, e);
	if (known->streams.len > count)
		seqs_sort(&known->streams);
	if (r < 0)
		return -1;
	if (!continues || after < known->after)
		known->after = after;
	known->last = end;
	return 0;
}

static bool is_erased_stream(struct span stream, void *arg)
{
	struct evlog *s = arg;

	return *filter_slot(s, stream) && seqs_has(&s->erasures.streams, hash_stream(s, stream));
}

/* Returns 0 for an erased event, 1 for another event, or -1 on error. */
static int hide_erased_data(struct evlog *s, struct frame *f, struct err *e)
{
	if (s->erasures.streams.len == 0)
		return 1;
	if (is_erased_stream(f->stream, s))
		return frame_is_hard_delete(f);
	return parked_mask_if(f, is_erased_stream, s, &s->erasures.masked, e) < 0 ? -1 : 1;
}

/*
 * Returns true if a lookup shows that the event is not erased.  This invalidates evlog_get()'s
 * frame.
 */
static bool is_known_unerased(struct evlog *s, const struct frame *f)
{
	char name[FRAME_NAME_MAX];
	struct err ignored;

	if (span_has_prefix(f->stream, span_str(PARK_PREFIX)))
		return false;
	memcpy(name, f->stream.p, f->stream.len);
	return stream_is_erased(s, (struct span){name, f->stream.len}, &ignored) == 0;
}

static bool prefers_lookup(struct evlog *s)
{
	return s->erasures.last == 0 && evlog_dir_path(s) != NULL && dir_may_have_erasures(s) &&
	       s->erasures.lookups++ < LOOKUPS_MAX;
}

enum scan_result scan_next_unerased(struct scan *sc, uint64_t last, struct frame *f,
                                    struct damage *d, struct err *e)
{
	const struct erasures *known = &sc->s->erasures;
	int r;

	/* Most stores have no erased stream, and a scan of them costs nothing more. */
	if (known->streams.len == 0 && known->after == 0 && known->last == evlog_durable(sc->s))
		return scan_next(sc, last, f, d, e);
	do {
		r = scan_next(sc, last, f, d, e);
		if (r != SCAN_EVENT || (prefers_lookup(sc->s) && is_known_unerased(sc->s, f)))
			return (enum scan_result)r;
		r = load_erasures(sc->s, f->seq, e) < 0 ? -1 : hide_erased_data(sc->s, f, e);
	} while (r == 0);
	return r < 0 ? SCAN_ERROR : SCAN_EVENT;
}

int evlog_get_unerased(struct evlog *s, uint64_t seq, struct frame *f, struct err *e)
{
	int r;

	if (prefers_lookup(s) && evlog_get(s, seq, f, e) > 0 && is_known_unerased(s, f))
		return evlog_get(s, seq, f, e);
	/* The search comes first, because it overwrites the memory that the frame points to. */
	r = load_erasures(s, seq, e) < 0 ? -1 : evlog_get(s, seq, f, e);
	return r <= 0 ? r : hide_erased_data(s, f, e);
}
