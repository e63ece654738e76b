/*
 * id: creates, formats and parses UUIDs.
 *
 * Pure.  The caller supplies the time and the random bytes.  The text forms are not NUL-terminated.
 * They are written in lower case and accepted in either case (RFC 9562 section 4).
 */
#ifndef SHOAL_BASE_ID_H
#define SHOAL_BASE_ID_H

#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "base/err.h"

#define ID_LEN      16 /* Size of a binary UUID in bytes. */
#define ID_HEX_LEN  32 /* Length of a UUID as hex digits without hyphens. */
#define ID_UUID_LEN 36 /* Length of a UUID with hyphens (8-4-4-4-12). */

/*
 * Writes a version 7 UUID (RFC 9562 section 5.7), which consists of 48 bits of unix_ms and 74 of
 * the 80 given random bits.  UUIDs from different milliseconds sort by time, both as bytes and as
 * text.  UUIDs from the same millisecond are in random order.
 */
void id_uuid7(char to[ID_UUID_LEN], uint64_t unix_ms, const unsigned char random[10]);

/* Turns 16 random bytes into a version 4 UUID in place (RFC 9562 section 5.4). */
void id_make_uuid4(unsigned char id[ID_LEN]);

/*
 * Returns true if the text is a UUID in the form 8-4-4-4-12.  Any version and variant is accepted.
 */
bool id_is_uuid(const char *p, size_t len);

/*
 * Parses a UUID, given as 32 hex digits or as 36 characters with hyphens.  Fails with EINVAL
 * otherwise.
 */
int id_parse(const char *p, size_t len, unsigned char ret[ID_LEN], struct err *e);

/* Returns true if all bytes are zero, which is never the case for a generated UUID. */
static inline bool id_is_zero(const unsigned char id[ID_LEN])
{
	static const unsigned char zero[ID_LEN];

	return memcmp(id, zero, ID_LEN) == 0;
}

void id_put_hex(char to[ID_HEX_LEN], const unsigned char id[ID_LEN]);
void id_put_uuid(char to[ID_UUID_LEN], const unsigned char id[ID_LEN]);

#endif
