/*
 * alert: formats alerts and resolutions as a title, as the text of a mail, and as JSON for
 * Alertmanager and for programs that understand its webhooks.
 *
 * Pure.  An alert is identified by its labels: alertname, host, name (of the job), note, recovered,
 * severity and user.  There is no label `job`, because Prometheus would overwrite it with its own.
 */
#ifndef SHOAL_VIGIL_TABLE_ALERT_H
#define SHOAL_VIGIL_TABLE_ALERT_H

#include <stddef.h>
#include <stdint.h>

#include "base/arena.h"
#include "base/buf.h"
#include "base/span.h"
#include "vigil/table/jobs.h"

/* Maximum number of alerts that the text of a notification lists individually. */
#define ALERT_LINES_MAX   200u
/* Maximum number of outputs of runs that the text of a notification quotes. */
#define ALERT_OUTPUTS_MAX 20u
#define ALERT_TITLE_MAX   200u /* Longest title, in bytes. */
/* Maximum number of alerts in a webhook body, so that a notification fits into one event. */
#define ALERT_BODY_MAX    4000u
/* The summary of the resolution for a job or host that was removed. */
#define ALERT_FORGOTTEN   "no longer monitored"

/*
 * An alert, or a resolution if resolved_ns is set.  The spans are borrowed.  For a job, `host`,
 * `job` and `user` are all set.  For a host, `job` and `user` are empty.
 */
struct alert {
	const char *name;     /* The alertname label, such as "JobFailed". */
	const char *word;     /* The problem as a title names it, such as "failed". */
	const char *severity; /* Either "critical" or "warning". */
	struct span host, job, user;
	struct span
	    note; /* Name of the host's problem or id of the job's problem.  May be empty. */
	struct span summary; /* A one-line description. */
	struct span output;  /* The last lines of the run's output.  May be empty. */
	struct span command; /* The job's command as printable text.  May be empty. */
	struct span link;    /* Set only in a parsed notification. */
	/*
	 * True if the incident was resolved before its alert was sent.  The alert then fires only
	 * so that users see it.
	 */
	bool is_recovered;
	bool is_unreported; /* True for the resolution of an alert that was never sent. */
	bool is_reminder;
	int64_t since_ns;
	int64_t resolved_ns; /* When the incident was resolved, or 0 while it is open. */
};

/*
 * Makes the alert or resolution for an incident.  Leaves `summary` and `output` empty for the
 * caller to set.
 */
void alert_from_incident(struct alert *ret, const struct incident_ref *ref);

/* Returns the `word` of the alerts that have this `name`. */
const char *alert_word_for_name(const char *name);

/* Replaces the borrowed spans of an alert with copies in the arena.  Fails with ENOMEM. */
int alert_copy_texts(struct alert *a, struct arena *memory, struct err *e);

/*
 * Appends a title for the alerts, such as the subject of a mail.  It is a single line without
 * control characters, of at most ALERT_TITLE_MAX bytes.
 */
void alert_put_title(struct buf *b, const struct alert *alerts, size_t count);
/* Appends the text of a notification: a line for each alert, followed by the run's output. */
void alert_put_text(struct buf *b, const struct alert *alerts, size_t count);

/*
 * Appends an alert as an element of the array for Alertmanager's POST /api/v2/alerts.  An open
 * alert expires at until_ns unless it is sent again.  `url` is the address of vigil's web page, or
 * "".
 */
void alert_put_json(struct buf *b, const struct alert *a, int64_t until_ns, const char *url);
/*
 * Appends a webhook body in Alertmanager's format, version 4, with at most the first ALERT_BODY_MAX
 * alerts.
 */
void alert_put_webhook(struct buf *b, const struct alert *alerts, size_t count, const char *url);

/*
 * Returns the fingerprint by which Alertmanager identifies an alert: the FNV-1a hash of its sorted
 * labels.
 */
uint64_t alert_fingerprint(const struct alert *a);
/*
 * Returns a hash of the job or problem that an alert is about.  It leaves out the alert's name,
 * because a late job that then fails gets a second alert but only one resolution.
 */
uint64_t alert_subject_hash(const struct alert *a);

#endif
