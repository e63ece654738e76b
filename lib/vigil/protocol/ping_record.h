/*
 * ping_record: turns a ping into a record, with the meaning that the ping has in Healthchecks.
 *
 * Pure.  The period counts from the end of the last run.  Only the latest start is monitored, and
 * its end must follow within the grace period.  A retried start thus causes no alert.  Any status
 * other than 0 is a failure.
 */
#ifndef SHOAL_VIGIL_PROTOCOL_PING_RECORD_H
#define SHOAL_VIGIL_PROTOCOL_PING_RECORD_H

#include "vigil/protocol/ping.h"
#include "vigil/schedule/schedule.h"
#include "vigil/table/jobs.h"

struct ping_settings {
	char every[RECORD_EVERY_MAX + 1]; /* The schedule, or "" if the job has no schedule. */
	char zone[RECORD_ZONE_MAX + 1];   /* The time zone, or "" for the server's zone. */
	int64_t grace_ns;
	bool is_grace_derived; /* As in struct run_record. */
	/* The ping has every= without grace=, so the grace period does not limit its run. */
	bool has_every_only;
};

/* The inputs from which the record of a ping is made.  The record borrows from this struct. */
struct ping_context {
	struct span name;
	const struct job_entry *job; /* NULL if the job is new. */
	struct ping_settings settings;
	schedule_east *east; /* Returns the UTC offset of settings.zone. */
	int64_t now_ns;
	char id[RECORD_ID_MAX + 1];  /* A newly generated id for the record. */
	char rid[RECORD_ID_MAX + 1]; /* The client's run id in lower case, or "". */
	/*
	 * Id of the open run that the ping ends, logs to or replaces, or "" if there is no such
	 * run.
	 */
	char run[RECORD_ID_MAX + 1];
	int64_t run_begin_ns;
};

/* Returns the settings of a job, or the defaults if `job` is NULL. */
struct ping_settings ping_settings_of(const struct job_entry *job,
                                      const struct ping_settings *defaults);
/*
 * These functions parse a text into a setting, and fail with EINVAL or ERANGE.  The period "off"
 * removes the schedule.
 */
int ping_set_every(struct ping_settings *s, const char *text, struct err *e);
int ping_set_grace(struct ping_settings *s, const char *text, struct err *e);

/*
 * Sets c->run to the matching open run in the table.  Returns false if the ping names a run that is
 * not in the table.  A later start may have replaced that run, and then only the event store has
 * it.
 */
bool ping_find_run(struct ping_context *c, enum ping_kind kind);

/* Makes the record of a ping, without its output. */
void ping_make_record(const struct ping_context *c, const struct ping *p, struct run_record *ret);
/* Makes the record that creates the job or changes its settings, without a run. */
void ping_make_scheduled(const struct ping_context *c, struct run_record *ret);

#endif
