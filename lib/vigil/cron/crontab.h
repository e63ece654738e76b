/*
 * crontab: reads a crontab line by line, and rewrites its lines to use vigil run.
 *
 * Pure.
 *
 *	struct crontab c = {.text = text, .has_users = true};
 *	struct crontab_line line;
 *	while (crontab_next(&c, &line)) ...
 *
 * Lines are parsed as crontab(5) describes and as Debian's cron does.  The command is the text up
 * to the first unescaped '%', and the rest of the line is its input.  Both are kept exactly as
 * written, so that cron reads them the same way in the rewritten line.  This matters because cron
 * removes backslashes before it starts the shell, even between quotes.
 */
#ifndef SHOAL_VIGIL_CRON_CRONTAB_H
#define SHOAL_VIGIL_CRON_CRONTAB_H

#include <stddef.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/span.h"
#include "vigil/cron/shell_words.h"
#include "vigil/schedule/schedule.h"

#define CRONTAB_SIZE_MAX    (4u << 20) /* Largest crontab, in bytes. */
/* Maximum number of bytes of command and input.  cron rejects a crontab with a longer line. */
#define CRONTAB_COMMAND_MAX 998

#define CRONTAB_PATH  "/usr/bin:/bin" /* The PATH that cron uses if the crontab does not set it. */
#define CRONTAB_SHELL "/bin/sh"

enum crontab_kind {
	CRONTAB_OTHER,   /* A comment or an empty line. */
	CRONTAB_SETTING, /* NAME = VALUE */
	CRONTAB_JOB,
	CRONTAB_BAD /* A line that cron would reject. */
};

/* A parsed line.  The spans point into the crontab's text. */
struct crontab_line {
	enum crontab_kind kind;
	struct span text; /* The whole line, without its newline. */
	size_t number;    /* The line number, starting at 1. */
	/* For CRONTAB_SETTING: the variable, and its value without quotes. */
	struct span name, value;
	/* The following members are for CRONTAB_JOB. */
	struct span when; /* The schedule, such as "0 2 * * *" or "@daily". */
	struct span user; /* The user, if the crontab has a user column.  Otherwise empty. */
	struct span command;
	struct span input; /* The command's input, starting with its '%', or empty. */
};

/* With CRON_TZ, the zone depends on which cron reads the line, so EVERY is a duration. */
enum crontab_zone { CRONTAB_NO_ZONE, CRONTAB_CRON_TZ };

struct crontab {
	struct span text;
	bool has_users; /* True if lines name the user before the command, as in /etc/crontab. */
	/* The variables that the lines read so far have set: */
	/* PATH and SHELL.  The pointer is NULL if the variable is not set. */
	struct span path, shell;
	enum crontab_zone zone;
	struct shell_env settings; /* All variables. */
	/* The remaining members are private. */
	size_t at, number;
};

/* Parses the next line into *ret.  Returns false at the end of the crontab. */
bool crontab_next(struct crontab *c, struct crontab_line *ret);

/*
 * Returns true if the command is already monitored, because it calls vigil run, start, ping or end,
 * or requests the ping URL of a monitoring service.  A line with vigil check counts too, because it
 * is not a job.  `env` holds the crontab's variables, or is NULL.
 */
bool crontab_is_monitored(struct span command, const struct shell_env *env);

enum crontab_wrapped {
	CRONTAB_WRAPPED,
	/*
	 * vigil run follows a condition.  It gets no schedule, because it does not start every
	 * time.
	 */
	CRONTAB_WRAPPED_CONDITIONAL,
};

/*
 * Options for crontab_wrap().  `program` is the name or path by which the line calls vigil, and
 * `name` is the job's name.
 */
struct crontab_wrapping {
	const char *program;
	const char *name;
	struct span shell; /* The crontab's SHELL.  The pointer is NULL if it is not set. */
	enum crontab_zone zone;
	/* vigil check reads the line, so a copy of its schedule could only become outdated. */
	bool omits_schedule;
};
/*
 * Appends the job's line rewritten to use vigil run, without a newline, and returns an enum
 * crontab_wrapped.  If the new line would not behave the same, fails with the reason and appends
 * nothing.
 */
int crontab_wrap(struct buf *b, const struct crontab_line *job, const struct crontab_wrapping *how,
                 struct err *e);

#endif
