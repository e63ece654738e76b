#include "node/disk.h"

#include <sys/statvfs.h>
#include <unistd.h>

#include "base/container_of.h"
#include "node/node.h"
#include "node/outdated.h"
#include "os/clock.h"
#include "os/rand.h"

#define COMPACT_INTERVAL_NS UINT64_C(100000000)
/* While a compaction runs, it has to keep up with a stream of large values. */
#define COMPACT_PAUSE_NS    UINT64_C(2000000)
#define COMPACT_STEP_BYTES  (4u << 20)
#define SPACE_INTERVAL_NS   UINT64_C(1000000000)

/* ---- Syncs. */

static void run_store_sync(uv_work_t *work)
{
	struct disk *d = work->data;

	d->sync_failed = chord_store_sync_run(d->store, &d->error) < 0;
}

static void on_store_sync_done(uv_work_t *work, int)
{
	struct disk *d = work->data;

	d->syncing = false;
	d->failed |= d->sync_failed;
	prometheus_add_time(&d->sync_times, (uint64_t)clock_mono_ns() - d->began_ns);
	if (d->failed)
		ring_node_fail(d->node, &d->error);
	else
		chord_store_sync_end(d->store);
	if (d->closing)
		chord_store_close(d->store);
}

static void start_store_sync(struct disk *d)
{
	if (d->syncing || d->failed || !chord_store_sync_begin(d->store))
		return;
	d->syncing = true;
	d->began_ns = (uint64_t)clock_mono_ns();
	d->work.data = d;
	if (uv_queue_work(d->node->cfg.loop, &d->work, run_store_sync, on_store_sync_done) != 0) {
		run_store_sync(&d->work);
		on_store_sync_done(&d->work, 0);
	}
}

/* Removes and calls the waiters whose records are among the first `durable` writes. */
static void notify_disk_waiters(struct disk *d, uint64_t durable)
{
	while (d->first != NULL && d->first->written <= durable) {
		struct disk_wait *w = d->first;

		d->first = w->next;
		if (d->first == NULL)
			d->last = &d->first;
		w->is_waiting = false;
		w->done(w);
	}
}

void disk_flush(struct disk *d)
{
	if (d->closing || d->failed)
		return;
	notify_disk_waiters(d, chord_store_get_stat(d->store).durable);
	start_store_sync(d);
}

/* ---- A full disk. */

/* A node that is not ready may get no more writes, so it has to test its disk itself. */
static void on_space_alarm(struct alarm *a)
{
	struct disk *d = container_of(a, struct disk, space_alarm);

	d->is_full = d->failed || !chord_store_has_space(d->store);
	if (d->is_full)
		alarms_set(&d->node->alarms, a, alarms_now() + SPACE_INTERVAL_NS);
	else
		log_event(d->node->cfg.log, LOG_INFO, "the disk has free space again", NULL, 0);
}

static void handle_write_error(struct disk *d, const struct err *e)
{
	if (!file_is_full(e)) {
		ring_node_fail(d->node, e);
	} else if (!d->is_full) {
		d->is_full = true;
		log_event(d->node->cfg.log, LOG_ERROR,
		          "the disk is full; free some space, " CHORD_DISK_FULL_ADVICE,
		          &(struct log_field){.name = "error", .text = e->msg}, 1);
		d->space_alarm.fire = on_space_alarm;
		alarms_set(&d->node->alarms, &d->space_alarm, alarms_now() + SPACE_INTERVAL_NS);
	}
}

/* ---- Records. */

int disk_put(struct disk *d, const struct chord_record *r, struct disk_wait *w)
{
	struct err e;
	int result = d->failed ? -1 : 0;

	if (!d->failed && !outdated_reject_copy(d->node, r))
		result = chord_store_put(d->store, r, &e);
	if (result < 0) {
		if (!d->failed)
			handle_write_error(d, &e);
		return -1;
	}
	chord_clock_observe(&d->node->clock, r->version.time);
	if (r->deleted)
		stale_note_deletion(&d->node->stale, r->expires_ms);
	if (w == NULL)
		return result;
	w->written = chord_store_get_stat(d->store).written;
	w->next = NULL;
	w->is_waiting = true;
	*d->last = w;
	d->last = &w->next;
	return result;
}

