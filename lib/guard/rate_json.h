/*
 * rate_json: encodes a rate limit as a JSON value, for a store that several machines share.
 *
 *	{"interval_ns":"2000000000","burst":1,"next_ns":"...","next_wall_ns":"...",
 *	 "taken":"7","clock":"UUID"}
 *
 * Pure.  `clock` is rate.boot_id, and is omitted if that is zero.
 */
#ifndef SHOAL_GUARD_RATE_JSON_H
#define SHOAL_GUARD_RATE_JSON_H

#include "base/buf.h"
#include "base/span.h"
#include "guard/rate.h"

void rate_to_json(struct buf *to, const struct rate *r);

/*
 * Parses the JSON form of a rate limit, and returns false if it is invalid.  *ret gets a valid
 * checksum, and must be passed to rate_validate() like a state that was read from a file.
 */
bool rate_from_json(struct span value, struct rate *ret);

#endif
