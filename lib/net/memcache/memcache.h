/*
 * memcache: parses the replies of a memcached server.
 *
 * Pure.  The parser supports the replies to the meta commands (mg, ms, md, ma, mn), and to the
 * classic commands that dcache sends.  A reply is parsed only when it is complete, and its byte
 * spans point into the input.
 */
#ifndef SHOAL_NET_MEMCACHE_MEMCACHE_H
#define SHOAL_NET_MEMCACHE_MEMCACHE_H

#include <stdint.h>
#include <sys/types.h>

#include "base/err.h"
#include "base/span.h"

#define MEMCACHE_KEY_MAX   250
#define MEMCACHE_LINE_MAX  2048
#define MEMCACHE_VALUE_MAX (65u << 20)
#define MEMCACHE_STATS_MAX (256u << 10)

enum memcache_status {
	MEMCACHE_DONE, /* Success: the reply HD, or VA with a value. */
	MEMCACHE_MISS, /* The key was not found: the reply EN or NF. */
	/* The reply NS (not stored), or EX (another client changed the item first). */
	MEMCACHE_NOT_STORED,
	/* The reply ERROR, CLIENT_ERROR or SERVER_ERROR.  `line` has the reason. */
	MEMCACHE_REFUSED,
	MEMCACHE_STATS, /* Statistics.  `value` has lines of the form "STAT NAME VALUE". */
	MEMCACHE_OTHER, /* Any other reply, such as VERSION or OK.  Its text is in `line`. */
};

struct memcache_reply {
	enum memcache_status status;
	struct span line;  /* The first line of the reply, without its CR LF. */
	struct span flags; /* The flags in the reply to a meta command. */
	struct span value;
};

/*
 * Parses the first reply in `bytes`.  Returns its length, 0 if more input is needed, or -1 on error
 * (EBADMSG or EMSGSIZE).
 */
ssize_t memcache_parse_reply(struct span bytes, struct memcache_reply *ret, struct err *e);

/*
 * Returns true if the reply has the flag with this letter, and sets *ret to the text after the
 * letter.
 */
bool memcache_flag(const struct memcache_reply *r, char flag, struct span *ret);

/*
 * Returns the numeric value of a flag, or `otherwise` if the flag is missing or is not an unsigned
 * number.  For example, "t-1" means that the item never expires.
 */
uint64_t memcache_flag_number(const struct memcache_reply *r, char flag, uint64_t otherwise);

#endif
