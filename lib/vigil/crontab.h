/*
 * crontab: a table of cron line by line, and its lines with vigil run in them.
 *
 * Pure.
 *
 *	struct crontab c = {.text = text, .has_users = true};
 *	struct crontab_line line;
 *
 *	while (crontab_next(&c, &line)) ...
 *
 * Lines are taken apart as crontab(5) says it and Debian's cron does it.  The command is the text
 * up to the first '%' without a backslash; what follows is its input.  Both stay as they were
 * written, so that cron finds the same in the new line: it removes backslashes before it starts the
 * shell, also between quotes.
 */
#ifndef SHOAL_VIGIL_CRONTAB_H
#define SHOAL_VIGIL_CRONTAB_H

#include <stdbool.h>
#include <stddef.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/span.h"
#include "vigil/shell_words.h"

#define CRONTAB_SIZE_MAX    (4u << 20) /* bytes of a table */
#define CRONTAB_COMMAND_MAX 998 /* bytes of command and input; cron refuses the table beyond */

#define CRONTAB_PATH  "/usr/bin:/bin" /* cron sets it when the table does not */
#define CRONTAB_SHELL "/bin/sh"

enum crontab_kind {
	CRONTAB_OTHER,   /* a comment, or empty */
	CRONTAB_SETTING, /* NAME = VALUE */
	CRONTAB_JOB,
	CRONTAB_BAD /* cron would refuse it */
};

/* Spans point into the text. */
struct crontab_line {
	enum crontab_kind kind;
	struct span text; /* the whole line, without its end */
	size_t number;    /* from 1 */
	/* CRONTAB_SETTING; the value without quotes. */
	struct span name, value;
	/* CRONTAB_JOB */
	struct span when; /* "0 2  * * *", "@daily" */
	struct span user; /* of a table with users; else empty */
	struct span command;
	struct span input; /* from its '%' on; else empty */
};

struct crontab {
	struct span text;
	bool has_users; /* lines name the user before the command, as in /etc/crontab */
	/* By the settings up to here: */
	struct span path, shell, zone; /* PATH, SHELL, TZ or CRON_TZ; p NULL: not set */
	struct shell_env settings;     /* all of them */
	/* private: */
	size_t at, number;
};

/* The next line; false: that was the last one. */
bool crontab_next(struct crontab *c, struct crontab_line *ret);

/*
 * Does the command call vigil run, start, ping or end, or request the ping URL of a service?  A
 * line with vigil check counts too, because it is not a job.  env has the table's settings, or is
 * NULL.
 */
bool crontab_is_watched(struct span command, const struct shell_env *env);

enum crontab_wrapped {
	CRONTAB_WRAPPED,
	/* vigil run follows a condition.  It has no EVERY, since it does not start every time. */
	CRONTAB_WRAPPED_AFTER_GUARD,
};

/*
 * Appends the same job as a line with vigil run in it, without a line end, and returns an enum
 * crontab_wrapped.  program is how the line calls vigil, name what the job is called, shell that of
 * the table.  Fails with the reason when that line would not do the same; nothing is appended then.
 */
struct crontab_wrapping {
	const char *program;
	const char *name;
	struct span shell; /* p NULL: not set */
	/*
	 * The table sets TZ or CRON_TZ: the command has another local time than cron, so that vigil
	 * gets the longest time between two runs, and not the fields.
	 */
	bool has_zone;
};
int crontab_wrap(struct buf *b, const struct crontab_line *job, const struct crontab_wrapping *how,
                 struct err *e);

#endif
