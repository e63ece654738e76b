/*
 * alert: what is wrong with a job or a host, for those who are to hear of it: as a line, as the
 * text of a mail, and as JSON for Alertmanager and for programs that understand its webhooks.
 *
 * Pure.  An alert is known by its labels: alertname, host, name (of the job), note, recovered,
 * severity and user.  There is no label `job`, because Prometheus overwrites it with its own.
 */
#ifndef SHOAL_VIGIL_ALERT_H
#define SHOAL_VIGIL_ALERT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/arena.h"
#include "base/buf.h"
#include "base/span.h"
#include "vigil/jobs.h"

#define ALERT_LINES_MAX   200u  /* alerts that a text has one by one */
#define ALERT_OUTPUTS_MAX 20u   /* outputs in it */
#define ALERT_TITLE_MAX   200u  /* bytes of a title */
#define ALERT_BODY_MAX    4000u /* alerts of a webhook; a message fits into an event */

/* The spans are borrowed.  A job is named by all three; of a host the last two are empty. */
struct alert {
	const char *name;     /* "JobFailed" */
	const char *word;     /* "failed" */
	const char *severity; /* "critical" or "warning" */
	struct span host, job, user;
	struct span
	    note; /* the name of a host's note, or the id of a job's problem; may be empty */
	struct span summary; /* one line */
	struct span output;  /* the last lines of the run; may be empty */
	bool is_recovered;   /* it was resolved before it was reported, and fires only to be seen */
	int64_t since_ns;
	int64_t over_ns; /* 0: it lasts */
};

/* The alert of a piece of news; summary and output are empty, and the caller's to set. */
void alert_of_news(struct alert *ret, const struct jobs_news *n);

/* Replaces the borrowed spans by copies in the arena.  Fails with ENOMEM. */
int alert_copy_texts(struct alert *a, struct arena *memory, struct err *e);

/* A line without control characters, at most ALERT_TITLE_MAX bytes: the subject of a mail. */
void alert_put_title(struct buf *b, const struct alert *alerts, size_t count);
/* A line for each, with the outputs below. */
void alert_put_text(struct buf *b, const struct alert *alerts, size_t count);

/*
 * An element of the array that POST /api/v2/alerts of an Alertmanager takes.  until_ns: when an
 * alert that lasts ends, unless it is sent again.  url: of the page, "" for none.
 */
void alert_put_json(struct buf *b, const struct alert *a, int64_t until_ns, const char *url);
/* The body of Alertmanager's webhooks, version 4, with the first ALERT_BODY_MAX of them. */
void alert_put_webhook(struct buf *b, const struct alert *alerts, size_t count, const char *url);

/* The number by which an Alertmanager knows an alert: FNV-1a of its labels in their order. */
uint64_t alert_fingerprint(const struct alert *a);

#endif
