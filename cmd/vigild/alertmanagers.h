/*
 * alertmanagers: sends all open alerts to each Alertmanager once a minute, as Prometheus does.
 *
 * An alert that is not sent again expires after a few minutes.  A resolved alert is sent as
 * resolved for ALERTMANAGER_RESOLVED_NS.  An Alertmanager that was down therefore needs none of the
 * requests that it has missed.
 *
 * Alertmanager sends no notification for an alert that is already resolved when it arrives, or is
 * resolved before its group is next flushed.  An incident that was resolved before its alert was
 * sent is therefore sent as firing for a while, with the label "recovered".
 */
#ifndef SHOAL_VIGILD_ALERTMANAGERS_H
#define SHOAL_VIGILD_ALERTMANAGERS_H

#include <stddef.h>
#include <stdint.h>

#include <uv.h>

#include "base/arena.h"
#include "base/buf.h"
#include "base/err.h"
#include "vigil/table/alert.h"

#define ALERTMANAGERS_MAX         8
#define ALERTMANAGER_INTERVAL_NS  (INT64_C(60) * 1000000000)
#define ALERTMANAGER_EXPIRY_NS    (4 * ALERTMANAGER_INTERVAL_NS)
#define ALERTMANAGER_RESOLVED_NS  (15 * ALERTMANAGER_INTERVAL_NS)
/*
 * How long a recovered alert fires.  This is longer than Alertmanager's default group_interval of
 * five minutes.
 */
#define ALERTMANAGER_RECOVERED_NS (6 * ALERTMANAGER_INTERVAL_NS)
/* Maximum number of open alerts that include their run's output as a description. */
#define ALERTMANAGER_OUTPUTS_MAX  100

struct vigild;
struct sent_alert;

struct alertmanager {
	struct vigild *d;
	const char *url;
	uv_work_t work;
	bool is_busy, has_failed, was_down;
	uint64_t round; /* The round in which `body` was built. */
	struct buf body;
	struct err error;
};

struct alert_list {
	struct sent_alert *alerts;
	size_t count;
	struct buf array;    /* Owns the memory of `alerts`. */
	struct arena memory; /* Owns the texts of the alerts. */
};

struct alertmanagers {
	struct alertmanager list[ALERTMANAGERS_MAX];
	size_t count;
	struct alert_list sent;
	uint64_t round;          /* Counts the calls of alertmanagers_send(). */
	uint64_t accepted_round; /* The last round that any Alertmanager has accepted. */
	uint64_t failures;
};

/* Adds an alert that was resolved before it was sent to the next rounds.  Fails with ENOMEM. */
int alertmanagers_add_recovered(struct alertmanagers *m, const struct alert *recovered,
                                struct err *e);
/* Sends the current alerts to each Alertmanager. */
void alertmanagers_send(struct vigild *d);
void alertmanagers_close(struct alertmanagers *m);

#endif