/* Logs an error and returns true if the store has found new damage since the last call. */
static bool log_new_disk_damage(struct disk *d)
{
	const struct chord_store_stat st = chord_store_get_stat(d->store);

	if (st.damaged == d->damaged)
		return false;
	log_event(d->node->cfg.log, LOG_ERROR, "records on this disk are damaged",
	          (const struct log_field[]){{.name = "places", .number = (int64_t)st.damaged}}, 1);
	d->damaged = st.damaged;
	return true;
}

bool disk_read(struct disk *d, const struct chord_id *id, struct buf *room,
               struct chord_record *ret)
{
	struct err e;
	int r = chord_store_read(d->store, id, room, ret, &e);

	/* The other nodes still have the damaged records, so make the replicator fetch them. */
	if (log_new_disk_damage(d))
		replicator_invalidate(&d->node->replicator);
	return r > 0;
}

const struct chord_entry *disk_find(const struct disk *d, const struct chord_id *id)
{
	const struct chord_entry *entry = chord_index_find(chord_store_index(d->store), id);

	return entry == NULL || chord_is_forgotten(entry->expires_ms, ring_node_wall_ms()) ? NULL
	                                                                                   : entry;
}

void disk_drop_older(struct disk *d, const struct chord_id *id, uint64_t time)
{
	const struct chord_entry *entry = disk_find(d, id);

	if (!d->failed && entry != NULL && chord_version_predates(&entry->version, time))
		chord_store_drop(d->store, id);
}

/* ---- Compaction, opening and closing. */

static void on_compact_alarm(struct alarm *a)
{
	struct disk *d = container_of(a, struct disk, compact_alarm);
	struct statvfs fs;
	bool is_urgent;
	int more = 0;
	struct err e;

	/*
	 * Some file systems report no size.  Root may also use the blocks that are reserved for it.
	 */
	if (fstatvfs(d->node->cfg.dir->records, &fs) == 0 && fs.f_blocks > 0)
		chord_store_set_free_space(
		    d->store, (uint64_t)(geteuid() == 0 ? fs.f_bfree : fs.f_bavail) * fs.f_frsize);
	if (!d->failed)
		more =
		    chord_store_compact_step(d->store, ring_node_wall_ms(), COMPACT_STEP_BYTES, &e);
	if (more < 0)
		handle_write_error(d, &e);
	/* Small records take far longer for each byte, and would delay the clients. */
	is_urgent = more > 0 && chord_store_has_large_values(d->store);
	alarms_set(&d->node->alarms, &d->compact_alarm,
	           alarms_now() + (is_urgent ? COMPACT_PAUSE_NS : COMPACT_INTERVAL_NS));
}

int disk_open(struct disk *d, struct ring_node *n, int dir, struct err *e)
{
	struct chord_store_config cfg = {.io = &io_os, .dir = dir};

	if (rand_bytes(&cfg.salt, sizeof(cfg.salt), e) < 0)
		return -1;
	d->node = n;
	d->last = &d->first;
	d->store = chord_store_open(&cfg, e);
	if (d->store == NULL)
		return -1;
	chord_clock_observe(&n->clock, chord_store_get_stat(d->store).newest);
	/*
	 * The ring is not open yet, and the replicator compares all records after startup anyway.
	 */
	(void)log_new_disk_damage(d);
	d->compact_alarm.fire = on_compact_alarm;
	alarms_set(&n->alarms, &d->compact_alarm, alarms_now() + COMPACT_INTERVAL_NS);
	return 0;
}

void disk_close(struct disk *d)
{
	if (d->store == NULL || d->closing)
		return;
	/*
	 * No replies are sent any more, but the waiters must be called so that they free their
	 * memory.
	 */
	notify_disk_waiters(d, UINT64_MAX);
	d->closing = true;
	if (!d->syncing)
		chord_store_close(d->store);
}
