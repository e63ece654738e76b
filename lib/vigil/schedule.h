/*
 * schedule: when a job begins, as `vigil run NAME EVERY` says it, and when it is late.
 *
 * Pure: the rules of local time are an argument, clock_east_s() of os/clock.h.
 *
 * EVERY is one of
 *	24h, 1h30m, 90        a duration (base/text.h): so long after the last begin
 *	'0 2 * * *'           the five fields of crontab(5) in one word; @daily and its like
 *	@reboot               once after each start of the machine
 *	''                    no time: such a job is never late
 *
 * Fields are read as Debian's cron reads them, but what cron accepts and then never runs
 * is refused: 'fri-sun' (no day), '0 0 31 2 *'.  So is a step that is larger than its range.
 *
 * When local time jumps by up to 3 hours, cron treats two kinds of jobs differently, and so does
 * schedule_next_ns().  A job whose minute or hour begins with '*' goes by the new time: it begins
 * in an hour that comes twice both times, and in a missing one not at all.  Any other job begins
 * once: in the first of two such hours, and for a missing time as soon as the clock has jumped.
 * After a longer jump all go by the new time.
 *
 * Local time is that of the host where cron runs, and not that of TZ in a crontab, which only the
 * command sees.  A server for hosts of several zones gets the times from them.
 */
#ifndef SHOAL_VIGIL_SCHEDULE_H
#define SHOAL_VIGIL_SCHEDULE_H

#include <errno.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/err.h"
#include "base/span.h"

#define SCHEDULE_TEXT_MAX      100
#define SCHEDULE_CRON_MAX      1000 /* bytes of the time of a crontab line */
#define SCHEDULE_NO_DATE       EDOM
#define SCHEDULE_PERIOD_MAX_NS (INT64_C(3660) * 86400 * 1000000000) /* ten years */
#define SCHEDULE_NEVER         INT64_MAX

enum schedule_kind {
	SCHEDULE_NONE, /* a zeroed struct schedule */
	SCHEDULE_PERIOD,
	SCHEDULE_FIELDS,
	SCHEDULE_REBOOT,
};

struct schedule {
	enum schedule_kind kind;
	int64_t period_ns; /* SCHEDULE_PERIOD */
	/* SCHEDULE_FIELDS: bit n is the value n; Sunday is 0. */
	uint64_t minutes;
	uint32_t hours;
	uint32_t days;
	uint16_t months;
	uint8_t weekdays;
	bool both_days; /* a day has to be in days and in weekdays; else in one of them */
	bool is_wild;   /* the minute or the hour begins with '*' */
};

/* How many seconds local time is ahead of UTC at that wall time: clock_east_s(). */
typedef int64_t schedule_east(int64_t wall_ns);

/* Read EVERY.  EINVAL or ERANGE, with a message that says what to write instead. */
int schedule_read(const char *text, struct schedule *ret, struct err *e);

/*
 * Reads the time of a crontab line, which may also have long lists, and steps beyond their range.
 * ret_every gets an EVERY with the same meaning, or "" if none is short enough.  Fails as
 * schedule_read() does, but with SCHEDULE_NO_DATE for a date that no year has.
 */
int schedule_read_cron(struct span when, struct schedule *ret,
                       char ret_every[SCHEDULE_TEXT_MAX + 1], struct err *e);

/*
 * The first begin that is due after a wall time; SCHEDULE_NEVER: none is known, as for @reboot.
 * For a duration the time at which it is over.  When it is longer than an hour and local time is
 * set back meanwhile, that much later: cron's next job in 6 hours then comes after 7.
 */
int64_t schedule_next_ns(const struct schedule *s, int64_t after_ns, schedule_east *east);

/*
 * How long after the begin that is due next a job is not yet late, when nobody has said it: a tenth
 * of the time from one begin to the next (the shorter one of the two that follow), and at least a
 * minute.  From 12 hours on that is more than the hour by which daylight saving moves a job.
 */
int64_t schedule_grace_ns(const struct schedule *s, int64_t after_ns, schedule_east *east);

/*
 * The next begin of a job that has begun at begun_ns.  A begin up to ten seconds before its time
 * counts as that one, as clocks are corrected.
 */
int64_t schedule_due_ns(const struct schedule *s, int64_t begun_ns, schedule_east *east);

/* When is it late?  grace_ns < 0: schedule_grace_ns(). */
int64_t schedule_late_ns(const struct schedule *s, int64_t begun_ns, int64_t grace_ns,
                         schedule_east *east);

/*
 * The longest time from one begin to the next, for a host whose local time is not known; 0 when
 * there is none.
 */
int64_t schedule_longest_ns(const struct schedule *s);

#endif
