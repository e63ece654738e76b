/*
 * consul_query: parses the query parameters common to all of Consul's HTTP API, and Go durations.
 *
 * Pure.  A flag is set if its name is present, whatever its value (`?recurse`, `?recurse=false`).
 * If a parameter is repeated, the first occurrence is used.  Unknown parameters, and names with an
 * invalid escape, are ignored.  An empty index, wait or max_stale counts as absent.
 */
#ifndef SHOAL_NET_HTTP_CONSUL_QUERY_H
#define SHOAL_NET_HTTP_CONSUL_QUERY_H

#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/span.h"

#define CONSUL_WAIT_DEFAULT_NS UINT64_C(300000000000)
#define CONSUL_WAIT_MAX_NS     UINT64_C(600000000000)

struct consul_query {
	struct span text; /* The whole query string as it was sent; borrowed. */
	uint64_t index;   /* Index for a blocking query, or 0 to not block. */
	uint64_t
	    wait_ns; /* CONSUL_WAIT_DEFAULT_NS if absent or 0, and at most CONSUL_WAIT_MAX_NS. */
	/* Maximum age of a stale read, or 0 for no limit.  A limit also sets `stale`. */
	uint64_t max_stale_ns;
	bool stale, consistent, pretty;
};

/*
 * Parses the common parameters of a query string.  Fails with EINVAL, and the message is then the
 * text of Consul's 400 reply, such as "Invalid wait time".
 */
int consul_query_parse(struct consul_query *ret, struct span text, struct err *e);

/* Returns true if the query has a parameter with this name. */
bool consul_query_has(const struct consul_query *q, const char *name);
/*
 * Appends the decoded value of a parameter to `to`.  Returns 1 if the parameter is present, 0 if it
 * is absent, or -1 with EINVAL (invalid escape) or ENOMEM.
 */
int consul_query_value(const struct consul_query *q, const char *name, struct buf *to,
                       struct err *e);
/*
 * Appends the whole query, sorted by name and with '=' after every name, as Consul quotes a query
 * in its messages.  Parameters with an invalid escape are left out.  Fails with ENOMEM.
 */
int consul_query_put_sorted(const struct consul_query *q, struct buf *to, struct err *e);

/*
 * Parses a Go duration: an optional sign, followed by "0" or by a sequence of numbers, possibly
 * fractional, with units (ns us µs ms s m h).  Negative durations are refused.  Fails with EINVAL,
 * or with ERANGE above 2^63 - 1 ns, using Go's error messages.
 */
int consul_duration_parse(struct span text, uint64_t *ret_ns, struct err *e);
/* Appends a duration as Go prints it, such as 1m30s, 15s or 1.5ms. */
void consul_duration_put(struct buf *to, uint64_t ns);

#endif
