/*
 * week: the history of a job for graphs, with one entry for each hour in which a run ended.
 *
 * Pure.  An entry has the least and the greatest sample of its hour.  A sample is the value of a
 * job that prints a number, and otherwise the duration of a run in seconds.  Adding a run twice
 * changes nothing, so events may be replayed.
 */
#ifndef SHOAL_VIGIL_TABLE_WEEK_H
#define SHOAL_VIGIL_TABLE_WEEK_H

#include <stdint.h>

#include "base/buf.h"
#include "base/span.h"

#define WEEK_HOURS   168
#define WEEK_HOUR_NS (3600 * INT64_C(1000000000))

struct week_hour {
	unsigned hour : 24; /* Hours since 1970, in UTC. */
	unsigned has_sample : 1;
	unsigned has_failed : 1; /* A run of this hour has failed. */
	float low, high;
};

/*
 * The entries are sorted by hour.  If the job has stopped running or its clock has jumped, some may
 * be outside the last week, so readers select them by their hour.
 */
struct week {
	struct week_hour *hours;
	uint32_t count; /* At most WEEK_HOURS. */
};

/* Returns an entry for one run.  `sample` is NULL if the run has no sample. */
struct week_hour week_make_hour(int64_t end_ns, const double *sample, bool has_failed);

/* Extends `to` by the samples and the failure of `from`.  Its hour stays the same. */
void week_merge_hour(struct week_hour *to, struct week_hour from);

/* Merges an entry, and drops those that are a week older.  If memory runs out, does nothing. */
void week_add(struct week *w, struct week_hour entry);
void week_done(struct week *w);

/* Appends the entries in base64.  As JSON numbers they would make a large table slow to save. */
void week_encode(struct buf *b, const struct week *w);
/* Merges the entries of week_encode().  Invalid text and invalid entries are ignored. */
void week_decode(struct week *w, struct span text);

#endif
