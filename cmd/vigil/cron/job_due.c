#include "cron/job_due.h"
#include "vigil.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

/*
 * Schedulers use the zone of the host, whatever TZ the job or this check has.  A container may have
 * no such zone, and its cron then passes its own TZ on to us.
 */
static schedule_east *zone_of_scheduler(struct schedule s)
{
	if (*s.calendar.zone == '\0' && access("/etc/localtime", F_OK) == 0)
		snprintf(s.calendar.zone, sizeof(s.calendar.zone), "localtime");
	return schedule_zone(&s);
}

static int64_t due_by_schedule_ns(const struct schedule *s, int64_t after_ns)
{
	return schedule_due_ns(s, after_ns, zone_of_scheduler(*s));
}

/* Each expression is parsed alone, because a timer can have many, in several zones. */
static int64_t due_by_calendars_ns(const struct cron_timer *t, int64_t after_ns)
{
	int64_t first_ns = SCHEDULE_NEVER;

	for (struct span rest = span_str(t->calendars.data); rest.len > 0;) {
		const struct span part = span_cut(&rest, ';');
		struct schedule s = {.kind = SCHEDULE_CALENDAR};
		char text[SCHEDULE_CRON_MAX];
		struct err ignored;

		(void)span_take_prefix(&rest, " ");
		snprintf(text, sizeof(text), "%.*s", (int)part.len, part.p);
		if (calendar_read(text, &s.calendar, &ignored) == 0)
			first_ns = MIN(first_ns, due_by_schedule_ns(&s, after_ns));
	}
	return first_ns;
}

static int64_t next_fixed_time_ns(const struct job_line *l, int64_t after_ns)
{
	struct schedule zoned = l->when;
	int64_t due_ns;

	if (l->timer != NULL)
		return due_by_calendars_ns(l->timer, after_ns);
	due_ns = due_by_schedule_ns(&l->when, after_ns);
	if (*l->cron_zone == '\0')
		return due_ns;
	/* Only some crons use CRON_TZ, so the job is due when both kinds would have started it. */
	memcpy(zoned.calendar.zone, l->cron_zone, sizeof(l->cron_zone));
	return MAX(due_ns, due_by_schedule_ns(&zoned, after_ns));
}

static int64_t due_by_fixed_times_ns(const struct job_line *l, int64_t begin_ns, int64_t end_ns,
                                     bool awaits_delay)
{
	int64_t due_ns = next_fixed_time_ns(l, begin_ns);

	/* A start during the run may have been left out. */
	if (due_ns < end_ns)
		due_ns = next_fixed_time_ns(l, end_ns);
	/* Nothing says how long an earlier command takes, so it gets until the following start. */
	if (awaits_delay && due_ns != SCHEDULE_NEVER)
		due_ns = next_fixed_time_ns(l, due_ns);
	return due_ns;
}

static int64_t due_by_intervals_ns(const struct cron_timer *t, int64_t begin_ns, int64_t end_ns)
{
	int64_t due_ns = SCHEDULE_NEVER;

	if (t != NULL && t->after_start_ns != 0)
		due_ns = MAX(begin_ns + t->after_start_ns, end_ns);
	if (t != NULL && t->after_end_ns != 0)
		due_ns = MIN(due_ns, end_ns + t->after_end_ns);
	return due_ns;
}

int64_t job_due_first_ns(const struct job_line *l, int64_t now_ns)
{
	const int64_t fixed_ns = due_by_fixed_times_ns(l, now_ns, now_ns, l->is_delayed);
	const int64_t due_ns = MIN(fixed_ns, due_by_intervals_ns(l->timer, now_ns, now_ns));

	return due_ns != SCHEDULE_NEVER ? due_ns : due_by_schedule_ns(&l->period, now_ns);
}

int64_t job_due_next_ns(const struct job_line *l, int64_t begin_ns, int64_t end_ns, int64_t from_ns)
{
	const int64_t fixed_ns = due_by_fixed_times_ns(
	    l, MAX(begin_ns, from_ns), end_ns, l->is_delayed && l->period.kind == SCHEDULE_NONE);
	int64_t due_ns = MIN(fixed_ns, due_by_intervals_ns(l->timer, begin_ns, end_ns));
	int64_t period_ns = due_by_schedule_ns(&l->period, begin_ns);

	if (period_ns < end_ns)
		period_ns = due_by_schedule_ns(&l->period, end_ns);
	if (due_ns == SCHEDULE_NEVER || (period_ns != SCHEDULE_NEVER && period_ns > due_ns))
		due_ns = period_ns;
	return MAX(due_ns, from_ns);
}

/*
 * A persistent timer catches up on a missed time, after a new random delay.  The intervals do not
 * count until another trigger has started the service.  The activation is used in place of the
 * boot, which is never later.
 */
int64_t job_due_after_activation_ns(const struct job_line *l, int64_t begin_ns)
{
	const struct cron_timer *t = l->timer;
	int64_t due_ns = due_by_calendars_ns(t, begin_ns != 0 ? begin_ns : t->activated_ns);

	due_ns = MAX(due_ns, t->activated_ns);
	if (t->first_ns != 0)
		due_ns = MIN(due_ns, t->activated_ns + t->first_ns);
	return due_ns != SCHEDULE_NEVER ? due_ns
	                                : due_by_intervals_ns(t, t->activated_ns, t->activated_ns);
}

int64_t job_due_grace_ns(const struct job_line *l, int64_t due_ns)
{
	int64_t when_ns, period_ns;

	if (l->grace_ns >= 0)
		return MIN(l->grace_ns + l->delay_ns, SCHEDULE_PERIOD_MAX_NS);
	when_ns = schedule_grace_ns(&l->when, due_ns - 1, zone_of_scheduler(l->when));
	period_ns = schedule_grace_ns(&l->period, due_ns - 1, zone_of_scheduler(l->period));
	return MIN(MAX(when_ns, period_ns) + l->delay_ns, SCHEDULE_PERIOD_MAX_NS);
}
