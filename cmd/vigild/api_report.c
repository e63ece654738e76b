/*
 * api_report: handles the report that each host sends once a minute; see vigil/protocol/report.h.
 */
#include <errno.h>

#include "base/hash.h"
#include "base/json/json_out.h"
#include "os/clock.h"
#include "os/file.h"
#include "vigil/member.h"
#include "vigil/protocol/report.h"
#include "vigild.h"

/* Keeps the reply below the size that a host accepts. */
#define REPORT_MUTED_MAX 48000

struct waiting_report {
	struct intake_wait wait;
	uint64_t taken, refused;
	bool needs_resync, is_copy;
	struct err why; /* Why the first rejected record was rejected. */
};

void api_reply_store_error(struct http_call *c, const struct err *why)
{
	api_reply_textf(c, file_is_full(why) ? 507 : 503, "%s", why->msg);
}

/*
 * Returns true if the server is missing records of this host and needs a resync.  The heartbeat of
 * a peer server and the test report of vigil join have no source, because no store sends them.
 */
static bool host_needs_resync(struct vigild *d, const struct host_report *report)
{
	const struct heartbeat *w = &report->heartbeat;
	const struct host_entry *host;

	if (w->source == 0)
		return false;
	if (w->is_resync)
		return !report->is_complete;
	/* A host that was removed here and reports again brings its jobs back. */
	host = jobs_find_host(d->store.jobs, w->host);
	return host == NULL || host->is_resyncing ||
	       !job_store_knows_receipt(&d->store, w->receipt);
}

/* Only a peer can report this server's host as gone, so it has to know of that host's mute. */
static void put_own_mute(struct vigild *d, struct buf *b)
{
	char name[RECORD_HOST_MAX + 1];
	const struct host_entry *own;
	int64_t left_ns;

	peers_own_name(name, "");
	own = jobs_host_named(d->store.jobs, name);
	left_ns = own != NULL ? host_muted_until(own) - clock_wall_ns() : 0;
	if (left_ns > 0)
		json_add_u64(b, "muted_ms", (uint64_t)(left_ns / CLOCK_NS_PER_MS));
}

/*
 * The host sends its own alerts, so it has to know which of them are muted here.  For a shared job,
 * only the host under which it is listed may alert.
 */
static void put_mutes_of_host(struct buf *b, const struct jobs *jobs, struct span name)
{
	const struct host_entry *host = jobs_find_host(jobs, name);

	if (host != NULL && host_is_muted(host)) {
		json_add_str(b, "muted", "*");
		return;
	}
	json_out_key(b, "muted");
	buf_add_char(b, '"');
	/* Valid names contain no character that JSON would escape. */
	for (size_t i = 0; i < jobs_count(jobs) && b->len < REPORT_MUTED_MAX; i++) {
		const struct job_entry *job = jobs_at(jobs, i);

		if ((job_is_muted(job) || job->host != host) && job_has_host(job, name))
			buf_printf(b, "%s:%s ", job->user, job->name);
	}
	buf_add_char(b, '"');
}

/* No host sends the alerts of ping jobs.  The checksum lets the hosts announce each change. */
static void put_unsent_ping_alerts(struct buf *b, const struct jobs *jobs)
{
	const struct host_entry *host = jobs_host_named(jobs, PING_HOST);
	uint32_t count = 0, checksum = 0;

	for (size_t i = host != NULL ? jobs_first_index_of_host(jobs, host) : SIZE_MAX;
	     i < jobs_count(jobs) && jobs_at(jobs, i)->host == host; i++) {
		const struct job_entry *job = jobs_at(jobs, i);
		const struct incident *t = &job->incident;

		if (incident_is_open(t) && t->notified_ns == 0 && !job_is_muted(job)) {
			count++;
			checksum = crc32c(checksum, &t->since_ns, sizeof(t->since_ns));
		}
	}
	json_add_u64(b, "ping_alerts", count);
	json_add_u64(b, "ping_checksum", checksum);
}

