/*
 * metrics: implements --metrics-file FILE, which writes metrics in the Prometheus text format for
 * node_exporter's textfile collector.
 *
 *	static const struct metric_name calls = {"breaker_calls_total", "How calls have ended."};
 *	metrics_add(&calls, 1, (const char *[]){"name", "api", "outcome", "ok", NULL});
 *	...
 *	metrics_write();
 *
 * Each process merges its values into the file under a lock and replaces the file as a whole, so
 * several tools can share one file.  Lines that are not metrics of a known type are dropped.  A
 * file that another program has corrupted thus starts over, which is safe because Prometheus allows
 * counters to reset to 0 at any time.
 */
#ifndef SHOAL_TOOL_REPORT_METRICS_H
#define SHOAL_TOOL_REPORT_METRICS_H

#include "tool/opt.h"

#define METRICS_OPTION(id)                                                               \
	{                                                                                \
		id, "metrics-file", "FILE", "file", "update Prometheus counters in FILE" \
	}

struct metric_name {
	const char *name; /* A name that ends in _total is a counter; any other is a gauge. */
	const char *help; /* A sentence for the HELP line. */
};

/*
 * Handles --metrics-file.  Exits with status 64 unless the argument can name a file.  Without this
 * option, the other functions do nothing.
 */
void metrics_option(const struct opts *o);
/* Returns the argument of --metrics-file, or NULL if it was not given. */
const char *metrics_path(void);

/*
 * Adds to a counter, or sets a gauge.  `labels` holds alternating names and values, and ends with
 * NULL.  Values may contain any bytes.
 */
void metrics_add(const struct metric_name *m, double value, const char *const *labels);

/* Merges the collected values into the file, and clears them.  A failure only prints a warning. */
void metrics_write(void);

#endif
