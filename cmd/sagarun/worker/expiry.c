#include "worker/expiry.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "base/hash.h"
#include "evlog/event/event.h"
#include "manage/reclaim.h"
#include "os/clock.h"
#include "os/wait.h"
#include "store/cache.h"
#include "store/failures.h"

#define INTERVAL_MIN_NS     CLOCK_NS_PER_SEC
#define INTERVAL_MAX_NS     (3600 * CLOCK_NS_PER_SEC)
/* The length of a slice, and of the pause after it, in which the worker only starts jobs. */
#define SLICE_NS            (20 * CLOCK_NS_PER_MS)
#define BATCH_EVENTS        1000u
#define FILE_NAME_SIZE      sizeof("expiry-01234567")
/*
 * A compaction looks at every stream and leaves a file behind.  It therefore runs once a day,
 * unless there are DEAD_MIN dead records, and one for every DEAD_SHARE records that remain.
 */
#define RECLAIM_INTERVAL_NS (86400 * CLOCK_NS_PER_SEC)
#define DEAD_MIN            5000u
#define DEAD_SHARE          4u
/* Even with a shorter --keep, `sagarun wait` has this long to read the end of a job. */
#define RECLAIM_DELAY_NS    CLOCK_NS_PER_SEC

/* The removal of a job needs no key. */
static bool may_remove_job(struct worker *w, const struct saga_journal *j)
{
	const enum job_fit fit = worker_find_job_fit(w, &j->job.request, j->job.seq);

	return fit == JOB_FITS || fit == JOB_LEFT_WITHOUT_KEY;
}

/* Workers share a position only if may_remove_job() accepts the same jobs for them. */
static void make_position_file_name(const struct worker *w, char ret[FILE_NAME_SIZE])
{
	uint32_t crc = crc32c(2 * (uint32_t)w->kind + w->trusts, w->tags.data, w->tags.len);

	if (w->kind == WORKER_OF_COMMAND)
		crc = crc32c(crc, w->job_name, strlen(w->job_name));
	for (size_t i = 0; i < w->file_count; i++)
		crc = crc32c(crc, w->files[i].def->name, strlen(w->files[i].def->name) + 1);
	snprintf(ret, FILE_NAME_SIZE, "expiry-%08x", crc);
}

static int begin_expiry_pass(struct job_expiry *x, struct worker *w, struct err *e)
{
	char name[FILE_NAME_SIZE];
	struct buf saved = {0};

	make_position_file_name(w, name);
	if (cache_read(&w->store, name, &saved) > 0 && saved.len == sizeof(x->done))
		memcpy(&x->done, saved.data, saved.len);
	buf_done(&saved);
	w->has_seen_end = x->has_recent_end = false;
	x->before_ns = evlog_clock_ns(w->store.log) - w->keep_ns;
	x->scan = scan_new(w->store.log, x->done.position + 1, e);
	return x->scan == NULL ? -1 : 0;
}

/* The daily compaction does not depend on p->dead, so that it also repeats a failed compaction. */
static bool is_reclaim_due(const struct expiry_progress *p, const struct worker *w)
{
	if (p->dead >= DEAD_MIN &&
	    p->position + p->dead * DEAD_SHARE >= w->feed.position + w->queue.count)
		return true;
	return p->reclaimed_ns == 0
	           ? p->dead > 0
	           : evlog_clock_ns(w->store.log) - p->reclaimed_ns >= RECLAIM_INTERVAL_NS;
}

/* The position stays in memory only if it cannot be saved, since the file detects a failover. */
static void end_expiry_scan(struct job_expiry *x, struct worker *w)
{
	struct evlog *log = w->store.log;
	char name[FILE_NAME_SIZE];
	struct buf data = {0};

	if (is_reclaim_due(&x->done, w)) {
		x->must_reclaim = true;
		x->done.dead = 0;
		x->done.reclaimed_ns = evlog_clock_ns(log);
	}
	make_position_file_name(w, name);
	buf_add(&data, &x->done, sizeof(x->done));
	if (cache_write(&w->store, name, log_mark_at(log, evlog_durable(log)), &data))
		x->done = (struct expiry_progress){0};
	scan_free(x->scan);
	x->scan = NULL;
}

