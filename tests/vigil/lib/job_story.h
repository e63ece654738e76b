/*
 * job_story: feeds a scenario of runs and checks to a job table, and collects the resulting alerts.
 *
 * Times are in seconds since `day`.  In a story, runs begin and end, vigil check runs each minute,
 * and each alert is sent once.
 */
#ifndef SHOAL_TESTS_VIGIL_LIB_JOB_STORY_H
#define SHOAL_TESTS_VIGIL_LIB_JOB_STORY_H

#include "vigil/table/jobs.h"

#define S    INT64_C(1000000000)
#define MIN  INT64_C(60)
#define HOUR (60 * MIN)
#define DAY  (24 * HOUR)

/* 2026-12-24T00:00:00Z */
extern const int64_t day;

struct job_story {
	struct jobs *j;
	struct err e;
	char last[32]; /* id of the last run */
	int runs;
	char boot;        /* the first byte of the host's boot id */
	int64_t off_ns;   /* the host's boot clock at `day` */
	int64_t ahead_ns; /* how far the host's wall clock is ahead */
	bool is_awake;    /* heartbeats show that the host has not slept */
	uint32_t fails;
	bool is_open;          /* no process holds a lock for the runs, as with pings */
	enum skip_reason skip; /* the reason for runs that end with RUN_SKIPPED */
	const char *every;     /* cron fields, or NULL */
	const char *problems;  /* the problems that each ending run reports, or NULL */
	const char *share;     /* the identity of a job that hosts share, or NULL */
	const char *host;
	bool holds_news; /* news() leaves all alerts pending */
	char told[1024];
	char text[1024]; /* the last message */
};

void begin_story(struct job_story *s);
void end_story(struct job_story *s);

void take_record(struct job_story *s, const struct run_record *r);

/* Records the start of a run, and stores its id in s->last. */
void begins(struct job_story *s, const char *job, int64_t at, int64_t every);
/* Records the end of the run s->last. */
void ends(struct job_story *s, const char *job, int64_t from, int64_t every, int64_t to,
          enum run_end end);
/* Records a run that takes one second. */
void runs(struct job_story *s, const char *job, int64_t at, int64_t every, enum run_end end);

/* Marks the pending alerts as sent, and returns them as "KIND JOB;" or "KIND JOB over;". */
const char *news(struct job_story *s, int64_t at);
/* Applies a heartbeat of the host, as vigil check does, and returns news(). */
const char *check_host(struct job_story *s, int64_t at);
/* Runs check_host() each minute from `from` to `to`, and asserts that there are no alerts. */
void quiet(struct job_story *s, int64_t from, int64_t to);

#endif
