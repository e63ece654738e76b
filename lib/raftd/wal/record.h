/*
 * record: the encoding of a log's segments (raftd-format(5), version 1).
 *
 * Pure.  A segment consists of a header of WAL_HEAD_LEN bytes, consecutive records aligned to 8
 * bytes, and zeros.  Numbers are little-endian.  A record has this layout:
 *
 *	off len  field
 *	  0   4  CRC32C of the bytes [4, 32), seeded with the log's salt
 *	  4   4  length, without the zero padding to a multiple of 8
 *	  8   4  chain: the first CRC of the previous record, or that of the segment header
 *	 12   4  CRC32C of the bytes [32, length), seeded with the salt
 *	 16   8  sequence number; records and segment headers are numbered consecutively
 *	 24   4  lag: sequence - 1 - the last sequence that was durable at the time of writing
 *	 28   1  type
 *	 29   1  version, 1
 *	 30   2  the type and version of an entry, or 0 in other records
 *	 32      ENTRY:    index 8, term 8, clock 8, data
 *	         HARD:     term 8, vote 8
 *	         TRUNCATE: index 8 and term 8 of the last entry that remains
 *	         RESET:    index 8 and term 8 of the position after which the log restarts
 *	         BEGIN:    number 8 of the first segment that is needed; index 8 and term 8
 *	                   of the snapshot that replaces the earlier segments
 *	         SEAL:     empty; the log continues in the next segment
 *	         MARK:     empty; only records its lag
 *
 * The CRC and the length share an aligned 8-byte unit, which no disk tears.  The CRC at offset 0
 * covers the chain and the data CRC, so each record can be validated alone and also confirms the
 * records before it.  The fixed part has its own CRC so that the cost of searching damaged bytes
 * does not depend on the lengths that they claim.
 */
#ifndef SHOAL_RAFTD_WAL_RECORD_H
#define SHOAL_RAFTD_WAL_RECORD_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "raftd/raft/entry.h"

#define WAL_FORMAT_VERSION 1u

#define WAL_HEAD_LEN       128u
#define WAL_RECORD_FIXED   32u
#define WAL_RECORD_ALIGN   8u
#define WAL_ENTRY_FIXED    (WAL_RECORD_FIXED + 24u)
#define WAL_RECORD_MAX     (WAL_ENTRY_FIXED + RAFT_ENTRY_MAX)
#define WAL_RECORD_VERSION 1u

enum wal_record_type {
	WAL_ENTRY = 1,
	WAL_HARD,
	WAL_TRUNCATE,
	WAL_RESET,
	WAL_BEGIN,
	WAL_SEAL,
	WAL_MARK
};

struct wal_record {
	uint8_t type;
	uint8_t version;
	uint32_t len;  /* Length without padding. */
	uint32_t crc;  /* CRC of the fixed part. */
	uint32_t prev; /* CRC of the previous record. */
	uint64_t seq;
	/*
	 * The sequence number that was known to be durable when this record was written, or 0 if
	 * unknown.
	 */
	uint64_t durable;
	struct raft_entry entry; /* For WAL_ENTRY.  The data is borrowed from the input. */
	uint64_t term, vote;     /* For WAL_HARD. */
	struct raft_point point; /* For WAL_TRUNCATE, WAL_RESET and WAL_BEGIN. */
	uint64_t segment;        /* For WAL_BEGIN. */
};

/* The salt, previous CRC and sequence number that the log's next record must have. */
struct wal_chain {
	uint32_t salt;
	uint32_t prev;
	uint64_t seq; /* Sequence number of the next record. */
};

enum wal_record_result {
	WAL_RECORD_OK,
	WAL_RECORD_BAD, /* No valid record of this log starts here. */
	/* The record is intact, but has a type or version that this code does not know. */
	WAL_RECORD_UNKNOWN
};

/* Returns the encoded size of a record, including padding.  Only uses `type` and entry.data.len. */
size_t wal_record_size(const struct wal_record *r);

/*
 * Encodes a record into `b` and advances the chain, even if `b` is out of memory.  Uses `type`,
 * `durable` and the fields of that type, and asserts that they are within their limits.
 */
void wal_record_put(struct buf *b, struct wal_chain *chain, const struct wal_record *r);

/*
 * Decodes the record at `p`, reading at most `n` bytes.  For an unknown record, only the fields
 * from `type` to `durable` are set.  The caller must check with `prev` and `seq` that the record
 * continues the chain.
 */
enum wal_record_result wal_record_get(const char *p, size_t n, uint32_t salt, struct wal_record *r);

/* Checks and decodes only the fixed part of a record.  Returns true if it is valid. */
bool wal_record_peek(const char *p, size_t n, uint32_t salt, struct wal_record *r);

/* Returns the distance from the start of this record to the start of the next record. */
static inline size_t wal_record_padded_len(const struct wal_record *r)
{
	return (r->len + (size_t)WAL_RECORD_ALIGN - 1) & ~((size_t)WAL_RECORD_ALIGN - 1);
}

/*
 * The header of a segment.  It acts as the first record of the segment's chain, but has its own
 * format.  It names the cluster and node that own the log, and repeats the log's state so that
 * earlier segments can be deleted.  The first 16 bytes are the same in every version.
 *
 *	  0   8  "shoalwal"          56   8  number of the segment
 *	  8   4  version             64   8  number of the first segment that is needed
 *	 12   4  CRC32C of [0, 12)   72   8  current term
 *	 16   4  CRC32C of [20, 128) 80   8  vote
 *	 20   4  previous CRC        88   8  index of the log's last entry
 *	 24   8  sequence            96   8  term of that entry
 *	 32   8  durable sequence   104   8  index of the last snapshot
 *	 40   8  cluster            112   8  term of that snapshot
 *	 48   8  node               120   4  the log's salt
 *	                            124   4  0
 */
struct wal_header {
	/* The header's CRC, which the next record chains to.  Set by both encoding and decoding. */
	uint32_t crc;
	uint32_t prev;
	uint32_t salt;
	uint64_t seq;
	uint64_t durable;
	uint64_t cluster;
	uint64_t node;
	uint64_t segment;
	uint64_t first;
	uint64_t term, vote;
	struct raft_point last;
	struct raft_point snapshot;
};

enum wal_head_result {
	WAL_HEAD_OK,
	WAL_HEAD_BAD,
	WAL_HEAD_NEWER /* The first 16 bytes are valid, but name another format version. */
};

void wal_header_put(char p[WAL_HEAD_LEN], struct wal_header *h);
enum wal_head_result wal_header_get(const char *p, size_t n, struct wal_header *h);

#endif
