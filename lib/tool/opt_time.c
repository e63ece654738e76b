/* opt_time: parses an option argument that is a point in time, as users and date(1) write it. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/text.h"
#include "base/time_text.h"
#include "os/clock.h"
#include "tool/opt.h"

#define DATE_HELP "a time as 2026-12-24, '2026-12-24 10:00' or @SECONDS"

/* Parses a time without a zone in the local time zone, from TZ or /etc/localtime. */
static int parse_local_time(const char *text, int64_t *ret_ns, struct err *e)
{
	char utc[TIME_TEXT_MAX + 1];
	struct tm tm;
	int64_t ns;
	time_t second;

	snprintf(utc, sizeof(utc), "%sZ", text);
	if (text_get_time(utc, strlen(utc), &ns, e) < 0)
		return -1;
	second = (time_t)(ns / CLOCK_NS_PER_SEC);
	if (ns < 0 || gmtime_r(&second, &tm) == NULL)
		return err_set(e, ERANGE, "the time %s is out of range", text);
	tm.tm_isdst = -1;
	*ret_ns = (int64_t)mktime(&tm) * CLOCK_NS_PER_SEC + ns % CLOCK_NS_PER_SEC;
	return 0;
}

static int parse_date_argument(const char *arg, int64_t *ret_ns, struct err *e)
{
	char text[TIME_TEXT_MAX];

	if (!time_text_normalize(text, arg, strlen(arg)))
		return err_set(e, EINVAL, "'%.40s' is not a time", arg);
	if (!time_text_has_zone(text))
		return parse_local_time(text, ret_ns, e);
	return text_get_time(text, strlen(text), ret_ns, e);
}

int64_t opts_time_ns(const struct opts *o)
{
	uint64_t number;
	struct err e;
	int64_t ns;

	if (o->arg[0] == '@') {
		if (text_u64(o->arg + 1, 0, INT64_MAX / CLOCK_NS_PER_SEC, &number, &e) < 0)
			opts_bad(o, "%s", e.msg);
		return (int64_t)number * CLOCK_NS_PER_SEC;
	}
	/* A date has a '-' after its four-digit year; anything else is a duration. */
	if (strlen(o->arg) < 5 || o->arg[4] != '-') {
		if (text_duration_ns(o->arg, &number, &e) < 0)
			opts_bad(o, "%s; write 2h for 2 hours ago, or " DATE_HELP, e.msg);
		return clock_wall_ns() - opts_duration_ns(o);
	}
	if (parse_date_argument(o->arg, &ns, &e) < 0)
		opts_bad(o, "'%s' is not a time; write " DATE_HELP, o->arg);
	return ns;
}
