/*
 * same: decides whether two events are duplicates of each other.
 *
 * Pure.  Two events with the same stream and id are the same event, unless both have explicit
 * sources and these differ.  CloudEvents identifies an event by source and id together, and
 * producers that use counters as ids all begin with the same numbers.  A source that begins with
 * "/evlog/" is the default that a store gave to an event without a source, and does not count as
 * explicit.  An event thus keeps its identity when its store is moved, copied or exported.
 *
 * A duplicate must also have the same type and data.  Data is compared as JSON values
 * (base/json/json_equal.h), because a retry may format the same value differently.
 */
#ifndef SHOAL_EVLOG_EVENT_SAME_H
#define SHOAL_EVLOG_EVENT_SAME_H

#include "base/err.h"
#include "base/span.h"

#define SAME_OWN_SOURCE "/evlog/"

/*
 * Returns true if the sources in two frames' attributes allow the events to be the same: the
 * sources are equal, or at least one event has no explicit source.
 */
bool same_source(struct span a, struct span b);

/*
 * Compares the DATA fields of two frames.  Returns 1 if they hold the same value, 0 if not, or -1
 * with ENOMEM.
 */
int same_data(struct span a, struct span b, struct err *e);

#endif
