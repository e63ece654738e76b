/*
 * time: finds the position in the log that corresponds to a point in time.
 *
 * The time column never decreases, so a binary search suffices as long as all clocks were right.
 * After a clock ran ahead, however, later events keep that future time in the column, and carry
 * their real time in the attribute recordedtime (write/clock_skew.c).  Real times can thus repeat
 * later in the log, and most of this file deals with finding such events.
 */
#include "evlog/event/event.h"
#include "evlog/read/read.h"
#include "evlog/store/store_impl.h"

/* Most consecutive events with too early a time that a search steps over. */
#define CLOCK_BEHIND_MAX 64

int evlog_sequence_at_time(struct evlog *s, uint64_t time_ns, uint64_t at_most, uint64_t *ret,
                           struct err *e)
{
	uint64_t lo = 1, hi = at_most + 1;
	struct frame f;

	while (lo < hi) {
		uint64_t mid = lo + (hi - lo) / 2;
		uint64_t at = mid;
		int r = s->backend->reader->next_frame(s, &at, hi - 1, &f, e);

		if (r < 0)
			return -1;
		if (r > 0 && f.time_ns < time_ns)
			lo = at + 1;
		else
			hi = mid;
	}
	*ret = lo;
	return 0;
}

/*
 * Advances *seq to the first readable event at or after it, and sets *ret_ns to the time of that
 * event's clock.  Returns 1 on success, 0 if there is no such event up to at_most, or -1 on error.
 */
static int read_clock_time(struct evlog *s, uint64_t *seq, uint64_t at_most, uint64_t *ret_ns,
                           struct err *e)
{
	struct frame f;
	int r = s->backend->reader->next_frame(s, seq, at_most, &f, e);

	if (r > 0)
		*ret_ns = event_recorded_ns(&f);
	return r;
}

/*
 * A range of times [from_ns, before_ns) that may occur a second time, later in the log, because the
 * clock was set back.
 */
struct repeated_times {
	uint64_t from_ns, before_ns;
};

static bool is_repeated_time(const struct repeated_times *a, uint64_t ns)
{
	return ns >= a->from_ns && ns < a->before_ns;
}

/*
 * Like read_clock_time(), but steps over up to CLOCK_BEHIND_MAX events whose time is before
 * a->from_ns, because their clocks were behind.
 */
static int read_plausible_time(struct evlog *s, const struct repeated_times *a, uint64_t *seq,
                               uint64_t at_most, uint64_t *ret_ns, struct err *e)
{
	int r = read_clock_time(s, seq, at_most, ret_ns, e);

	for (int n = 1; r > 0 && *ret_ns < a->from_ns && n < CLOCK_BEHIND_MAX; n++) {
		++*seq;
		r = read_clock_time(s, seq, at_most, ret_ns, e);
	}
	return r;
}

/*
 * Moves *lo past the events whose clock times fall into the range *a although they follow events
 * from a clock that ran ahead (write/clock_skew.c).  Probes at growing distances first, so that a
 * few events from the future do not hide many older ones, and then finds the end by binary search.
 */
static int skip_repeated_times(struct evlog *s, const struct repeated_times *a, uint64_t at_most,
                               uint64_t *lo, struct err *e)
{
	uint64_t hi = at_most + 1;
	uint64_t ns = UINT64_MAX;

	for (uint64_t distance = 1; !is_repeated_time(a, ns) && *lo + distance <= at_most;
	     distance += distance / 4 + 1) {
		uint64_t at = *lo + distance;
		int r = read_plausible_time(s, a, &at, at_most, &ns, e);

		if (r < 0)
			return -1;
		if (r > 0 && is_repeated_time(a, ns))
			*lo = at + 1;
	}
	while (is_repeated_time(a, ns) && *lo < hi) {
		uint64_t mid = *lo + (hi - *lo) / 2;
		uint64_t at = mid;
		uint64_t then = UINT64_MAX;

		if (read_plausible_time(s, a, &at, hi - 1, &then, e) < 0)
			return -1;
		if (is_repeated_time(a, then))
			*lo = at + 1;
		else
			hi = mid;
	}
	return 0;
}

int evlog_sequence_before_time(struct evlog *s, uint64_t time_ns, uint64_t at_most, uint64_t *ret,
                               struct err *e)
{
	const struct repeated_times repeated = {0, time_ns};
	uint64_t lo;

	if (evlog_sequence_at_time(s, time_ns, at_most, &lo, e) < 0 ||
	    skip_repeated_times(s, &repeated, at_most, &lo, e) < 0)
		return -1;
	*ret = lo - 1;
	return 0;
}

/*
 * Examines the first few events from *lo one by one, and moves *lo past those that are old.
 * Returns 0 if *lo is final because a younger event or the end was reached, 1 if the search must
 * continue, or -1 on error.  Each old event raises a->from_ns, the earliest plausible time.  If no
 * earlier event is left to compare with, the first event only sets that bound, because its own
 * clock may have been behind.
 */
static int skip_nearby_old_events(struct evlog *s, struct repeated_times *a, uint64_t at_most,
                                  uint64_t *lo, struct err *e)
{
	uint64_t now = (uint64_t)s->now_ns;
	uint64_t ns = 0;
	int r;

	for (uint64_t at = *lo, n = 0; (r = read_clock_time(s, &at, at_most, &ns, e)) > 0; at++) {
		if (ns > now)
			continue;
		if (ns >= a->before_ns || ++n > CLOCK_BEHIND_MAX)
			return ns < a->before_ns;
		if (is_repeated_time(a, ns) && a->from_ns > 0)
			*lo = at + 1;
		if (is_repeated_time(a, ns))
			a->from_ns = ns;
	}
	return r;
}

int store_last_older_than(struct evlog *s, uint64_t time_ns, uint64_t *ret, struct err *e)
{
	struct repeated_times repeated = {0, time_ns};
	uint64_t at_most = evlog_durable(s);
	uint64_t now = (uint64_t)s->now_ns;
	uint64_t first, ahead, before;
	int r;

	if (evlog_sequence_at_time(s, time_ns, at_most, &first, e) < 0 ||
	    evlog_sequence_at_time(s, now + 1, at_most, &ahead, e) < 0)
		return -1;
	before = first - 1;
	*ret = before;
	/*
	 * If some event lies between time_ns and now, it and all later events are younger.  The
	 * result is also final if no event is in the future.
	 */
	if (first < ahead || ahead > at_most)
		return 0;
	/*
	 * Use the previous event's time as a lower bound.  A clock that shows less was behind, and
	 * must not make events look old.
	 */
	if (before > 0 && read_clock_time(s, &before, first - 1, &repeated.from_ns, e) < 0)
		return -1;
	r = skip_nearby_old_events(s, &repeated, at_most, &first, e);
	if (r < 0 || (r > 0 && skip_repeated_times(s, &repeated, at_most, &first, e) < 0))
		return -1;
	*ret = first - 1;
	return 0;
}
