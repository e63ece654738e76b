/*
 * job_story: a table of jobs that is told what happens, and what it says to that.
 *
 * Times are seconds since a day.  job_story.h has the calls in the order of a story: runs begin and
 * end, vigil check looks each minute, and each news is told once.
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
	char boot;        /* of the host */
	int64_t off_ns;   /* the host's boot clock at `day` */
	int64_t ahead_ns; /* its wall clock is ahead by that */
	bool is_awake;    /* its checks know that the host has not slept */
	uint32_t fails;
	bool is_open;          /* runs are, as those of pings */
	enum skip_reason skip; /* of runs that end with RUN_SKIPPED */
	const char *every;     /* cron fields, or NULL */
	const char *problems;  /* the list of each run that ends, or NULL */
	const char *host;
	bool holds_news; /* nothing is told */
	char told[1024];
	char text[1024]; /* the last message */
};

void begin_story(struct job_story *s);
void end_story(struct job_story *s);

void take_record(struct job_story *s, const struct run_record *r);

/* A run begins; its id stays in s->last. */
void begins(struct job_story *s, const char *job, int64_t at, int64_t every);
/* The run of s->last ends. */
void ends(struct job_story *s, const char *job, int64_t from, int64_t every, int64_t to,
          enum run_end end);
/* A run of a second. */
void runs(struct job_story *s, const char *job, int64_t at, int64_t every, enum run_end end);

/* All that is told now, as "KIND JOB;" or "KIND JOB over;". */
const char *news(struct job_story *s, int64_t at);
/* The same after the word of the host, as vigil check gives it. */
const char *check_host(struct job_story *s, int64_t at);
/* A check each minute, from..to; nothing may be told. */
void quiet(struct job_story *s, int64_t from, int64_t to);

#endif
