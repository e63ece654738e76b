/* redis_scan: lists the keys with a prefix, on a single server or on all primaries of a Cluster. */
#ifndef SHOAL_NET_REDIS_REDIS_SCAN_H
#define SHOAL_NET_REDIS_REDIS_SCAN_H

#include "net/redis/redis_links.h"

#define REDIS_SCAN_BYTES_MAX (64u << 20) /* Maximum total length of the listed keys. */

struct redis_keys {
	const char **key; /* Sorted, and without duplicates. */
	size_t count;
	struct buf text;
	char prefix[REDIS_KEY_PREFIX_MAX + 16]; /* The URL's prefix, followed by the tool's. */
	int64_t timeout_ns;
};

/*
 * Lists the keys that begin with the URL's prefix and the tool's `prefix`.  Keys with a NUL are
 * left out, and so are keys with a comma, which tools use for their own records.  The server reads
 * all keys of the database, so this is not for periodic work, and the timeout applies to each of
 * many requests.  Fails like redis_links_run(), or with EBADMSG, EMSGSIZE or ENOMEM.  The caller
 * calls redis_keys_done() even after a failure.
 */
int redis_scan(struct redis_links *l, const char *prefix, int64_t timeout_ns,
               struct redis_keys *ret, struct err *e);
void redis_keys_done(struct redis_keys *keys);

/*
 * Returns the reply of a script without arguments for key i, or NULL with the error of
 * redis_links_run().  Call it for each key in order, without other requests in between, because one
 * request fetches the replies for many keys.
 */
const redisReply *redis_scan_reply(struct redis_links *l, const struct redis_keys *keys, size_t i,
                                   const char *script, struct err *e);

#endif
