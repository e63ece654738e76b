#include "compactor.h"

#include "evlog/shrink/shrink.h"
#include "os/clock.h"
#include "vigild.h"

static int compact_store_at_path(const char *path, bool force, struct err *e)
{
	const struct compact_hooks none = {0};
	struct compact_total total;
	struct evlog *events = job_store_open_log(path, clock_wall_ns(), e);
	int r = events == NULL ? -1 : evlog_compact(events, false, force, &none, &total, e);

	if (events != NULL)
		evlog_close(events);
	return r;
}

/*
 * Compacts both stores.  Reading their paths on this thread is safe, as they never change.
 */
static void compact_stores_on_worker(uv_work_t *work)
{
	struct vigild *d = work->data;
	struct daily_compactor *s = &d->compactor;

	s->has_failed = compact_store_at_path(evlog_path(d->store.events), false, &s->error) < 0 ||
	                compact_store_at_path(evlog_path(d->outbox.events), true, &s->error) < 0;
}

static void on_stores_compacted(uv_work_t *work, int status)
{
	struct vigild *d = work->data;

	(void)status;
	d->compactor.is_busy = false;
	if (d->compactor.has_failed)
		vigild_log_error(d, LOG_WARN, "cannot remove old events; retrying tomorrow",
		                 &d->compactor.error);
}

void compactor_start(struct vigild *d)
{
	struct daily_compactor *s = &d->compactor;

	if (s->is_busy)
		return;
	s->work.data = d;
	s->is_busy = uv_queue_work(&d->service.serve.loop, &s->work, compact_stores_on_worker,
	                           on_stores_compacted) == 0;
}
