/*
 * metric: validates and parses metric names, labels and values by the rules of Prometheus.
 *
 * Pure.  All functions fail with EINVAL.
 */
#ifndef SHOAL_METRICS_METRIC_H
#define SHOAL_METRICS_METRIC_H

#include <stddef.h>

#include "base/buf.h"
#include "base/err.h"

/* Maximum length of a metric's name, which is also used as a file name. */
#define METRIC_NAME_MAX   64
#define METRIC_LABELS_MAX 1024
#define METRIC_LABEL_MAX  32 /* Maximum number of labels of a series. */
#define METRIC_ABOUT_MAX  500
#define METRIC_BOUNDS_MAX 32

enum metric_type { METRIC_COUNTER = 1, METRIC_GAUGE, METRIC_HISTOGRAM };

/* Returns "counter", "gauge" or "histogram". */
const char *metric_type_name(enum metric_type type);

bool metric_is_name(const char *name);

/* Also checks that the names of counters, and only those, end in _total. */
int metric_check_name(const char *name, enum metric_type type, struct err *e);

/*
 * Checks a metric's description, which must be one non-empty line of UTF-8 of at most
 * METRIC_ABOUT_MAX bytes.
 */
int metric_check_description(const char *text, struct err *e);

/*
 * Parses arguments such as "shop=a", and appends the labels to `ret`, sorted by name, in the form
 * "shop" NUL "a" NUL.  A label with an empty value is omitted.
 */
int metric_parse_labels(char *const *words, size_t count, struct buf *ret, struct err *e);

/* Parses a finite decimal number.  Surrounding spaces, tabs and line ends are ignored. */
int metric_parse_value(const char *text, double *ret, struct err *e);

/*
 * Adds the ascending bucket bounds of a histogram, such as "0.1,1,10", to the `count` bounds that
 * `ret` has already.  Returns the new count, or -1 on error.
 */
int metric_add_bounds(const char *text, double ret[METRIC_BOUNDS_MAX], int count, struct err *e);

#endif
