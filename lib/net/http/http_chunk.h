/*
 * http_chunk: parses a body in chunked transfer coding (RFC 9112 section 7.1).
 *
 * Pure.  Every line must end in CR LF, the data must have exactly the announced size, and a size
 * may contain only hex digits.  Extensions and trailers are skipped.  Together they may take up at
 * most HTTP_CHUNK_EXTRA_MAX bytes per body.
 */
#ifndef SHOAL_NET_HTTP_HTTP_CHUNK_H
#define SHOAL_NET_HTTP_HTTP_CHUNK_H

#include <stdint.h>
#include <sys/types.h>

#include "base/span.h"

#define HTTP_CHUNK_EXTRA_MAX 8192

struct http_chunks {    /* Zero-initialize this parser state before the first chunk. */
	uint64_t left;  /* Number of data bytes that remain in the current chunk. */
	uint32_t extra; /* Number of bytes of extensions and trailers so far. */
	uint8_t state;
};

/*
 * Parses up to n bytes, and returns the number consumed.  *ret_data is set to the body data at the
 * end of the consumed bytes, and may be empty.  Call this again until all input is consumed or
 * http_chunks_is_complete() is true.  Returns -1 for invalid input, with the reason in *ret_why.
 */
ssize_t http_chunks_feed(struct http_chunks *c, const char *p, size_t n, struct span *ret_data,
                         const char **ret_why);

/* Returns true if the size of a chunk has been parsed and c->left bytes of data come next. */
bool http_chunks_has_size(const struct http_chunks *c);
/* Returns true if the last chunk and the trailers have been parsed. */
bool http_chunks_is_complete(const struct http_chunks *c);

#endif
