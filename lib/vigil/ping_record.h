/*
 * ping_record: turns a ping into a record, with the meaning that it has in Healthchecks.
 *
 * Pure.  The period counts from the last end.  Only the latest start is watched, and its end has to
 * come within the grace.  Any status but 0 is a failure.
 */
#ifndef SHOAL_VIGIL_PING_RECORD_H
#define SHOAL_VIGIL_PING_RECORD_H

#include "vigil/jobs.h"
#include "vigil/ping.h"
#include "vigil/schedule.h"

/* The host and the user of jobs that are known by pings. */
#define PING_HOST "ping"

#define PING_GRACE_DERIVED (-1) /* schedule_grace_ns() */

struct ping_settings {
	char every[RECORD_EVERY_MAX + 1]; /* "": the job has no schedule */
	char zone[RECORD_ZONE_MAX + 1];   /* "": the server's */
	int64_t grace_ns;
	bool
	    has_run_limit; /* false: an open run hangs by the rule of jobs.h instead of the grace */
};

/* Everything that a record is made of.  The record borrows from it. */
struct ping_context {
	struct span name;
	const struct job_entry *job; /* NULL: it is new */
	struct ping_settings settings;
	schedule_east *east; /* of settings.zone */
	int64_t now_ns;
	char id[RECORD_ID_MAX + 1];  /* a new id */
	char rid[RECORD_ID_MAX + 1]; /* in lower case; "": none */
	/* The open run that the ping ends, logs to or replaces; an empty id: none. */
	char run[RECORD_ID_MAX + 1];
	int64_t run_begin_ns;
};

/* Returns the settings of a job, or the defaults for job NULL. */
struct ping_settings ping_settings_of(const struct job_entry *job,
                                      const struct ping_settings *defaults);
/* Set a member from its text; EINVAL or ERANGE.  The period "off" removes the schedule. */
int ping_set_every(struct ping_settings *s, const char *text, struct err *e);
int ping_set_grace(struct ping_settings *s, const char *text, struct err *e);

/*
 * Sets c->run from the table.  Returns false if the ping names a run that is not there: a later
 * start may have replaced it, and then only the store has it.
 */
bool ping_find_run(struct ping_context *c, enum ping_kind kind);

/* The record of a ping, without output. */
void ping_make_record(const struct ping_context *c, const struct ping *p, struct run_record *ret);
/* The record that creates the job or changes its settings, without a run. */
void ping_make_scheduled(const struct ping_context *c, struct run_record *ret);

#endif
