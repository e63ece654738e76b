/* http_range: selects the part of a value that a request's Range header asks for (RFC 9110). */
#ifndef SHOAL_NET_HTTP_HTTP_RANGE_H
#define SHOAL_NET_HTTP_HTTP_RANGE_H

#include <stdint.h>

#include "base/span.h"

struct http_range {
	unsigned
	    status; /* 200 for the whole value, 206 for a part, or another status for no bytes. */
	uint64_t from, to; /* The bytes to send, excluding `to`. */
};

/* A header that is missing, is invalid or has several ranges selects the whole value. */
struct http_range http_range_select(struct span header, uint64_t size);

#endif
