/*
 * pipe_line: parses the input lines of `dcache pipe` into requests, and formats their results as
 * JSON.
 *
 * Pure.  The lines are "get KEY", "set KEY TTL VALUE", "del KEY", "touch KEY TTL", "incr KEY N" and
 * "stat KEY", with one space between the words.  VALUE is the rest of the line, and is parsed as a
 * JSON string if it begins with a double quote.
 */
#ifndef SHOAL_DCACHE_PIPE_LINE_H
#define SHOAL_DCACHE_PIPE_LINE_H

#include "dcache/value.h"

/*
 * Parses a line, given without its newline.  The key and value point into the line or into
 * *storage, which must be empty and live as long as the request.  Fails with EINVAL.
 */
int pipe_line_parse(struct span line, struct cache_op *ret, struct buf *storage, struct err *e);

/* Appends the outcome of a request as a JSON line, {"key":...,"found":...,...}. */
void pipe_line_put_reply(struct buf *to, const struct cache_op *op);

#endif
