#include "client/resync.h"

#include <string.h>

#include "base/id.h"
#include "os/clock.h"
#include "os/rand.h"
#include "vigil/protocol/report.h"

/*
 * After this many bytes, only runs with an alert are sent with their output, so that one check can
 * finish the resync.
 */
#define OUTPUT_BUDGET (8u << 20)

struct resync_walk {
	struct job_store *store;
	const char *host;
	resync_line_fn *fn;
	void *arg;
	struct buf line, data, state;
	size_t bytes; /* Number of bytes that have been passed to fn. */
};

static int emit_resync_record(const struct run_record *r, void *arg, struct err *e)
{
	static const char *const types[] = RECORD_TYPES;
	struct resync_walk *w = arg;

	buf_clear(&w->data);
	buf_clear(&w->line);
	record_put_event(&w->data, r);
	report_put_event(&w->line, span_str(types[r->kind]), r->id, buf_span(&w->data));
	if (buf_ok(&w->data, e) < 0 || buf_ok(&w->line, e) < 0)
		return -1;
	w->bytes += w->line.len;
	return w->fn(buf_span(&w->line), w->arg, e);
}

static int emit_with_new_id(struct resync_walk *w, struct run_record r, struct err *e)
{
	char id[ID_UUID_LEN];

	r.id = (struct span){id, sizeof(id)};
	return rand_uuid7(id, clock_wall_ns(), e) < 0 ? -1 : emit_resync_record(&r, w, e);
}

static int emit_job_removal(const struct run_record *r, void *arg, struct err *e)
{
	const struct resync_walk *w = arg;

	if (r->kind != RECORD_FORGET || r->job.len == 0 || !span_is(r->host, span_str(w->host)) ||
	    jobs_find(w->store->jobs, r->host, r->user, r->job) != NULL)
		return 0;
	return emit_resync_record(r, arg, e);
}

static int emit_job_state(struct resync_walk *w, const struct job_entry *job, struct err *e)
{
	struct run_record r = job_make_record(job, RECORD_STATE, clock_wall_ns());

	buf_clear(&w->state);
	job_put_state(&w->state, job);
	r.since_ns = job->begin_ns > job->scheduled_ns ? job->begin_ns : job->scheduled_ns;
	r.state = buf_span(&w->state);
	return buf_ok(&w->state, e) < 0 ? -1 : emit_with_new_id(w, r, e);
}

static int emit_host_mute(struct resync_walk *w, struct err *e)
{
	const struct host_entry *host = jobs_host_named(w->store->jobs, w->host);
	struct run_record r = {.kind = RECORD_MUTE, .host = span_str(w->host)};

	if (host == NULL || host->local_mute.until_ns <= clock_wall_ns())
		return 0;
	/* With its original time, the mute does not override a later change on the server. */
	r.until_ns = host->local_mute.until_ns;
	r.at_ns = r.until_ns - host->local_mute.length_ns;
	return emit_with_new_id(w, r, e);
}

static int emit_job_records(struct resync_walk *w, const struct job_entry *job, struct err *e)
{
	const char *failed = incident_is_open(&job->incident) ? job->incident.run : "";

	if (failed[0] != '\0' &&
	    job_store_visit_run(w->store, job, failed, emit_resync_record, w, e) < 0)
		return -1;
	if (job->last[0] != '\0' && strcmp(job->last, failed) != 0 && w->bytes < OUTPUT_BUDGET &&
	    job_store_visit_run(w->store, job, job->last, emit_resync_record, w, e) < 0)
		return -1;
	return emit_job_state(w, job, e);
}

int resync_each(struct job_store *s, const char *host, resync_line_fn *fn, void *arg, struct err *e)
{
	struct resync_walk w = {.store = s, .host = host, .fn = fn, .arg = arg};
	int result = job_store_each_last(s, emit_job_removal, &w, e);

	if (result == 0)
		result = emit_host_mute(&w, e);
	for (size_t i = 0; i < jobs_count(s->jobs) && result == 0; i++)
		if (strcmp(jobs_at(s->jobs, i)->host->name, host) == 0)
			result = emit_job_records(&w, jobs_at(s->jobs, i), e);
	buf_done(&w.line);
	buf_done(&w.data);
	buf_done(&w.state);
	return result;
}
