/* job_lines: finds the crontab lines and timers whose runs belong in a store, for vigil check. */
#ifndef SHOAL_CMD_VIGIL_JOB_LINES_H
#define SHOAL_CMD_VIGIL_JOB_LINES_H

#include "vigil/schedule/schedule.h"
#include "vigil/store/job_store.h"

/* A crontab line, or an ExecStart= line of a timer's service, that calls vigil run. */
struct job_line {
	char user[RECORD_USER_MAX + 1];
	char name[RECORD_NAME_MAX + 1];
	struct schedule when;                  /* The line's cron schedule. */
	char when_text[SCHEDULE_TEXT_MAX + 1]; /* The cron schedule written as an EVERY argument. */
	/* The EVERY argument of vigil run, or "" if it is missing or invalid. */
	char every[SCHEDULE_TEXT_MAX + 1];
	int64_t grace_ns; /* The grace period, or -1 for the default. */
	uint32_t fails;
	bool is_conditional, is_delayed, lacks_every;
	int64_t changed_ns;     /* When the line's crontab was last changed. */
	int64_t first_delay_ns; /* How long systemd may delay the first start. */
	/* "PROGRAM (CRONTAB:LINE)", "PROGRAM (SERVICE)" or "".  Advice may follow. */
	char command[RECORD_COMMAND_MAX + 1];
	size_t plain_len; /* The length of `command` without the advice. */
	/* The name that the user has while a service with DynamicUser= runs, or "". */
	char dynamic_user[RECORD_USER_MAX + 1];
};

/*
 * Sets *ret to a sorted array of struct job_line.  Lines without a start time, such as @reboot, are
 * included only if keeps_unscheduled is true.  Returns false if a temporary error has hidden lines.
 */
bool job_lines_read(struct buf *ret, struct job_store *s, const char *store_path,
                    bool keeps_unscheduled);

/* Orders two lines by user and job name. */
int job_lines_compare(const void *a, const void *b);

#endif
