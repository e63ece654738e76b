/*
 * job_model: the states and alerts that a history of job_history.h must cause.
 *
 * The model follows "The state of a job" in docs/vigil/design.md and the manual, and shares no code
 * with vigil.  If the two disagree, those pages decide which is wrong.  The model does not cover
 * mutes, listed problems, jumps of the clock or full disks.
 * t_vigil_model_shared.c covers jobs that several hosts share.
 * model/alerts.py covers mutes, and runs that are reported straight to a server.
 */
#ifndef SHOAL_TESTS_VIGIL_LIB_JOB_MODEL_H
#define SHOAL_TESTS_VIGIL_LIB_JOB_MODEL_H

#include "job_history.h"

#define MODEL_TEXT_MAX 256

enum expected_state {
	MODEL_NONE,
	MODEL_GONE,
	MODEL_HUNG,
	MODEL_LATE,
	MODEL_FLAPPING,
	MODEL_FAILED,
	MODEL_RUNNING,
	MODEL_SKIPPED,
	MODEL_OK,
	MODEL_NEW,
	MODEL_STATES
};

enum model_host_name { MODEL_NEW_HOST, MODEL_OLD_HOST, MODEL_PING_HOST, MODEL_HOSTS };

/* A problem, and what the receivers know about it. */
struct expected_problem {
	enum expected_state state;
	bool is_reported, needs_resolution;
};

struct expected_downtime {
	int begin, end;
};

struct expected_job {
	bool exists, is_ping;
	int period, grace, fails;
	bool is_fixed, is_grace_derived;
	int due;          /* When the next run is due, or 0 without a schedule. */
	int start_due;    /* The due time if all skips were on time. */
	int previous_due; /* The due time before the current run began. */
	int last_start;   /* The start of the last run, even if it was skipped. */
	int last_end;
	bool has_line;
	bool is_running, is_killed;
	int run_start, run_due, max_time, slept; /* These describe the current run. */
	int replaced_limit; /* The time limit of the first run that a new start replaced, or 0. */
	struct expected_downtime downtime;
	char results[32 +
	             1]; /* Newest first: '+' for a success, '-' for a failure, 's' for a skip. */
	int successes, failures, failed_slots; /* Consecutive counts. */
	bool has_succeeded;
	int pause_start;       /* The end of the last success, or the start of a later failure. */
	enum skip_reason skip; /* Why the last run was skipped. */
	int tempfail_since;
	struct expected_problem problem;
	enum expected_state checked_state; /* The state that a server knows. */
};

struct expected_host {
	int checked_at; /* 0 if the host is unknown. */
	struct expected_downtime downtime;
	struct expected_problem problem;
	struct expected_job jobs[HISTORY_JOBS];
};

struct job_model {
	bool has_server, is_renamed;
	int now, server_started_at;
	int downtime_ends_by; /* 0 if the host has not been down since its last check. */
	struct history_step lines[HISTORY_CRON_JOBS];
	struct expected_host hosts[MODEL_HOSTS];
	/* The alerts of the last step, such as "old=GONE new:a=FAILED ping:p=resolved ". */
	char alerts[MODEL_TEXT_MAX];
};

extern const char *const model_state_names[MODEL_STATES];

/* Applies a step to a model, which begins with only has_server set. */
void job_model_apply(struct job_model *m, const struct history_step *s);

/*
 * These functions return a sorted list of jobs in `ret`, such as "new:a=ok old:a=GONE ".  The
 * checked view has the states as of the last check, which is what a server shows.
 */
const char *job_model_host_view(const struct job_model *m, char ret[MODEL_TEXT_MAX]);
const char *job_model_checked_view(const struct job_model *m, char ret[MODEL_TEXT_MAX]);

/* Appends an item to such a list.  `job` is NULL for the host itself. */
void job_model_put_item(char list[MODEL_TEXT_MAX], const char *host, const char *job,
                        const char *state);

#endif
