/*
 * id: positions on the ring, and arithmetic on them.
 *
 * Pure.  An id is a 256-bit number, and the ring wraps around from the largest id to 0. The ids of
 * nodes, values and names are BLAKE2b-256 hashes.  Therefore a position cannot be chosen except by
 * brute force, a value can be verified against its id, and `b2sum -l 256` prints the id of a value.
 *
 * Distances and intervals run clockwise, that is, towards larger ids.
 */
#ifndef SHOAL_CHORDD_ID_H
#define SHOAL_CHORDD_ID_H

#include <stddef.h>
#include <stdint.h>

#include "base/span.h"

#define CHORD_ID_BYTES 32
#define CHORD_ID_BITS  256
#define CHORD_ID_TEXT  64 /* Length of an id in hex digits. */

/* A 256-bit id.  The most significant word comes first, and each word is in host byte order. */
struct chord_id {
	uint64_t w[4];
};

/* Returns the id of an immutable value, which is the hash of its bytes. */
struct chord_id chord_id_of_value(struct span bytes);

/*
 * Returns the id of a node, which is the hash of its public key and `place`.  Different values of
 * `place` give one node several positions on the ring.
 */
struct chord_id chord_id_of_node(const unsigned char public_key[32], uint16_t place);

/* Convert an id to and from 32 big-endian bytes, so that memcmp() orders the bytes like the ids. */
void chord_id_to_bytes(unsigned char to[CHORD_ID_BYTES], const struct chord_id *id);
struct chord_id chord_id_from_bytes(const unsigned char from[CHORD_ID_BYTES]);

struct chord_id_text {
	char text[CHORD_ID_TEXT + 1];
};

struct chord_id_text chord_id_format(const struct chord_id *id);
/* Returns 0, or -1 unless the text is exactly 64 lower-case hex digits. */
int chord_id_parse(struct span text, struct chord_id *ret);

/* Returns id + 2^exponent, modulo 2^256.  The exponent must be less than 256. */
struct chord_id chord_id_add_pow2(const struct chord_id *id, unsigned exponent);

static inline bool chord_id_equal(const struct chord_id *a, const struct chord_id *b)
{
	return a->w[0] == b->w[0] && a->w[1] == b->w[1] && a->w[2] == b->w[2] && a->w[3] == b->w[3];
}

static inline bool chord_id_less(const struct chord_id *a, const struct chord_id *b)
{
	for (int i = 0; i < 3; i++)
		if (a->w[i] != b->w[i])
			return a->w[i] < b->w[i];
	return a->w[3] < b->w[3];
}

/*
 * Returns true if x lies in the open interval (a, b), going clockwise.  If a equals b, the interval
 * contains every id except a (Zave, "How to Make Chord Correct", section III).
 */
static inline bool chord_between(const struct chord_id *a, const struct chord_id *x,
                                 const struct chord_id *b)
{
	if (chord_id_less(a, b))
		return chord_id_less(a, x) && chord_id_less(x, b);
	return chord_id_less(a, x) || chord_id_less(x, b);
}

/*
 * Returns true if the node `me`, whose predecessor is `pred`, owns the key: the key lies in (pred,
 * me].
 */
static inline bool chord_owns(const struct chord_id *pred, const struct chord_id *me,
                              const struct chord_id *key)
{
	return chord_id_equal(key, me) || chord_between(pred, key, me);
}

/* Returns the clockwise distance from a to b. */
static inline struct chord_id chord_id_distance(const struct chord_id *a, const struct chord_id *b)
{
	struct chord_id d;
	uint64_t borrow = 0;

	for (int i = 3; i >= 0; i--) {
		uint64_t diff = b->w[i] - a->w[i];

		d.w[i] = diff - borrow;
		borrow = b->w[i] < a->w[i] || diff < borrow;
	}
	return d;
}

/* Returns the base-2 logarithm of the distance from a to b, rounded down, or 0 if a equals b. */
static inline unsigned chord_octave(const struct chord_id *a, const struct chord_id *b)
{
	const struct chord_id d = chord_id_distance(a, b);

	for (unsigned i = 0; i < 4; i++)
		if (d.w[i] != 0)
			return 255 - 64 * i - (unsigned)__builtin_clzll(d.w[i]);
	return 0;
}

#endif
