/*
 * standby: lets a server take over the alerts of its first peer, the primary.
 *
 * The hosts of a fleet send each report to the primary, and a copy to the standby, so both have the
 * same jobs.  The primary's reply to a heartbeat adds its mutes and removals.  While the primary
 * replies, the standby only records the alerts about these hosts as sent.
 *
 * The standby's heartbeat lists the incidents that it has reported itself, so that the primary does
 * not repeat them after an outage.  Each entry is "KEY=TIME ", where TIME is the end of the
 * incident, or STILL_OPEN.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/count.h"
#include "base/hash.h"
#include "base/json/json_out.h"
#include "base/le.h"
#include "evlog/read/read.h"
#include "os/clock.h"
#include "vigil/member.h"
#include "vigil/protocol/report.h"
#include "vigild.h"

/* Limits for one reply.  The next heartbeat asks for the remaining records. */
#define SCANNED_BYTES_MAX (4u << 20)
#define COPIED_BYTES_MAX  32768u

#define STILL_OPEN       INT64_MAX
#define KEY_LEN          17 /* 16 hex digits and '='. */
#define LIST_BYTES_MAX   (REPORT_FILL / 2)
/* A standby that has stopped its heartbeats cannot be relied on to send the resolutions. */
#define LIST_VALID_NS    (10 * CLOCK_NS_PER_SEC)
/* After its return, the primary has this long to get the missed runs from the hosts. */
#define RESOLVED_KEPT_NS (3600 * CLOCK_NS_PER_SEC)

/* The key omits the start of the incident, and the host of a shared one, as these may differ. */
static void make_incident_key(char key[KEY_LEN + 1], const struct incident_ref *ref)
{
	const struct job_entry *job = ref->job;
	const struct job_problem *p = ref->problem;
	const char *parts[] = {job != NULL && job_is_shared(job) ? job->share : ref->host->name,
	                       job != NULL ? job->user : "", job != NULL ? job->name : "",
	                       p != NULL ? p->id : ""};
	unsigned char state[HASH_SIP_KEY_LEN] = {[HASH_SIP_KEY_LEN - 1] = (unsigned char)ref->kind};
	uint64_t hash = 0;

	if (ref->host_problem != NULL)
		parts[3] = ref->host_problem->name;
	if (p != NULL && p->scope[0] != '\0')
		parts[0] = parts[1] = parts[2] = p->scope;
	for (size_t i = 0; i < COUNT(parts); i++) {
		hash = hash_sip(state, parts[i], strlen(parts[i]));
		le_put64(state, hash);
	}
	snprintf(key, KEY_LEN + 1, "%016jx=", (uintmax_t)hash);
}

/* ---- The primary */

void standby_keep_list(struct vigild *d, struct span list)
{
	buf_done(&d->peers.reported);
	buf_add(&d->peers.reported, list.p, list.len);
	buf_add_char(&d->peers.reported, '\0');
	d->peers.reported_ns = clock_mono_ns();
}

static bool was_reported_by_standby(const char *list, const struct incident_ref *ref)
{
	const struct incident *t = ref->incident;
	const int64_t needed_ns = ref->is_resolved ? MAX(t->since_ns, t->notified_ns) : STILL_OPEN;
	char key[KEY_LEN + 1];

	make_incident_key(key, ref);
	for (const char *p = list; (p = strstr(p, key)) != NULL; p += KEY_LEN)
		if (strtoll(p + KEY_LEN, NULL, 10) >= needed_ns)
			return true;
	return false;
}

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
static bool was_sent_here(const struct incident *t)
{
	return t->notified_ns != 0 &&
	       t->notified_ns / CLOCK_NS_PER_MS != t->since_ns / CLOCK_NS_PER_MS;
}

bool standby_leaves_to_primary(const struct incident_ref *ref)
{
	return ref->host->is_copy && !(ref->is_resolved && was_sent_here(ref->incident));
}

static void put_list_entry(struct buf *list, const struct incident_ref *ref, int64_t end_ns)
{
	char key[KEY_LEN + 1];

	if (!ref->host->is_copy || list->len >= LIST_BYTES_MAX)
		return;
	make_incident_key(key, ref);
	buf_printf(list, "%s%jd ", key, (intmax_t)end_ns);
}

void standby_note_resolution(struct vigild *d, const struct incident_ref *ref)
{
	put_list_entry(&d->peers.resolved, ref, ref->incident->resolved_ns);
	d->peers.resolved_ns = clock_mono_ns();
}

void standby_put_list(struct vigild *d, struct buf *list)
{
	struct incident_ref ref;

	if (d->peers.list[0].was_down)
		d->peers.resolved_ns = clock_mono_ns();
	if (clock_mono_ns() - d->peers.resolved_ns > RESOLVED_KEPT_NS)
		buf_done(&d->peers.resolved);
	/* The primary must not hold back a message that may be stuck here. */
	if (targets_waiting(&d->targets) > 0)
		return;
	/* A host that is gone here may still report the end of its incidents to the primary. */
	for (size_t at = 0; jobs_next_open_incident(d->store.jobs, &at, &ref);)
		if (was_sent_here(ref.incident) &&
		    (ref.kind == INCIDENT_GONE || !incident_is_open(&ref.host->gone)))
			put_list_entry(list, &ref, STILL_OPEN);
	for (size_t at = 0; jobs_next_to_notify(d->store.jobs, &at, &ref);)
		if (ref.is_resolved && was_sent_here(ref.incident))
			put_list_entry(list, &ref, ref.incident->resolved_ns);
	buf_add(list, d->peers.resolved.data, d->peers.resolved.len);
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

/*
 * Records the pending notifications that the other server sends as sent.  `list` is the standby's
 * list, or NULL on the standby.  Adding a record to a full batch would change the table, so the
 * rest waits for the next call.
 */
static int record_alerts_of_peer(struct vigild *d, const char *list, struct err *e)
{
	struct incident_ref ref;
	struct run_record r;

	jobs_merge_shared_problems(d->store.jobs);
	for (size_t at = 0; !job_store_batch_is_full(&d->store) &&
	                    jobs_next_to_notify(d->store.jobs, &at, &ref);) {
		if (ref.is_reminder || !(list != NULL ? was_reported_by_standby(list, &ref)
		                                      : standby_leaves_to_primary(&ref)))
			continue;
		jobs_make_notified_record(
		    &ref, list != NULL ? clock_wall_ns() : ref.incident->since_ns, &r);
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
		(void)record_alerts_of_peer(d, NULL, &e);
}

void standby_record_its_alerts(struct vigild *d)
{
	const struct buf *list = &d->peers.reported;
	struct err ignored;

	if (list->len > 1 && !list->failed &&
	    clock_mono_ns() - d->peers.reported_ns < LIST_VALID_NS)
		(void)record_alerts_of_peer(d, list->data, &ignored);
}
