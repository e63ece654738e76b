/* schedule_next: computes the next start, the grace period and the longest gap of a schedule. */
#include "vigil/schedule/schedule.h"

#include <stdckdint.h>

#define NS        INT64_C(1000000000)
#define MINUTE    INT64_C(60)
#define HOUR      (60 * MINUTE)
#define DAY       (24 * HOUR)
#define JUMP_MAX  (3 * HOUR) /* cron treats a longer jump of local time as a clock correction. */
#define EARLY_MAX (10 * NS)
/* The latest time, in seconds.  An int64_t of nanoseconds overflows in the year 2262. */
#define TIME_MAX  (INT64_MAX / NS - 3 * DAY)
/*
 * Local time jumps at most once within this time, and by less than this.  The largest jump was one
 * day, in Samoa.
 */
#define WINDOW    (2 * DAY)

static int64_t utc_offset_at(schedule_east *east, int64_t second)
{
	return east(second * NS);
}

/*
 * Returns the second in (from, to] at which local time jumps, or -1 if it does not jump.  `to` must
 * be at most WINDOW after `from`.
 */
static int64_t find_local_time_jump(schedule_east *east, int64_t from, int64_t to)
{
	int64_t before = utc_offset_at(east, from);

	if (to <= from || utc_offset_at(east, to) == before)
		return -1;
	while (to - from > 1) {
		int64_t middle = from + (to - from) / 2;

		if (utc_offset_at(east, middle) == before)
			from = middle;
		else
			to = middle;
	}
	return to;
}

/*
 * Returns the local time from which to search for the next start, given the UTC time `second`.
 * During a repeated hour, a job that starts only once searches from the end of that hour, which has
 * already passed once.
 */
static int64_t local_search_start(const struct schedule *s, int64_t second, schedule_east *east)
{
	int64_t local = second + utc_offset_at(east, second);
	int64_t jump = s->is_wild ? -1 : find_local_time_jump(east, second - JUMP_MAX, second);
	int64_t before;
	int64_t after;

	if (jump < 0)
		return local;
	before = jump + utc_offset_at(east, jump - 1);
	after = jump + utc_offset_at(east, jump);
	return before > local && before - after <= JUMP_MAX ? before : local;
}

static int64_t next_start_by_fields(const struct schedule *s, int64_t after_ns, schedule_east *east)
{
	int64_t now = after_ns < 0 ? 0 : after_ns / NS + 1;
	int64_t local = now < TIME_MAX ? local_search_start(s, now, east) : 0;

	while (now < TIME_MAX) {
		int64_t ahead = utc_offset_at(east, now);
		int64_t found = calendar_next_s(&s->calendar, local);
		int64_t due = found < TIME_MAX ? found - ahead : TIME_MAX;
		int64_t end = due < now + WINDOW ? due : now + WINDOW;
		int64_t jump = find_local_time_jump(east, now, end);
		int64_t after;

		if (due == TIME_MAX)
			break;
		if (jump < 0 && due == end)
			return due * NS;
		if (jump < 0) {
			/*
			 * No start can occur before this time, however local time jumps in between.
			 */
			now = due - WINDOW > end ? due - WINDOW : end;
			local = local_search_start(s, now, east);
			continue;
		}
		after = utc_offset_at(east, jump);
		if (s->is_wild || after - ahead > JUMP_MAX || ahead - after > JUMP_MAX)
			local = jump + after;
		else if (found < jump + after)
			/* The jump has skipped the job's time, so the job starts at the jump. */
			return jump * NS;
		else
			local = jump + ahead;
		now = jump;
	}
	return SCHEDULE_NEVER;
}

/*
 * Returns the first UTC time after `after` at which the clock shows `local`, or -1 if a jump skips
 * that local time.  The times are in seconds.
 */
static int64_t utc_of_local_time(int64_t local, int64_t after, schedule_east *east)
{
	for (int64_t near = local - DAY; near <= local + DAY; near += 2 * DAY) {
		const int64_t ahead = utc_offset_at(east, near);

		if (local - ahead > after && utc_offset_at(east, local - ahead) == ahead)
			return local - ahead;
	}
	return -1;
}