/*
 * Adds the removal of a saga if it is a job of this worker whose last record has this sequence.
 * Returns 1 if the journal with that record is removed now or has been, 0 if not, or -1 on error.
 */
static int add_job_removal(struct worker *w, const char *id, uint64_t seq, struct commit *c,
                           struct err *e)
{
	struct saga_journal j;
	bool is_dead;
	int r;

	journal_init(&j, w->store.log, id);
	j.is_brief = true;
	r = journal_read(&j, e);
	is_dead = r == 0 || (r > 0 && j.job.seq > seq);
	if (r > 0 && j.last_seq == seq && journal_is_job(&j) && saga_has_ended(j.saga) &&
	    may_remove_job(w, &j) && !has_outer_saga(w->store.log, id)) {
		is_dead = true;
		r = failure_is_open(&j) && failure_record_removal(&j, c, e) < 0
		        ? -1
		        : journal_add_removal_with_inner(&j, c, NULL, e);
	}
	journal_done(&j);
	/* A damaged journal must not keep the jobs after it from being removed. */
	return r < 0 && e->code != EVLOG_DELETED && !journal_error_is_damage(e) ? -1 : is_dead;
}

/* Collects removals, and advances *done.  Returns 1 if the pass has more to read, or 0. */
static int collect_job_removals(struct job_expiry *x, struct worker *w, struct commit *c,
                                struct expiry_progress *done, struct err *e)
{
	const int64_t deadline_ns = clock_mono_ns() + SLICE_NS;
	const struct span end_type = span_str(saga_record_type(SAGA_FINISHED));

	while (commit_count(c) < BATCH_EVENTS && clock_mono_ns() < deadline_ns) {
		char id[SAGA_ID_MAX + 1];
		struct damage damage;
		struct span name;
		struct frame f;
		int dead;
		const enum scan_result r = scan_next(x->scan, w->feed.position, &f, &damage, e);

		if (r == SCAN_ERROR || r == SCAN_END)
			return r == SCAN_ERROR ? -1 : 0;
		if (r == SCAN_DAMAGE)
			continue;
		name = saga_id_of_stream(f.stream);
		/* Another host may have removed a saga that has files on this host. */
		x->files.is_due |= name.len > 0 && f.kind == FRAME_DELETED;
		if (name.len > 0 && span_is(f.type, end_type)) {
			x->has_recent_end = (int64_t)event_recorded_ns(&f) >= x->before_ns;
			if (x->has_recent_end)
				return 0;
			snprintf(id, sizeof(id), "%.*s", (int)name.len, name.p);
			x->files.is_due = true;
			dead = add_job_removal(w, id, f.seq, c, e);
			if (dead < 0)
				return -1;
			done->dead += dead > 0 ? f.version + 1 : 0;
		}
		done->position = f.seq;
	}
	return 1;
}

/*
 * The commit is atomic, so that an inner saga is never removed without its job.  If a job of the
 * batch has just received a record, or another worker has removed it, the batch is left for the
 * next pass.
 */
static int remove_expired_jobs(struct job_expiry *x, struct worker *w, struct err *e)
{
	struct commit *c = new_store_commit();
	struct expiry_progress done = x->done;
	struct commit_result result;
	int r = collect_job_removals(x, w, c, &done, e);

	if (r >= 0 && commit_count(c) > 0 &&
	    (evlog_commit(w->store.log, c, COMMIT_ATOMIC, clock_wall_ns(), &result, e) < 0 ||
	     evlog_sync(w->store.log, result.sequence, e) < 0))
		r = -1;
	commit_free(c);
	if (r >= 0)
		x->done = done;
	else if (e->code == EVLOG_FOREIGN) /* The server has lost events. */
		x->done.position = 0;
	if (r <= 0)
		end_expiry_scan(x, w);
	return r;
}

