/*
 * notifier: turns new and resolved incidents into notifications.
 *
 * Alerts and resolutions that arise within a few seconds are combined into one notification.  If a
 * disk that many jobs need is full, users are thus notified only once.  Nothing counts as sent
 * before its notification is queued.
 */

#include "base/arena.h"
#include "os/clock.h"
#include "vigil/notify/describe.h"
#include "vigil/notify/notification.h"
#include "vigild.h"

struct new_notification {
	struct vigild *d;
	struct run_record *records;
	struct alert *alerts;
	size_t count;
	bool has_taken_over;
	struct arena memory;
};

/* ---- Collecting the pending alerts */

static bool next_alert_to_send(const struct new_notification *m, size_t *at,
                               struct incident_ref *ret)
{
	while (jobs_next_to_notify(m->d->store.jobs, at, ret))
		if (m->has_taken_over || !standby_leaves_to_primary(ret))
			return true;
	return false;
}

static int collect_pending_alerts(struct new_notification *m, int64_t now_ns, struct err *e)
{
	struct describer describer = {&m->d->store, &m->memory, ALERT_OUTPUTS_MAX};
	struct incident_ref ref;

	for (size_t i = 0, at = 0; i < m->count && next_alert_to_send(m, &at, &ref); i++) {
		if (describe_alert(&describer, &ref, &m->alerts[i], e) < 0)
			return -1;
		if (ref.is_resolved && ref.incident->notified_ns == 0 &&
		    alertmanagers_add_recovered(&m->d->managers, &m->alerts[i], e) < 0)
			return -1;
		if (ref.is_resolved)
			standby_note_resolution(m->d, &ref);
		jobs_make_notified_record(&ref, now_ns, &m->records[i]);
		/*
		 * Use the alert's copy of the name.  A host's problems move within the table when
		 * the first of these records is applied.
		 */
		m->records[i].note = m->alerts[i].note;
	}
	return 0;
}

/* ---- The notification */

static void add_notification_to_history(struct new_notification *m, int64_t now_ns)
{
	struct buf b = {0};

	notification_put(&b, m->alerts, m->count, m->d->url, now_ns);
	if (!b.failed)
		outbox_put(&m->d->outbox, buf_span(&b), now_ns);
	if (m->d->outbox.held_count == 1)
		vigild_log_error(m->d, LOG_ERROR,
		                 "cannot write notifications to disk; sending them from memory",
		                 &m->d->outbox.why);
	buf_done(&b);
}

static int commit_notified_records(struct new_notification *m, struct err *e)
{
	for (size_t i = 0; i < m->count; i++)
		if (intake_add(&m->d->intake, &m->records[i], e) < 0)
			return -1;
	return intake_commit(&m->d->intake, e);
}

static int make_notification(struct new_notification *m, struct err *e)
{
	int64_t now_ns = clock_wall_ns();

	m->alerts = arena_alloc(&m->memory, m->count, sizeof(*m->alerts), e);
	m->records = arena_alloc(&m->memory, m->count, sizeof(*m->records), e);
	if (m->alerts == NULL || m->records == NULL || collect_pending_alerts(m, now_ns, e) < 0 ||
	    dispatcher_add_alerts(m->d->targets.receivers, m->alerts, m->count, m->d->url, e) < 0)
		return -1;
	add_notification_to_history(m, now_ns);
	/*
	 * After a failure, job_store_commit() has still applied the records to the table, so the
	 * notification is not made again before a restart.
	 */
	if (commit_notified_records(m, e) < 0)
		vigild_log_error(
		    m->d, LOG_ERROR,
		    "cannot record a notification as sent; it may be repeated after a restart", e);
	return 0;
}

void notifier_poll(struct vigild *d)
{
	struct new_notification m = {.d = d, .has_taken_over = standby_has_taken_over(d)};
	int64_t now_ns = clock_mono_ns();
	struct incident_ref ref;
	struct err e;

	/*
	 * Wait until uncommitted records have been applied, because they may remove the table
	 * entries that the alerts point to.
	 */
	if (d->intake.has_records)
		return;
	standby_record_its_alerts(d);
	jobs_merge_shared_problems(d->store.jobs);
	for (size_t at = 0; next_alert_to_send(&m, &at, &ref);)
		m.count++;
	if (m.count == 0 || d->intake.failed) {
		d->notifier.since_ns = 0;
		return;
	}
	if (d->notifier.since_ns == 0)
		d->notifier.since_ns = now_ns;
	if (now_ns - d->notifier.since_ns < d->notifier.gather_ns)
		return;
	if (make_notification(&m, &e) < 0)
		vigild_log_error(d, LOG_ERROR, "cannot create a notification; retrying", &e);
	else
		d->notifier.made++;
	d->notifier.since_ns = 0;
	arena_done(&m.memory);
	targets_deliver_pending(d);
	alertmanagers_send(d);
}
