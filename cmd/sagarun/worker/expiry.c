#include "worker/expiry.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/hash.h"
#include "evlog/event/event.h"
#include "os/clock.h"
#include "store/cache.h"
#include "store/failures.h"

#define INTERVAL_MIN_NS CLOCK_NS_PER_SEC
#define INTERVAL_MAX_NS (3600 * CLOCK_NS_PER_SEC)
/* The length of a slice, and of the pause after it, in which the worker only starts jobs. */
#define SLICE_NS        (20 * CLOCK_NS_PER_MS)
#define BATCH_EVENTS    1000u
#define FILE_NAME_SIZE  sizeof("expiry-01234567")

/* Workers share a position only if worker_takes_job() accepts the same jobs for them. */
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
	if (cache_read(&w->store, name, &saved) > 0 && saved.len == sizeof(x->position))
		memcpy(&x->position, saved.data, saved.len);
	buf_done(&saved);
	w->has_seen_end = x->has_recent_end = false;
	x->before_ns = evlog_clock_ns(w->store.log) - w->keep_ns;
	x->scan = scan_new(w->store.log, x->position + 1, e);
	return x->scan == NULL ? -1 : 0;
}

/* The position stays in memory only if it cannot be saved, since the file detects a failover. */
static void end_expiry_scan(struct job_expiry *x, struct worker *w)
{
	struct evlog *log = w->store.log;
	char name[FILE_NAME_SIZE];
	struct buf data = {0};

	make_position_file_name(w, name);
	buf_add(&data, &x->position, sizeof(x->position));
	if (cache_write(&w->store, name, log_mark_at(log, evlog_durable(log)), &data))
		x->position = 0;
	scan_free(x->scan);
	x->scan = NULL;
}

/* Adds the removal of a saga if it is a job of this worker whose last record has this sequence. */
static int add_job_removal(struct worker *w, const char *id, uint64_t seq, struct commit *c,
                           struct err *e)
{
	struct saga_journal j;
	int r = journal_init(&j, w->store.log, id, e);

	j.is_brief = true;
	if (r == 0)
		r = journal_read(&j, e);
	if (r > 0 && j.last_seq == seq && journal_is_job(&j) && saga_has_ended(j.saga) &&
	    worker_takes_job(w, &j.job.request, j.job.seq) && !has_outer_saga(&w->store, id))
		r = failure_is_open(&j) && failure_record_removal(&j, c, e) < 0
		        ? -1
		        : journal_add_removal_with_inner(&j, c, NULL, e);
	journal_done(&j);
	/* A damaged journal must not keep the jobs after it from being removed. */
	return r < 0 && e->code != EVLOG_DELETED && !journal_error_is_damage(e) ? -1 : 0;
}

/* Collects removals, and advances *position.  Returns 1 if the pass has more to read, or 0. */
static int collect_job_removals(struct job_expiry *x, struct worker *w, struct commit *c,
                                uint64_t *position, struct err *e)
{
	const int64_t deadline_ns = clock_mono_ns() + SLICE_NS;
	const struct span end_type = span_str(saga_record_type(SAGA_FINISHED));

	while (commit_count(c) < BATCH_EVENTS && clock_mono_ns() < deadline_ns) {
		char id[SAGA_ID_MAX + 1];
		struct damage damage;
		struct span name;
		struct frame f;
		const enum scan_result r = scan_next(x->scan, w->feed.position, &f, &damage, e);

		if (r == SCAN_ERROR || r == SCAN_END)
			return r == SCAN_ERROR ? -1 : 0;
		if (r == SCAN_DAMAGE)
			continue;
		name = saga_id_of_stream(f.stream);
		if (name.len > 0 && span_is(f.type, end_type)) {
			x->has_recent_end = (int64_t)event_recorded_ns(&f) >= x->before_ns;
			if (x->has_recent_end)
				return 0;
			snprintf(id, sizeof(id), "%.*s", (int)name.len, name.p);
			x->files.is_due = true;
			if (add_job_removal(w, id, f.seq, c, e) < 0)
				return -1;
		}
		*position = f.seq;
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
	struct commit *c = commit_new();
	uint64_t position = x->position;
	struct commit_result result;
	int r = c == NULL ? err_set(e, ENOMEM, "out of memory")
	                  : collect_job_removals(x, w, c, &position, e);

	if (r >= 0 && commit_count(c) > 0 &&
	    (evlog_commit(w->store.log, c, COMMIT_ATOMIC, clock_wall_ns(), &result, e) < 0 ||
	     evlog_sync(w->store.log, result.sequence, e) < 0))
		r = -1;
	commit_free(c);
	if (r >= 0)
		x->position = position;
	else if (e->code == EVLOG_FOREIGN) /* The server has lost events. */
		x->position = 0;
	if (r <= 0)
		end_expiry_scan(x, w);
	return r;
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
	const int64_t interval_ns = expiry_interval_ns(w->keep_ns);

	if (w->keep_ns < 0)
		x->next_ns = INT64_MAX;
	else if (is_due && run_expiry_slice(x, w))
		x->next_ns = clock_mono_ns() + SLICE_NS;
	else if (is_due || x->next_ns == INT64_MAX)
		x->next_ns = x->has_recent_end || w->has_seen_end ? clock_mono_ns() + interval_ns
		                                                  : INT64_MAX;
}

void expiry_finish(struct job_expiry *x, struct worker *w)
{
	while (w->drains && (x->scan != NULL || x->files.is_due) && !is_stop_signal_pending())
		(void)run_expiry_slice(x, w);
	if (x->scan != NULL)
		end_expiry_scan(x, w);
	buf_done(&x->files.names);
}