static int run_reclaimer(void *arg)
{
	struct worker *w = arg;
	const uint64_t last_seq = evlog_written(w->store.log);
	struct err e;

	saga_store_reopen(&w->store);
	saga_store_set_outage_stop(&w->store, NULL, NULL);
	if (w->keep_ns < RECLAIM_DELAY_NS)
		(void)wait_ready(NULL, 0, clock_mono_ns() + RECLAIM_DELAY_NS, &e);
	if (reclaim_store_space(&w->store, last_seq, true, &e) < 0)
		tool_warn("%s; the worker will retry later", e.msg);
	return TOOL_OK;
}

/* Returns true if the process is still running after wait_ms. */
static bool await_reclaimer(struct job_expiry *x, int wait_ms)
{
	struct err ignored;

	if (x->reclaimer.pid > 0 &&
	    wait_readable(x->reclaimer.pidfd, wait_deadline_ms(wait_ms), &ignored) != 0) {
		(void)detached_wait(&x->reclaimer);
		x->reclaimer = (struct detached){0};
	}
	return x->reclaimer.pid > 0;
}

static int start_reclaimer_if_due(struct job_expiry *x, struct worker *w, struct err *e)
{
	const struct detached_spec spec = {
	    .run = run_reclaimer, .arg = w, .name = "shoal-reclaim", .ends_with_us = true};

	if (!x->must_reclaim || await_reclaimer(x, 0))
		return 0;
	x->must_reclaim = false;
	return detached_fork(&x->reclaimer, &spec, e);
}

/* Returns true if the pass has more to do. */
static bool run_expiry_slice(struct job_expiry *x, struct worker *w)
{
	struct err e;
	int r = x->scan != NULL || x->files.is_due ? 0 : begin_expiry_pass(x, w, &e);

	if (x->scan != NULL)
		r = remove_expired_jobs(x, w, &e);
	if (r == 0 && x->files.is_due)
		r = sweep_saga_files(&w->store, &x->files, clock_mono_ns() + SLICE_NS, &e);
	if (r <= 0 && start_reclaimer_if_due(x, w, &e) < 0)
		r = -1;
	if (r < 0 && !commit_error_is_rejection(&e) && !is_stop_signal_pending())
		tool_warn("remove old jobs: %s; the worker will retry later", e.msg);
	x->has_recent_end |= r < 0;
	x->files.is_due &= r >= 0;
	return r > 0;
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
	const bool is_due = clock_mono_ns() >= x->next_ns;
	int64_t next_ns;

	if (w->keep_ns < 0) {
		x->next_ns = INT64_MAX;
		return;
	}
	if (is_due && run_expiry_slice(x, w))
		next_ns = clock_mono_ns() + SLICE_NS;
	else if (x->has_recent_end || w->has_seen_end || x->must_reclaim || await_reclaimer(x, 0))
		next_ns = clock_mono_ns() + expiry_interval_ns(w->keep_ns);
	else
		next_ns = clock_mono_ns() + INTERVAL_MAX_NS;
	if (is_due || next_ns < x->next_ns)
		x->next_ns = next_ns;
}

void expiry_finish(struct job_expiry *x, struct worker *w)
{
	while (w->drains && !is_stop_signal_pending()) {
		if (await_reclaimer(x, STORE_SLICE_MS))
			continue;
		if (x->scan == NULL && !x->files.is_due && !x->must_reclaim)
			break;
		(void)run_expiry_slice(x, w);
	}
	if (x->reclaimer.pid > 0) { /* A compaction can be interrupted at any point. */
		detached_signal(&x->reclaimer, SIGKILL);
		(void)detached_wait(&x->reclaimer);
	}
	if (x->scan != NULL)
		end_expiry_scan(x, w);
	buf_done(&x->files.names);
}
