#include "job/expiry.h"

#include "job/failures.h"
#include "os/clock.h"

#define INTERVAL_MIN_NS CLOCK_NS_PER_SEC
#define INTERVAL_MAX_NS (3600 * CLOCK_NS_PER_SEC)
#define BATCH_EVENTS    1000u

/*
 * The commit is atomic, so that an inner saga is never removed without its job.  If a job of the
 * batch has just received a record, the whole batch is left for the next time.
 */
static void commit_job_removals(struct saga_store *store, struct commit *c)
{
	struct commit_result result;
	struct err e;

	if (evlog_commit(store->log, c, COMMIT_ATOMIC, clock_wall_ns(), &result, &e) < 0 &&
	    !commit_error_is_rejection(&e))
		tool_fail(&e);
	commit_clear(c);
}

static bool is_job_expired(struct worker *w, const struct saga_journal *j, int64_t before_ns)
{
	return journal_is_job(j) && saga_has_ended(j->saga) && j->saga->last_ns < before_ns &&
	       worker_takes_job(w, &j->job.request, j->job.seq);
}

static void add_job_removal(const struct saga_journal *j, struct commit *c)
{
	struct err e;

	failure_record_removal(j, c);
	if (journal_add_removal_with_inner(j, c, NULL, &e) < 0)
		tool_fail(&e);
}

static int remove_expired_jobs(void *arg)
{
	struct worker *w = arg;
	const int64_t before_ns = evlog_clock_ns(w->store.log) - w->keep_ns;
	struct commit *c = commit_new();
	struct buf ids = {0};
	struct err e;

	saga_store_reopen(&w->store);
	list_saga_ids(w->store.log, &ids);
	for (const char *id = NULL; c != NULL && span_next_name(buf_span(&ids), &id);) {
		struct saga_journal j;

		if (journal_init(&j, w->store.log, id, &e) < 0)
			tool_fail(&e);
		j.is_brief = true;
		if (journal_read_end(&j, &e) > 0 && is_job_expired(w, &j, before_ns) &&
		    !has_outer_saga(&w->store, id)) {
			/* Only the whole journal has the steps, which name the inner sagas. */
			journal_rewind(&j);
			if (journal_read(&j, &e) >= 0 && is_job_expired(w, &j, before_ns))
				add_job_removal(&j, c);
		}
		journal_done(&j);
		if (commit_count(c) >= BATCH_EVENTS)
			commit_job_removals(&w->store, c);
	}
	if (c != NULL)
		commit_job_removals(&w->store, c);
	saga_store_sync(&w->store);
	delete_files_of_removed_sagas(&w->store);
	return TOOL_OK;
}

static int64_t expiry_interval_ns(int64_t keep_ns)
{
	const int64_t tenth_ns = keep_ns / 10;

	return tenth_ns < INTERVAL_MIN_NS   ? INTERVAL_MIN_NS
	       : tenth_ns > INTERVAL_MAX_NS ? INTERVAL_MAX_NS
	                                    : tenth_ns;
}

void expiry_update(struct job_expiry *x, struct worker *w)
{
	const struct detached_spec spec = {
	    .run = remove_expired_jobs, .arg = w, .name = "shoal-expire", .ends_with_us = true};
	const int64_t interval_ns = expiry_interval_ns(w->keep_ns);
	const int64_t now_ns = clock_mono_ns();
	struct err e;

	if (w->keep_ns < 0) {
		x->next_ns = INT64_MAX;
		return;
	}
	if (w->has_seen_end || x->last_ns == 0) {
		w->has_seen_end = false;
		x->last_ns = now_ns + w->keep_ns + interval_ns;
		if (x->next_ns == INT64_MAX)
			x->next_ns = now_ns + interval_ns;
	}
	if (now_ns < x->next_ns || x->process.pid > 0)
		return;
	x->next_ns = now_ns > x->last_ns ? INT64_MAX : now_ns + interval_ns;
	if (detached_fork(&x->process, &spec, &e) < 0)
		tool_warn("remove old jobs: %s", e.msg);
}
