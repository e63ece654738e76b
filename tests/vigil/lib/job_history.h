/*
 * job_history: generates a few hours in the life of a host, for tests against job_model.h.
 *
 * The host has three jobs in a crontab.  In a third of the histories it also runs a server, to
 * which its checks report, and which gets the pings of two more jobs.  Times are seconds since
 * HISTORY_EPOCH, and no two steps have the same time.
 */
#ifndef SHOAL_TESTS_VIGIL_LIB_JOB_HISTORY_H
#define SHOAL_TESTS_VIGIL_LIB_JOB_HISTORY_H

#include <stdint.h>

#include "base/skip_reason.h"

#define HISTORY_EPOCH     INT64_C(1798070400) /* 2026-12-24T00:00:00Z */
#define HISTORY_STEPS_MAX 4000
#define HISTORY_CRON_JOBS 3 /* The jobs after these send pings. */
#define HISTORY_JOBS      5
#define HISTORY_RECEIVERS 3  /* The first receiver always works. */
#define HISTORY_BOOT_S    20 /* The uptime of the host at DO_REBOOT. */
#define HISTORY_EVERY_MAX 24

enum history_action {
	DO_START,
	DO_END,
	DO_RUN, /* A run that takes no time, or the ping of an end without a start. */
	DO_KILL,
	DO_EDIT, /* Replaces the job's crontab line. */
	DO_FORGET,
	DO_CHECK,
	DO_VIEW, /* An operator looks at the jobs. */
	DO_WAIT,
	DO_REBOOT, /* The host has been off since the previous step. */
	DO_WAKE,   /* The host has been asleep since the previous step. */
	DO_RENAME, /* The host "old" becomes "new". */
	DO_ADOPT,
	DO_RECEIVER,
	HISTORY_ACTIONS
};

enum history_receiver {
	RECEIVER_WORKS,
	RECEIVER_IS_DOWN,
	RECEIVER_REJECTS /* It rejects each new message, and all later attempts to send it. */
};

/* The arguments of a run or the parameters of a ping.  Those that are 0 are not given. */
struct history_options {
	int period, grace, max_time, fails;
	bool is_fixed; /* EVERY has cron fields, which match the multiples of the period. */
	bool is_off;   /* every=off */
	bool is_open;  /* The job uses vigil start and vigil end. */
};

struct history_step {
	int at;
	enum history_action action;
	int job;
	struct history_options options;
	bool has_failed;
	enum skip_reason skip;
	int cron_period; /* For DO_EDIT: how often cron starts the line, or 0 to remove it. */
	int receiver;
	enum history_receiver behavior;
};

struct job_history {
	bool has_server;
	int count;
	struct history_step steps[HISTORY_STEPS_MAX];
};

extern const char *const history_action_names[HISTORY_ACTIONS];
extern const char *const history_job_names[HISTORY_JOBS];

void job_history_generate(uint64_t seed, struct job_history *ret);

/* Formats a schedule as EVERY, which is empty for a period of 0, and returns `ret`. */
const char *history_format_every(int period, bool is_fixed, char ret[HISTORY_EVERY_MAX]);

#endif
