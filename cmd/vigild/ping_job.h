/*
 * ping_job: parameter parsing and time zones, shared by pings and the routes that manage ping jobs.
 */
#ifndef SHOAL_VIGILD_PING_JOB_H
#define SHOAL_VIGILD_PING_JOB_H

#include "daemon/dispatch.h"
#include "vigil/protocol/ping_record.h"

/*
 * Initializes *ret with the current state and settings of a job, which need not exist yet.  *ret
 * stays valid until the next commit.  Returns false after replying with an error.
 */
bool ping_job_find(const struct api_request *r, struct span name, struct ping_context *ret);

/*
 * Returns the name of the first query parameter that is not in the NULL-terminated list `known`.
 * An entry NAME=VALUE allows only that value.  Returns a NULL span if all are known.
 */
struct span ping_job_unknown_param(struct span query, const char *const *known);

/* Works like ping_set_every(), but also fails if the schedule names an unknown time zone. */
int ping_job_set_every(struct ping_settings *s, const char *text, struct err *e);

/*
 * Sets the time zone in c->settings and c->east.  "" means the server's zone.  A failure changes
 * nothing in *c.  Only one zone is loaded at a time, so c->east is valid only until the next call
 * of this function or of ping_job_set_every().  A zone in the schedule takes precedence for
 * c->east, so set the schedule first.
 */
int ping_job_set_zone(struct ping_context *c, const char *name, struct err *e);

#endif
