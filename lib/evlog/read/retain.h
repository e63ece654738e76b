/*
 * retain: retention rules, which limit how much of a stream is kept.
 *
 * A rule is an event of type RETAIN_TYPE in the stream RETAIN_STREAM.  For each selector, the
 * newest rule is in force.  Only the most specific selector applies to a stream.  The events
 * that a rule excludes are hidden at once when the stream is read by name (read.h), and are removed
 * from the log by evlog_compact() (shrink.h).  The newest event of a stream is always kept.
 *
 * The data of a rule lists only the limits that are set.  A rule without limits cancels the
 * previous rule for its selector.
 *
 *	{"selector":"order-*","max_age":"30d","max_count":1000,"before":"12"}
 */
#ifndef SHOAL_EVLOG_READ_RETAIN_H
#define SHOAL_EVLOG_READ_RETAIN_H

#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/span.h"
#include "evlog/store/store.h"

#define RETAIN_STREAM "$retain"
#define RETAIN_TYPE   "evlog.retain"

struct retain_rule {
	/*
	 * The streams that the rule applies to: STREAM or PREFIX*.  See evlog_selector_matches().
	 */
	struct span selector;
	struct span max_age; /* The age limit as the user typed it, or empty for no limit. */
	uint64_t max_age_ns;
	/* Keep only this many newest events of each stream.  0 means no limit. */
	uint32_t max_count;
	uint32_t before; /* Keep only the events from this version on.  0 means no limit. */
};

/* Appends a rule as JSON, in the form that its event stores as data. */
void retain_rule_put_json(struct buf *data, const struct retain_rule *rule);

/* Returns true for the streams to which no rule applies: sagas, and most internal streams. */
bool retain_is_exempt(struct span stream);

/*
 * Callback for evlog_each_rule(), which visits the rules in force, newest first, until the callback
 * returns a value other than 0.
 */
typedef int retain_fn(const struct retain_rule *rule, void *arg, struct err *e);
int evlog_each_rule(struct evlog *s, retain_fn *fn, void *arg, struct err *e);

#endif
