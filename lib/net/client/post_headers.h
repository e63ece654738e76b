/*
 * post_headers: additional request headers that a user supplies, usually with credentials.
 *
 * Pure.  No message repeats any of the input, because a malformed line may be a bare token.
 */
#ifndef SHOAL_NET_CLIENT_POST_HEADERS_H
#define SHOAL_NET_CLIENT_POST_HEADERS_H

#include "net/http/http.h"

#define POST_HEADERS_MAX 16

/*
 * A set of headers.  A zeroed struct is an empty set.  The owner wipes and frees `text` with
 * secret_done().
 */
struct post_headers {
	struct buf text;             /* The headers, each stored as NAME NUL VALUE NUL. */
	size_t at[POST_HEADERS_MAX]; /* Offset of each header's name in `text`. */
	size_t count;
};

/*
 * Adds a header, or replaces the header with the same name.  Fails with EINVAL if the name or value
 * is invalid, if the client sets that header itself, or if there are too many headers.
 */
int post_headers_set(struct post_headers *h, struct span name, struct span value, struct err *e);

/*
 * Adds a header for each line of the form "Name: value".  Skips empty lines and lines that begin
 * with '#'.
 */
int post_headers_read(struct post_headers *h, struct span lines, struct err *e);

/*
 * Returns header number i.  Its name and value are NUL-terminated, and borrowed until the set is
 * next changed.
 */
struct http_field post_headers_at(const struct post_headers *h, size_t i);

#endif
