/*
 * snapshot_text: encodes and parses the file of a snapshot for snapshot.c.
 *
 * Pure.  The file has a header line with fixed columns and the stream's name, followed by the state
 * and an LF.  Numbers are hexadecimal.
 *
 *	off len
 *	  0   8  "evsnap1 "
 *	  8   8  CRC32C of all following bytes, seeded with the store's salt
 *	 17   8  version of the last folded event
 *	 26  12  sequence of that event
 *	 39  16  recorded time of that event
 *	 56   8  CRC32C of that event's data
 *	 65   8  first version of the stream that was not removed
 *	 74   8  length of the state
 *	 83  32  hash of the program
 *	116      STREAM LF STATE LF
 */
#ifndef SHOAL_EVLOG_READ_SNAPSHOT_TEXT_H
#define SHOAL_EVLOG_READ_SNAPSHOT_TEXT_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/span.h"

#define SNAPSHOT_PROGRAM_LEN 16
#define SNAPSHOT_HEX_LEN     ((size_t)2 * SNAPSHOT_PROGRAM_LEN)
#define SNAPSHOT_HEAD_MAX    (116u + 255u + 1) /* Longest header line, in bytes. */

struct snapshot_head {
	uint32_t version, first, data_crc, state_len;
	uint64_t seq, time_ns;
	/* The program's hash in hex.  The characters are not validated. */
	char program[2 * SNAPSHOT_PROGRAM_LEN];
	struct span stream; /* The stream's name (borrowed). */
};

/* Appends a whole snapshot file to *b.  The length comes from `state`; h->state_len is ignored. */
void snapshot_text_put(struct buf *b, const struct snapshot_head *h, struct span state,
                       uint32_t salt);

/*
 * Parses only the header line, without verifying the checksum.  Returns false if it is not a
 * snapshot header.
 */
bool snapshot_text_head(const char *p, size_t n, struct snapshot_head *ret);

/*
 * Parses and verifies a whole snapshot file.  Returns false if it is invalid.  The resulting spans
 * point into p.
 */
bool snapshot_text_get(const char *p, size_t n, uint32_t salt, struct snapshot_head *ret,
                       struct span *ret_state);

#endif
