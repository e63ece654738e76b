/*
 * series_file: locks, reads and updates the file of a metric, which all processes of a user share.
 *
 *	if (series_file_open(&f, dir, "orders_total", true, &e) < 0) ...
 *	if (series_file_change(&f, &change, &e) == 0) ...
 *	if (series_file_close(&f, clock_boot_ns(), &e) < 0) ...
 *
 * The file is locked from open to close.  A change is written to the page cache at once, so it
 * survives the death of the process.  The file is synced by the first change that comes at least
 * SERIES_SYNC_NS after the last sync.
 */
#ifndef SHOAL_METRICS_SERIES_FILE_H
#define SHOAL_METRICS_SERIES_FILE_H

#include "metrics/series.h"

#define SERIES_ENDING  ".tally"
#define SERIES_SYNC_NS (5 * INT64_C(1000000000))

struct series_file {
	struct buf bytes; /* The file's contents, for the functions in series.h. */
	int fd;
	int dir; /* Descriptor of the store's directory; borrowed. */
	bool is_changed;
};

/*
 * Opens, locks and reads the file of a metric.  Fails with ENOENT if it does not exist and `create`
 * is not set, with EOPNOTSUPP on a network file system, with ETIMEDOUT if the lock is not free
 * within 30 seconds, or with SERIES_DAMAGED.  After a failure nothing is left open.
 */
int series_file_open(struct series_file *f, int dir, const char *name, bool create, struct err *e);

/*
 * Applies a change and writes it to the file.  Fails as series_apply() does, without changing
 * anything.
 */
int series_file_change(struct series_file *f, const struct series_change *c, struct err *e);

/*
 * Removes the series that have all the given labels.  Returns 1 if there were any, 0 if not, or -1
 * on error.
 */
int series_file_remove(struct series_file *f, struct span labels, struct err *e);

/*
 * Read and write the list of removals (series.h) of an open metric.  It is kept in a file of its
 * own, which the metric's lock protects and which is not synced.  If the file cannot be read, the
 * list is empty.
 */
void series_file_read_removals(const struct series_file *f, const char *name, struct buf *ret);
int series_file_write_removals(const struct series_file *f, const char *name,
                               const struct buf *removals, struct err *e);

/*
 * Removes a whole metric, even if its file is damaged.  Returns 1 if it existed, 0 if not, or -1 on
 * error.
 */
int series_file_remove_metric(int dir, const char *name, struct err *e);

/*
 * Unlocks and closes the file, and syncs it if it was changed and the last sync is too old.  The
 * file is closed even if this fails.
 */
int series_file_close(struct series_file *f, int64_t boot_ns, struct err *e);

/*
 * Appends all metrics in a directory to `to` in the Prometheus text format, except those whose
 * names are already in `to`.  Waits at most 0.1 s for each lock.  If a metric cannot be read, the
 * call fails but still appends the others.
 */
int series_files_put_text(int dir, struct buf *to, struct err *e);

#endif
