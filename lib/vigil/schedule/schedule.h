/*
 * schedule: parses the EVERY of `vigil run NAME EVERY`, and computes when a job is due and late.
 *
 * Pure.  The time zone is passed as a function, normally clock_utc_offset_s() from os/clock.h.
 * EVERY has one of these forms:
 *
 *	24h, 1h30m, 90        a duration (base/text.h), counted from the last start
 *	'0 2 * * *'           the five fields of crontab(5) in one word, or @daily and so on
 *	'0 2 * * * UTC'       the five fields and a time zone
 *	'Mon..Fri 02:00'      calendar expressions of systemd (calendar.h), or daily and so on
 *	@reboot               once after each boot
 *	''                    no schedule: the job is never late
 *
 * Cron fields are parsed as Debian's cron parses them.  However, schedules that cron accepts but
 * never runs are rejected, such as 'fri-sun' (an empty range) and '0 0 31 2 *'.  A step that is
 * larger than its range is rejected too.
 *
 * When local time jumps by up to 3 hours, cron treats two kinds of jobs differently, and so does
 * schedule_next_ns().  A job whose minute or hour begins with '*' follows the new time: it starts
 * twice in a repeated hour, and not at all in a skipped hour.  Any other job starts once: in the
 * first of two repeated hours, and right after the jump if its time was skipped.  After a longer
 * jump, all jobs follow the new time.
 *
 * A calendar expression follows systemd instead: a time that is skipped does not match, and a time
 * that is repeated matches once.  If it names a zone, the caller must pass that zone.
 *
 * Local time is that of the host on which cron runs.  A TZ variable in a crontab affects only the
 * command.  A server whose hosts are in several time zones gets the due times from the hosts.
 */
#ifndef SHOAL_VIGIL_SCHEDULE_SCHEDULE_H
#define SHOAL_VIGIL_SCHEDULE_SCHEDULE_H

#include <errno.h>
#include <stdint.h>

#include "base/err.h"
#include "base/span.h"
#include "vigil/schedule/calendar.h"

#define SCHEDULE_TEXT_MAX      100
#define SCHEDULE_CRON_MAX      1000 /* Longest schedule in a crontab line, in bytes. */
#define SCHEDULE_NO_DATE       EDOM
#define SCHEDULE_PERIOD_MAX_NS (INT64_C(3660) * 86400 * 1000000000) /* Ten years. */
#define SCHEDULE_NEVER         INT64_MAX

enum schedule_kind {
	SCHEDULE_NONE, /* No schedule.  A zeroed struct schedule has this kind. */
	SCHEDULE_PERIOD,
	SCHEDULE_FIELDS,
	SCHEDULE_REBOOT,
	SCHEDULE_CALENDAR,
};

struct schedule {
	enum schedule_kind kind;
	int64_t period_ns; /* The period, for SCHEDULE_PERIOD. */
	bool is_wild;      /* True if the minute or hour field begins with '*'. */
	/* The local times and the zone of SCHEDULE_FIELDS and SCHEDULE_CALENDAR. */
	struct calendar calendar;
};

/* Returns true if the starts are times of day, which do not depend on the previous start. */
static inline bool schedule_has_fixed_times(const struct schedule *s)
{
	return s->kind == SCHEDULE_FIELDS || s->kind == SCHEDULE_CALENDAR;
}

/*
 * A time zone: returns how many seconds local time is ahead of UTC at wall_ns, like
 * clock_utc_offset_s().
 */
typedef int64_t schedule_east(int64_t wall_ns);

/*
 * Parses an EVERY argument.  Fails with EINVAL or ERANGE, and a message that says what to write
 * instead.
 */
int schedule_read(const char *text, struct schedule *ret, struct err *e);
/* Parses a stored EVERY.  An invalid text gives the kind SCHEDULE_NONE. */
struct schedule schedule_of(const char *text);

/*
 * Parses the schedule of a crontab line, which unlike EVERY may have long lists and steps that
 * exceed their range.  ret_every receives an equivalent EVERY, or "" if that would be too long.
 * Fails like schedule_read(), but with SCHEDULE_NO_DATE for a date that occurs in no year.
 */
int schedule_read_cron(struct span when, struct schedule *ret,
                       char ret_every[SCHEDULE_TEXT_MAX + 1], struct err *e);

/*
 * Returns the first scheduled start after after_ns, or SCHEDULE_NEVER if no start is known, as for
 * @reboot.
 *
 * For a duration, returns after_ns plus the duration.  If the duration is longer than an hour and
 * local time is set back in between, the result is later by that amount, because a cron job that
 * runs every 6 hours then runs after 7.
 */
int64_t schedule_next_ns(const struct schedule *s, int64_t after_ns, schedule_east *east);

/* Returns true for a calendar schedule that has no start after now_ns. */
bool schedule_is_over(const struct schedule *s, int64_t now_ns, schedule_east *east);

/*
 * Returns the default grace period for the next start after after_ns.  It is a tenth of the time
 * between two starts (the shorter of the next two intervals), and at least a minute.  For periods
 * of 12 hours or more, this covers the hour by which daylight saving time moves a job.
 */
int64_t schedule_grace_ns(const struct schedule *s, int64_t after_ns, schedule_east *east);

/*
 * Returns the next due time of a job that started at begun_ns.  A start up to ten seconds before a
 * scheduled time counts as the start for that time, to allow for clock corrections.  A calendar
 * time in a repeated hour is due in the second pass, because systemd may choose either pass.
 */
int64_t schedule_due_ns(const struct schedule *s, int64_t begun_ns, schedule_east *east);

/*
 * Returns the longest time between two starts, or 0 if the schedule has no regular starts.  This is
 * used for a host whose time zone is unknown.  A calendar schedule that is limited to certain years
 * has no such bound, and gives SCHEDULE_PERIOD_MAX_NS.
 */
int64_t schedule_longest_ns(const struct schedule *s);

#endif
