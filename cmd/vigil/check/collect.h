/*
 * collect: moves run files into the event store, for vigil check.
 *
 * A run is durable before its file is removed.  After a kill in between, the store recognizes the
 * run by its id.  On a full disk, the files stay until there is space, and only the table has their
 * runs.
 *
 * Nothing in another user's directory can make these functions fail.  All such errors are combined
 * into one problem of the host.
 */
#ifndef SHOAL_CMD_VIGIL_COLLECT_H
#define SHOAL_CMD_VIGIL_COLLECT_H

#include "base/err.h"
#include "cron/job_lines.h"
#include "vigil/run/claim.h"
#include "vigil/store/job_store.h"
#include <stdint.h>

#define COLLECT_PROBLEMS_MAX 6

struct collector {
	struct job_store *store;
	const char *path; /* Path of the store. */
	int64_t now_ns;
	int shared_dir; /* Our run directory in root's store (see store_path_for_check()), or -1. */
	bool has_server;
	bool needs_space; /* The records must reach the event store, and not just the table. */
	/* The following members are results. */
	/* True if a user's check could not claim the jobs, and so must not alert about them. */
	bool is_left_to_root;
	/*
	 * The error of a commit that failed on a full disk.  The code is 0 if the disk has space.
	 */
	struct err full;
	/* Problems of the host, with name and text.  Each causes one alert and one resolution. */
	struct host_problem problems[COLLECT_PROBLEMS_MAX];
	size_t problem_count;
	/* The remaining members are private. */
	struct buf done; /* The run files that can be removed once their records are durable. */
	/* An array of uid_t: the users whose own checks have claimed their jobs. */
	struct buf claimers;
	bool
	    has_new_schedule; /* A run that is not committed yet changes the schedule of its job. */
	size_t bad_file_count; /* Number of errors with run files. */
	char first_problem[sizeof(((struct host_problem *)NULL)->text)];
	int64_t previous_ns; /* Time of the previous check, or 0 if unknown. */
	int busy_lock;       /* The lock that root's check holds while it works; see own_check.c. */
	struct job_lines lines; /* The lines and timers from before any run was read. */
	bool has_forgotten;     /* True if this check has collected a vigil forget. */
	struct run_claim claim; /* The claim, if this is a user's check. */
};

int collect_runs(struct collector *c, struct err *e);

/*
 * Ends a check after its alerts have been sent.  Updates the users' views, or renews our own claim.
 */
void collect_finish(struct collector *c);

/*
 * Completes a run from its line and from the table, and adds it to the commit.  Fails with EINVAL
 * if the record is invalid.
 */
int collector_add_run(struct collector *c, struct run_record *r, struct err *e);

/* Records a run of the table as killed. */
int collector_add_lost_run(struct collector *c, const struct job_entry *job,
                           const struct job_run *run, struct err *e);

/* Adds a problem of the host that has to do with systemd. */
void collector_add_systemd_problem(struct collector *c, const struct err *why);

/*
 * Adds a record, and commits if the batch is full.  An invalid record is skipped, so that it does
 * not block the other jobs.
 */
int collector_add_record(struct collector *c, struct run_record r, struct err *e);
/* Commits the added records.  Without needs_space, a full disk only sets c->full. */
int collector_commit(struct collector *c, struct err *e);

/* Returns true if the file of a run that has begun no longer exists. */
bool collector_run_file_is_missing(const struct collector *c, const struct job_entry *job,
                                   const char *id);

/* Counts an error with an entry of the store.  This function is a run_problem_fn. */
void collector_count_bad_file(const char *path, const char *why, void *collector);
/*
 * Adds a host problem which says that a user's own check has taken that user's jobs away from the
 * server.
 */
void collector_add_claim_problem(struct collector *c, struct span user);

/* ---- own_check.c: the two sides of a claim (vigil/run/claim.h) */

/*
 * Claims the jobs for a user's check.  Returns 1 if this check now has the jobs, 0 if they stay
 * with root's check, or -1 on error.
 */
int own_check_begin(struct collector *c, struct err *e);
void own_check_renew(struct collector *c);

/*
 * Takes the lock that makes users' checks wait until root's check has ended.  Returns its
 * descriptor, or -1.
 */
int own_checks_hold_off(int store);
/*
 * Handles a user's claim in root's check.  Returns 1 if the user's own check has the jobs, 0 if
 * root's check has them, or -1 on error.
 */
int own_check_honor_claim(struct collector *c, int dir, uid_t uid, struct err *e);

/* ---- fallback.c */

/* Returns true if this is the check of /etc/cron.d/shoal, and another check serves the store. */
bool fallback_check_yields(const char *store);
/* Records the time of a check.  Returns the interval of its schedule, or 0 if it follows none. */
int64_t fallback_renew_lease(const char *store, int64_t now_ns);
bool is_fallback_check(void);

/* ---- service_runs.c */

/*
 * Collects the runs of services that cannot write the store from the journal, and records a failed
 * run for a timer's job whose record has not arrived at all.
 */
int collect_service_runs(struct collector *c, struct err *e);

/* ---- cron_expect.c */

/*
 * Sets r->command if exactly one crontab line or timer runs the job, and r->user if its service has
 * DynamicUser=.  The texts belong to the collector.
 */
void cron_add_line_to_run(struct collector *c, struct run_record *r);

/* Replaces the schedule of a run if its job has exactly one line or timer, without a condition. */
void cron_add_schedule_to_run(const struct collector *c, struct run_record *r);

/*
 * Adds the records that make the job table agree with the crontabs and timers, and returns their
 * number.  The caller commits them.  A crontab that cannot be read or parsed is not an error.
 */
int cron_expect_jobs(const struct collector *c, struct err *e);

#endif
