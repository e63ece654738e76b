/*
 * grant: the rights of a daemon's client, and the keys to which they apply.
 *
 * Pure.  A grant with prefixes is called limited.  It covers the keys that begin with a prefix, and
 * the keys in which dlock, bulkhead and ratelimit keep the names that begin with it.
 */
#ifndef SHOAL_DAEMON_GRANT_H
#define SHOAL_DAEMON_GRANT_H

#include "base/buf.h"
#include "base/err.h"
#include "base/span.h"

/* Maximum length of the prefixes of a grant, in the form of struct grant. */
#define GRANT_PREFIXES_MAX 3072

/* A right includes those before it, except that reading does not include pings and additions. */
enum grant_right { GRANT_NOTHING, GRANT_PING, GRANT_ADD, GRANT_READ, GRANT_WRITE, GRANT_ADMIN };

/* The spans are borrowed from the table of tokens, so a grant must not outlive a callback. */
struct grant {
	enum grant_right right;
	/* The client has sent a token.  If `right` is GRANT_NOTHING, it is invalid. */
	bool is_token;
	struct span name; /* The token's name, or else a phrase such as "the cluster key". */
	/* Words such as "write:shop/ read:shared/", or empty if the right applies to all keys. */
	struct span prefixes;
};

/* Returns "read", "write" and so on, or the right with that name, or else GRANT_NOTHING. */
const char *grant_right_name(enum grant_right right);
enum grant_right grant_right_by_name(struct span name);

/* Removes the next word from *line and returns it, or an empty span at the end of the line. */
struct span grant_next_word(struct span *line);
/*
 * Removes the next prefix from *prefixes, and returns its right, or GRANT_NOTHING at the end or for
 * an invalid word.
 */
enum grant_right grant_next_prefix(struct span *prefixes, struct span *ret);

/* Fails with EINVAL unless the prefixes are valid and fit the right.  Quotes nothing from them. */
int grant_check(const struct grant *g, struct err *e);

/* Returns true if g has the right for at least some keys. */
bool grant_has_right(const struct grant *g, enum grant_right needed);
/* Returns true if g has the right for `key`, and so for every key that begins with `key`. */
bool grant_has_key(const struct grant *g, enum grant_right needed, struct span key);

/*
 * Appends the JSON fields "Name", "Right", "Read" and "Write".  The last two list the prefixes that
 * g may read and write, without overlaps.  The prefix "" stands for all keys.
 */
void grant_put_json(struct buf *to, const struct grant *g);

#endif
