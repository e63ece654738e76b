/*
 * http_date: parses HTTP dates such as "Sun, 06 Nov 1994 08:49:37 GMT".
 *
 * Pure.  All three formats of RFC 9110 section 5.6.7 are accepted, and a day may have one digit.
 * A year of two digits is between 1969 and 2068.
 */
#ifndef SHOAL_NET_HTTP_HTTP_DATE_H
#define SHOAL_NET_HTTP_HTTP_DATE_H

#include <stdint.h>

#include "base/err.h"
#include "base/span.h"

/* Parses an HTTP date into nanoseconds since 1970. Fails with EBADMSG. */
int http_date_parse(struct span text, int64_t *ret_ns, struct err *e);

/*
 * Returns the delay that the value of a Retry-After header asks for, as seconds or as a date.
 * The result is 0 for a date before now_ns, at most INT64_MAX, and -1 for an invalid value.
 */
int64_t http_retry_after_ns(struct span value, int64_t now_ns);

#endif
