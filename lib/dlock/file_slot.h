/*
 * file_slot: encodes a fencing token and the description of its holder as a fixed-size line of
 * text, called a slot.
 *
 *	dlock1 00000000000000000012 1c0ffee5 {"name":"nightly",...}            LF
 *
 * A lock file has two slots that are written alternately, so that a power loss during one write
 * leaves the other slot intact.  A slot has SLOT_SIZE bytes and is padded with spaces.  The
 * checksum (CRC-32C) covers the printed token and everything after the checksum.
 *
 * Pure.
 */
#ifndef SHOAL_DLOCK_FILE_SLOT_H
#define SHOAL_DLOCK_FILE_SLOT_H

#include <stddef.h>
#include <stdint.h>

#include "base/span.h"

#define SLOT_SIZE       4096u
#define SLOT_HEAD       37u /* Number of bytes before the holder's description. */
#define SLOT_HOLDER_MAX (SLOT_SIZE - SLOT_HEAD - 1)

/* Encodes a slot.  `holder` is text of at most SLOT_HOLDER_MAX bytes, without a newline. */
void slot_encode(char to[SLOT_SIZE], uint64_t token, struct span holder);

/*
 * Decodes a slot, and returns false if it is invalid.  *ret_holder points into `from` and excludes
 * the padding.
 */
bool slot_decode(const char from[SLOT_SIZE], uint64_t *ret_token, struct span *ret_holder);

/*
 * Returns true if these bytes could be what a power loss left of a file's first slot: they start
 * like a slot, or with the zeros of sectors that were never written.
 */
bool slot_may_be_torn(struct span from);

#endif
