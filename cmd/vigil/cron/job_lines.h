/* job_lines: finds the crontab lines and timers whose runs belong in a store, for vigil check. */
#ifndef SHOAL_CMD_VIGIL_JOB_LINES_H
#define SHOAL_CMD_VIGIL_JOB_LINES_H

#include "cron/cron_sources.h"
#include "vigil/schedule/schedule.h"
#include "vigil/store/job_store.h"

/* A crontab line, or an ExecStart= line of a timer's service, that calls vigil run. */
struct job_line {
	char user[RECORD_USER_MAX + 1];
	char name[RECORD_NAME_MAX + 1];
	const struct cron_timer *timer; /* Is NULL for a crontab line. */
	struct schedule when;   /* The cron fields, or the timer's main repeating trigger. */
	struct schedule period; /* The EVERY argument of vigil run, if it is valid. */
	/* The job's schedule as users see it: `when`, or `period` if that is longer. */
	char every[SCHEDULE_TEXT_MAX + 1];
	char cron_zone[CALENDAR_ZONE_MAX + 1]; /* The value of CRON_TZ, or "". */
	int64_t grace_ns;                      /* The argument of --grace, or -1. */
	int64_t delay_ns;                      /* How long the scheduler may delay each start. */
	uint32_t fails;
	bool has_start;      /* False for a stopped timer, for @reboot, and for February 31. */
	bool is_conditional; /* True if the job need not start when due, or EVERY is ''. */
	bool is_delayed, lacks_every;
	bool has_unknown_deadline; /* True if only a run knows the value of EVERY or --grace. */
	int64_t changed_ns;        /* When the line's crontab was last changed, or 0. */
	int64_t started_ns;        /* See struct resolved_call. */
	/* "PROGRAM (CRONTAB:LINE)", "PROGRAM (SERVICE)" or "". */
	char command[RECORD_COMMAND_MAX + 1];
	/* The name that the user has while a service with DynamicUser= runs, or "". */
	char dynamic_user[RECORD_USER_MAX + 1];
};

struct job_lines {
	/* Sorted by user and name.  Among the lines of a job, those with a start come first. */
	struct job_line *line;
	size_t count;
	bool is_incomplete; /* True if a temporary error may have hidden lines. */
	bool is_host_store; /* True for the store that root's check uses under cron. */
	/* Why systemd did not reply, unless the code is 0.  Its previous reply is then used. */
	struct err systemd_error;
	struct cron_sources sources;
};

void job_lines_read(struct job_lines *ret, struct job_store *s, const char *store_path);
void job_lines_done(struct job_lines *lines);

/* The lines of one job.  The first with_start of them have a start. */
struct lines_of_job {
	const struct job_line *line;
	size_t count, with_start;
};
struct lines_of_job job_lines_find(const struct job_lines *lines, struct span user,
                                   struct span name);

/* Writes the shortest period of a timer as an EVERY argument, or "" if it has no period. */
void job_lines_put_timer_period(const struct cron_timer *t, char ret[SCHEDULE_TEXT_MAX + 1]);

#endif
