/*
 * trace_state: validates tracestate, the variable and header that accompanies a traceparent
 * (base/trace.h).
 *
 * Pure.  The value is a comma-separated list of KEY=VALUE members, in which other tracing systems
 * keep their own data.  Several tracestate headers form one list when they are joined by commas.
 */
#ifndef SHOAL_BASE_TRACE_STATE_H
#define SHOAL_BASE_TRACE_STATE_H

#include "base/buf.h"

#define TRACE_STATE_MEMBERS 32

/*
 * Appends the tracestate list in `text`, without empty members and without blanks around members.
 * Returns false and appends nothing if the list is NULL or empty, or if any part of it violates the
 * W3C standard.
 */
bool trace_state_put(struct buf *to, const char *text);

#endif
