/*
 * series: the file format that stores all series of one metric, and operations on a copy of that
 * file in memory.
 *
 * The file consists of pages, and each write stays within one page.  If the writer is killed, the
 * kernel has therefore applied the write either completely or not at all.  The first page starts
 * with a struct series_head, which is followed by one record per series.  The first invalid record,
 * such as zeros, ends a page.  An empty file means that the metric does not exist.  Numbers are in
 * host byte order.
 *
 * Pure.
 *
 * `tally rm` empties the file but does not delete it, because another process may have opened it
 * and be waiting for the lock.  The next new series overwrites a damaged record.  A damaged header
 * is reported until the metric is removed.
 */
#ifndef SHOAL_METRICS_SERIES_H
#define SHOAL_METRICS_SERIES_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/span.h"
#include "metrics/metric.h"

#define SERIES_PAGE      4096
/*
 * Maximum number of series in a metric.  All further series are merged into one overflow series.
 * A gauge refuses them instead, because each value would overwrite that of another series.
 */
#define SERIES_MAX       1000
/* Maximum size of a file.  This is more than SERIES_MAX series can need. */
#define SERIES_BYTES_MAX (8u << 20)
/* The labels of the overflow series.  Their length is sizeof(SERIES_OVERFLOW). */
#define SERIES_OVERFLOW  "overflow\0true"
#define SERIES_UNSYNCED  INT64_MAX

/* Error codes for struct err. */
/* The existing metric has a different type or different bucket bounds. */
#define SERIES_MISMATCH 1601
#define SERIES_DAMAGED  1602 /* The file is damaged or is not a tally file. */
#define SERIES_FULL     1603

struct series_head {
	char magic[8];
	uint32_t type; /* A value of enum metric_type. */
	uint32_t bound_count;
	/*
	 * Time of the last sync by clock_boot_ns(), or SERIES_UNSYNCED if neither the file nor its
	 * directory entry has been synced.
	 */
	int64_t synced_ns;
	int64_t began_ns; /* Wall-clock time at which the metric was created. */
	double bounds[METRIC_BOUNDS_MAX];
	char about[736];
};

struct series_change {
	enum metric_type type;
	struct span labels; /* The labels of the series, encoded as by metric_parse_labels(). */
	/* The value to add to a counter, set in a gauge, or observe in a histogram. */
	double value;
	const char *about; /* A new description, or NULL to keep the current description. */
	const double *bounds;
	size_t bound_count; /* Number of bounds, or 0 to use the existing or default bounds. */
	int64_t now_ns;     /* The current wall-clock time. */
};

/*
 * A byte range that must be written to the file after a change.  If `len` is 0, there is nothing to
 * write.
 */
struct series_part {
	size_t at, len;
};

struct series_result {
	struct series_part head, record;
};

/*
 * Validates the bytes read from a file, and pads the last page with zeros.  Fails with
 * SERIES_DAMAGED.
 */
int series_check(struct buf *file, struct err *e);

/*
 * Applies a change to the file's bytes in memory, and reports the modified ranges in *ret.  Fails
 * with SERIES_MISMATCH, without changing anything, if the metric has a different type or different
 * bounds, and with SERIES_FULL if a gauge has no room for another series.
 */
int series_apply(struct buf *file, const struct series_change *c, struct series_result *ret,
                 struct err *e);

/*
 * Removes the series that have all the given labels from one page, and returns their number.  If it
 * is not 0, the caller must write the whole page.
 */
size_t series_remove(struct buf *file, size_t page, struct span labels);

static inline const struct series_head *series_head_of(const struct buf *file)
{
	return (const void *)file->data;
}

/*
 * An iterator over the series of a metric: for (struct series_item it = {0}; series_next(file,
 * &it);)
 */
struct series_item {
	struct span labels; /* The labels and values are borrowed from the file's bytes. */
	const double *values;
	int64_t updated_s; /* Unix time of the last update, or 0 if it is unknown. */
	size_t next;       /* Offset at which series_next() continues. */
};

bool series_next(const struct buf *file, struct series_item *it);

struct series_sum {
	size_t count; /* Number of matching series. */
	double value;
	/* The time of the latest update of any of these series, or 0 if it is unknown. */
	int64_t updated_s;
};

/* Adds up the series of a counter or gauge that have all the given labels. */
struct series_sum series_sum_matching(const struct buf *file, struct span labels);

/*
 * A series that is removed and created again counts from zero, so it needs a new start time.  The
 * metric's file has no room for that time.  A separate list of removals therefore holds a checksum
 * of the labels and the time of the removal, for the newest SERIES_REMOVALS_MAX series.
 */
#define SERIES_REMOVALS_MAX 4096

struct series_removal {
	uint64_t check;
	int64_t at_ns;
};

/* Adds the series that have all the given labels to a list of removals. */
void series_note_removals(struct buf *removals, const struct buf *file, struct span labels,
                          int64_t now_ns);

/* Returns the time since which the series with exactly these labels has been counting. */
int64_t series_start_ns(struct span removals, const struct buf *file, struct span labels);

/* Appends the metric in the Prometheus text format.  Appends nothing if it has no series. */
void series_put_text(const struct buf *file, const char *name, struct buf *to);
/* Also adds `label`, which is empty or has the form NAME="VALUE", to each sample. */
void series_put_labelled_text(const struct buf *file, const char *name, const char *label,
                              struct buf *to);

/* Takes the first label from *rest.  Both results end in a NUL.  Returns false at the end. */
bool series_next_label(struct span *rest, struct span *ret_name, struct span *ret_value);

#endif
