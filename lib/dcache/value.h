/*
 * value: requests for the plain values of a cache, and the rules for keys and tags.
 *
 * Pure.
 */
#ifndef SHOAL_DCACHE_VALUE_H
#define SHOAL_DCACHE_VALUE_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/span.h"

#define CACHE_KEY_MAX    250       /* Maximum bytes of a key, including its prefix. */
#define CACHE_OWN_KEY    "dcache:" /* Keys with this prefix are reserved for dcache itself. */
#define CACHE_VALUE_MAX  (64u << 20)
#define CACHE_PREFIX_MAX 64 /* Maximum bytes of the prefix of all keys. */

enum cache_verb { CACHE_GET, CACHE_SET, CACHE_DEL, CACHE_TOUCH, CACHE_INCR, CACHE_STAT };

/*
 * A request for a plain value.  A store receives several at once and executes them in order.  The
 * caller zeroes the result members beforehand, and frees value_got.
 */
struct cache_op {
	enum cache_verb verb;
	struct span key;
	struct span value; /* For CACHE_SET: the value, of at most CACHE_VALUE_MAX bytes. */
	/*
	 * For SET, TOUCH and INCR: the time to live, or 0 for no expiry.  INCR does not change the
	 * expiry time of an existing counter.
	 */
	int64_t ttl_ns;
	/* For CACHE_INCR: the amount to add.  A missing counter starts with this value. */
	uint64_t add;

	/* 1 for success or a hit, 0 if the key is missing, or -1 with the error in `err`. */
	int result;
	struct err err;
	struct buf value_got; /* The value that CACHE_GET has read. */
	uint64_t number; /* The new value after CACHE_INCR, or the size in bytes for CACHE_STAT. */
	int64_t left_ns; /* For CACHE_STAT: the time until expiry, or -1 for never. */
};

/*
 * These functions check that a user may use this key for a plain value, or this name for a tag.
 * They fail with EINVAL.
 */
int cache_check_key(struct span key, struct err *e);
int cache_check_tag(const char *name, struct err *e);

/* Checks that a text can precede all keys, or fails with EINVAL.  The empty text is valid. */
int cache_check_prefix(struct span prefix, struct err *e);

/* Like cache_check_key(), but the key must also be valid after the prefix. */
int cache_check_prefixed_key(struct span prefix, struct span key, struct err *e);

/* Returns true if the key begins with CACHE_OWN_KEY. */
bool cache_is_own_key(struct span key);

/* Returns the prefix followed by the key.  Together they have at most CACHE_KEY_MAX bytes. */
struct span cache_join_key(char to[CACHE_KEY_MAX], struct span prefix, struct span key);

/* Writes the first CACHE_ID_LEN hex digits of the hash of a text, without a NUL. */
void cache_put_hash(char *to, struct span text);

#endif