static int64_t next_start_by_calendar(const struct calendar *c, int64_t after_ns,
                                      schedule_east *east)
{
	const int64_t after = after_ns < 0 ? -1 : after_ns / NS;
	int64_t local = after + utc_offset_at(east, after) + 1;

	while ((local = calendar_next_s(c, local)) != CALENDAR_NEVER) {
		const int64_t utc = utc_of_local_time(local, after, east);

		if (utc >= 0)
			return utc * NS;
		/* Local time jumps by whole minutes, so the rest of this minute is skipped too. */
		local += MINUTE - local % MINUTE;
	}
	return SCHEDULE_NEVER;
}

static int64_t next_start_by_period(const struct schedule *s, int64_t after_ns, schedule_east *east)
{
	int64_t next_ns;
	int64_t back;

	if (ckd_add(&next_ns, after_ns, s->period_ns))
		return SCHEDULE_NEVER;
	back = s->period_ns > HOUR * NS ? east(after_ns) - east(next_ns) : 0;
	if (back > 0 && back <= JUMP_MAX && ckd_add(&next_ns, next_ns, back * NS))
		return SCHEDULE_NEVER;
	return next_ns;
}

int64_t schedule_next_ns(const struct schedule *s, int64_t after_ns, schedule_east *east)
{
	if (s->kind == SCHEDULE_PERIOD)
		return next_start_by_period(s, after_ns, east);
	if (s->kind == SCHEDULE_CALENDAR)
		return next_start_by_calendar(&s->calendar, after_ns, east);
	return s->kind == SCHEDULE_FIELDS ? next_start_by_fields(s, after_ns, east)
	                                  : SCHEDULE_NEVER;
}

bool schedule_is_over(const struct schedule *s, int64_t now_ns, schedule_east *east)
{
	return s->kind == SCHEDULE_CALENDAR && schedule_next_ns(s, now_ns, east) == SCHEDULE_NEVER;
}

int64_t schedule_grace_ns(const struct schedule *s, int64_t after_ns, schedule_east *east)
{
	int64_t period_ns = s->period_ns;

	/*
	 * Use the shorter of the next two intervals.  A job for workdays has a long gap after
	 * Friday, but is still a daily job.
	 */
	if (schedule_has_fixed_times(s)) {
		int64_t first_ns = schedule_next_ns(s, after_ns, east);
		int64_t second_ns = schedule_next_ns(s, first_ns, east);
		int64_t third_ns = schedule_next_ns(s, second_ns, east);

		period_ns = second_ns - first_ns;
		if (third_ns != SCHEDULE_NEVER && third_ns - second_ns < period_ns)
			period_ns = third_ns - second_ns;
		/*
		 * No interval follows the last start, so use the time until it, but at most a day.
		 */
		if (first_ns != SCHEDULE_NEVER && second_ns == SCHEDULE_NEVER)
			period_ns = after_ns > first_ns - DAY * NS ? first_ns - after_ns : DAY * NS;
		if (period_ns / 10 > SCHEDULE_PERIOD_MAX_NS)
			return SCHEDULE_PERIOD_MAX_NS;
	}
	return period_ns / 10 > MINUTE * NS ? period_ns / 10 : MINUTE * NS;
}

/* Returns when the clock shows the local time of at_ns for the last time. */
static int64_t last_time_with_same_clock(int64_t at_ns, schedule_east *east)
{
	const int64_t again = utc_of_local_time(at_ns / NS + east(at_ns), at_ns / NS, east);

	return again >= 0 ? again * NS : at_ns;
}

int64_t schedule_due_ns(const struct schedule *s, int64_t begun_ns, schedule_east *east)
{
	int64_t next_ns;

	if (schedule_has_fixed_times(s) && begun_ns < INT64_MAX - EARLY_MAX)
		begun_ns += EARLY_MAX;
	next_ns = schedule_next_ns(s, begun_ns, east);
	if (s->kind == SCHEDULE_CALENDAR && next_ns != SCHEDULE_NEVER)
		return last_time_with_same_clock(next_ns, east);
	return next_ns;
}

int64_t schedule_longest_ns(const struct schedule *s)
{
	int64_t longest_s;

	if (!schedule_has_fixed_times(s))
		return s->period_ns;
	longest_s = calendar_longest_s(&s->calendar);
	return longest_s != CALENDAR_NEVER ? longest_s * NS : SCHEDULE_PERIOD_MAX_NS;
}