static void reply_to_report(struct vigild *d, struct intake_wait *wait)
{
	const struct waiting_report *w = (const struct waiting_report *)wait;
	struct http_call *c = w->wait.pending.call;
	struct host_report report;
	struct buf b = {0}, receipt = {0}, records = {0};
	struct err e;

	/*
	 * Parse the heartbeat again from the request's body, which is still available.  Do not
	 * apply it until a resync is complete, because the table may be outdated and would show
	 * jobs as late.
	 */
	if (report_read_heartbeat(http_in_body(http_call_request(c)), &report, &e) == 0 &&
	    report.is_complete && !w->needs_resync) {
		report.heartbeat.is_copy = w->is_copy;
		report.heartbeat.received_ns = clock_wall_ns();
		if (jobs_apply_heartbeat(d->store.jobs, &report.heartbeat, &e) < 0) {
			api_reply_textf(c, 503, "%s", e.msg);
			return;
		}
	}
	d->peers.has_new_host |= w->is_copy && report.heartbeat.is_resync;
	if (w->needs_resync)
		jobs_begin_resync(d->store.jobs, report.heartbeat.host);
	buf_add_char(&b, '{');
	json_add_u64(&b, "taken", w->taken);
	json_add_u64(&b, "refused", w->refused);
	if (w->refused > 0)
		json_add_str(&b, "why", w->why.msg);
	member_put_true(&b, "resync", w->needs_resync);
	if (report.heartbeat.source != 0 && !w->needs_resync) {
		job_store_put_receipt(&d->store, &receipt);
		member_put_buf(&b, "receipt", &receipt);
	}
	if (span_has_prefix(report.heartbeat.host, span_str(RECORD_PEER_PREFIX)))
		put_own_mute(d, &b);
	if (d->own_problem[0] != '\0')
		json_add_str(&b, "trouble", d->own_problem);
	member_put_true(&b, "no_receivers", !vigild_has_receivers(d));
	if (!vigild_has_receivers(d)) {
		put_mutes_of_host(&b, d->store.jobs, report.heartbeat.host);
		member_put_true(&b, "undelivered", targets_waiting(&d->targets) > 0);
		put_unsent_ping_alerts(&b, d->store.jobs);
	}
	if (report.heartbeat.mutes_from != 0) {
		standby_keep_list(d, report.heartbeat.reported);
		standby_put_reply(d, report.heartbeat.mutes_from, &b, &records);
	}
	buf_add_str(&b, "}\n");
	buf_add(&b, records.data, records.len);
	b.failed |= records.failed;
	api_send_buffer(c, "application/json", &b);
	buf_done(&records);
	buf_done(&b);
}

/*
 * Returns true for the state of a job that was forgotten on the server.  Such a job stays forgotten
 * until it runs again.  The removal of a host has also ended its mutes, which it does not know.
 */
static bool was_forgotten_here(struct vigild *d, struct run_record *r)
{
	if (r->kind == RECORD_MUTE && r->job.len == 0)
		return job_store_forgotten_ns(&d->store, r) > r->at_ns;
	if (r->kind != RECORD_STATE)
		return false;
	r->until_ns = job_store_forgotten_ns(&d->store, &(struct run_record){.host = r->host});
	return job_store_forgotten_ns(&d->store, r) > r->since_ns;
}

/*
 * Adds the records of a report to the next commit.  An invalid record is counted and skipped, so
 * that it does not block the records after it.
 */
static int add_report_records(struct vigild *d, struct host_report *report,
                              struct waiting_report *w, struct err *e)
{
	struct run_record record;
	int n;

	while ((n = report_next_record(report, &record, e)) != 0) {
		if (n > 0 &&
		    (was_forgotten_here(d, &record) || intake_add(&d->intake, &record, e) == 0)) {
			w->taken++;
			continue;
		}
		if (e->code != EBADMSG && e->code != EINVAL)
			return -1;
		if (w->refused++ == 0)
			w->why = *e;
	}
	return 0;
}

static void handle_report(const struct api_request *r, bool is_copy)
{
	struct vigild *d = vigild_of(r);
	struct waiting_report w = {.wait = {.done = reply_to_report}, .is_copy = is_copy};
	struct host_report report;
	struct err e;

	if (report_read_heartbeat(r->body, &report, &e) < 0) {
		api_reply_textf(r->call, e.code == ENOMEM ? 503 : 400, "%s", e.msg);
		return;
	}
	if (span_is(report.heartbeat.host, span_str(PING_HOST))) {
		api_reply_text(r->call, 400,
		               "the host name '" PING_HOST
		               "' is reserved for jobs that report by ping");
		return;
	}
	w.needs_resync = host_needs_resync(d, &report);
	if (add_report_records(d, &report, &w, &e) < 0) {
		api_reply_store_error(r->call, &e);
		return;
	}
	d->stat.reports++;
	d->stat.records += w.taken;
	d->stat.refused += w.refused;
	intake_wait_for(&d->intake, &w, sizeof(w), r->call);
}

void api_report(const struct api_request *r)
{
	handle_report(r, false);
}

void api_copy(const struct api_request *r)
{
	handle_report(r, true);
}
