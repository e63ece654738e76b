/*
 * cron_lines: reads the crontabs of this host as Debian's cron does, for month_cron.
 *
 * It shares no code with lib/vigil, whose reading of schedules the month test checks.  Names of
 * months and weekdays and the @ forms are not supported: such a line ends the program.
 */
#ifndef SHOAL_TESTS_CRON_LINES_H
#define SHOAL_TESTS_CRON_LINES_H

#include <stddef.h>
#include <stdint.h>

#define CRON_LINE_MAX     1000
#define CRON_SETTINGS_MAX 8

enum cron_column { CRON_MINUTE, CRON_HOUR, CRON_DAY, CRON_MONTH, CRON_WEEKDAY, CRON_FIELDS };

struct cron_line {
	uint64_t values[CRON_FIELDS]; /* bit n is the value n */
	bool is_star[CRON_FIELDS];    /* the field begins with '*' */
	const char *user;
	const char *command;                     /* up to the first unescaped % */
	const char *input;                       /* the rest, with a newline for each % */
	const char *settings[CRON_SETTINGS_MAX]; /* NAME=VALUE, of the lines above this one */
	size_t setting_count;
};

/* The line is valid only during the call. */
typedef void cron_line_fn(const struct cron_line *line, void *arg);

/* Calls fn for each job in /etc/crontab, /etc/cron.d and /var/spool/cron/crontabs. */
void cron_lines_each(cron_line_fn *fn, void *arg);

/* local_minute is the local time, in minutes since 1970. */
bool cron_line_is_due(const struct cron_line *line, int64_t local_minute);

#endif
