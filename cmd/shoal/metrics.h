/* metrics: declarations shared by the files of `shoal metrics`. */
#ifndef SHOAL_CMD_SHOAL_METRICS_H
#define SHOAL_CMD_SHOAL_METRICS_H

#include "shoal.h"

struct gauge {
	const char *name, *help;
};

/*
 * Adds a sample to the output.  Gauges may get their samples in any order.  `labels` holds
 * alternating names and values, and ends with NULL.
 */
void gauge_put(struct gauge *g, double value, const char *const *labels);

/* Raises *age_s to the age of the time.  Returns false if the text is not a time. */
bool raise_age(int64_t *age_s, struct span time, int64_t now_ns);

/* Appends the gauges of sagas and jobs, from the output of `sagarun list --summary`. */
void put_saga_metrics(const char *store, const char *listing);

#endif
