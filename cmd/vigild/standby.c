/*
 * standby: lets a server take over the alerts of its first peer, the primary.
 *
 * The hosts of a fleet send each report to the primary, and a copy to the standby, so both have the
 * same jobs.  The primary's reply to a heartbeat adds its mutes and removals.  While the primary
 * replies, the standby only records the alerts about these hosts as sent.
 */
#include "base/json/json_out.h"
#include "evlog/read/read.h"
#include "os/clock.h"
#include "vigil/member.h"
#include "vigil/protocol/report.h"
#include "vigild.h"

/* Limits for one reply.  The next heartbeat asks for the remaining records. */
#define SCANNED_BYTES_MAX (4u << 20)
#define COPIED_BYTES_MAX  32768u

/* ---- The primary */

static bool is_copied_to_standby(const struct frame *f)
{
	struct run_record r;
	struct err ignored;

	return frame_is_event(f) && record_read_event(f->type, f->data, &r, &ignored) == 0 &&
	       (r.kind == RECORD_FORGET || r.is_from_server);
}

void standby_put_reply(struct vigild *d, uint64_t from, struct buf *reply, struct buf *records)
{
	const uint64_t last = evlog_durable(d->store.events);
	struct incident_ref pending;
	size_t scanned = 0, at = 0;
	struct damage damage;
	struct err ignored;
	struct frame f;
	struct scan *scan = scan_new(d->store.events, from, &ignored);

	while (scan != NULL && scanned < SCANNED_BYTES_MAX && records->len < COPIED_BYTES_MAX) {
		const int found = scan_next(scan, last, &f, &damage, &ignored);

		if (found <= 0) {
			from = last + 1;
			break;
		}
		if (found != SCAN_EVENT)
			continue;
		from = f.seq + 1;
		scanned += f.data.len;
		if (is_copied_to_standby(&f))
			report_put_event(records, f.type, f.id, f.data);
	}
	scan_free(scan);
	json_add_u64(reply, "mutes_from", from);
	member_put_true(reply, "idle",
	                from > last && (!vigild_has_receivers(d) ||
	                                !jobs_next_to_notify(d->store.jobs, &at, &pending)));
}

/* ---- The standby */

bool standby_has_hosts(const struct vigild *d)
{
	for (size_t i = 0; i < jobs_host_count(d->store.jobs); i++)
		if (jobs_host_at(d->store.jobs, i)->is_copy)
			return true;
	return false;
}

bool standby_has_taken_over(const struct vigild *d)
{
	const struct peer_server *primary = &d->peers.list[0];
	const struct host_entry *host = jobs_host_named(d->store.jobs, primary->name);

	return host == NULL ||
	       (primary->was_down && clock_wall_ns() - host->received_ns >
	                                 (d->silence_ns != 0 ? d->silence_ns : JOBS_GONE_NS));
}

/*
 * An alert that was left to the primary counts as sent when its incident began.  Any other alert
 * was sent by this server, which must also send its resolution.
 */
bool standby_leaves_to_primary(const struct incident_ref *ref)
{
	const struct incident *t = ref->incident;
	const bool was_sent_here = t->notified_ns != 0 && t->notified_ns / CLOCK_NS_PER_MS !=
	                                                      t->since_ns / CLOCK_NS_PER_MS;

	return ref->host->is_copy && !(ref->is_resolved && was_sent_here);
}

/* A record about any other host would add that host to the table, where it would soon be gone. */
static int add_copied_records(struct vigild *d, struct span lines, struct err *e)
{
	struct host_report report = {.rest = lines};
	struct run_record r;

	while (report_next_event(&report, &r, e) > 0) {
		const struct host_entry *host = jobs_find_host(d->store.jobs, r.host);

		if ((span_is(r.host, span_str(RECORD_ALL_HOSTS)) ||
		     (host != NULL && host->is_copy)) &&
		    intake_add(&d->intake, &r, e) < 0)
			return -1;
	}
	return intake_commit(&d->intake, e);
}

/* Adding a record to a full batch would change the table, so the rest waits for the next reply. */
static int record_alerts_of_primary(struct vigild *d, struct err *e)
{
	struct incident_ref ref;
	struct run_record r;

	jobs_merge_shared_problems(d->store.jobs);
	for (size_t at = 0; !job_store_batch_is_full(&d->store) &&
	                    jobs_next_to_notify(d->store.jobs, &at, &ref);) {
		if (ref.is_reminder || !standby_leaves_to_primary(&ref))
			continue;
		jobs_make_notified_record(&ref, ref.incident->since_ns, &r);
		if (intake_add(&d->intake, &r, e) < 0)
			return -1;
	}
	return intake_commit(&d->intake, e);
}

void standby_apply_reply(struct vigild *d, const struct json_doc *reply, struct span records)
{
	struct err e;

	/* The next reply repeats the records after a failure, which the intake has reported. */
	if (add_copied_records(d, records, &e) == 0 &&
	    member_get_u64(reply, "mutes_from", INT64_MAX, &d->peers.mutes_from, &e) == 0 &&
	    member_is_true(reply, "idle"))
		(void)record_alerts_of_primary(d, &e);
}
