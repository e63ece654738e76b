/*
 * snapfile_impl: the format of a snapshot file (raftd-format(5), version 1), for lib/raftd/wal
 * only.
 *
 *	off len  field
 *	  0   8  "shoalsnp"            32   8  index
 *	  8   4  version               40   8  term
 *	 12   4  CRC32C of [0, 12)     48   8  clock
 *	 16   4  CRC32C of [20, 4096)  56   8  size of the stream
 *	 20   4  length of conf        64  32  BLAKE2b-256 of the stream
 *	 24   8  cluster              128      conf, then zeros
 *
 * A partly received file has only the first 8 bytes of the hash, followed by zeros.  The blocks
 * start at offset 4096. Each has SNAPFILE_BLOCK bytes, except that the last may be shorter, and is
 * followed by its CRC32C.  That CRC is seeded with the CRC of the index, the term and the block
 * number (8 bytes each; blocks count from 0).
 */
#ifndef SHOAL_RAFTD_WAL_SNAPFILE_IMPL_H
#define SHOAL_RAFTD_WAL_SNAPFILE_IMPL_H

#include "raftd/wal/snapfile.h"

#define SNAPFILE_HEAD 4096u
#define SNAPFILE_STEP (SNAPFILE_BLOCK + 4)

/* A local snapshot is synced after this many blocks (512 KiB). */
#define SNAPFILE_SYNC_EVERY 8u

/* Enough for a name such as "0000000000000001-0000000000000001.snap". */
#define SNAPFILE_NAME_MAX 48

#define SNAPFILE_SUFFIX      ".snap" /* Suffix of a committed snapshot. */
#define SNAPFILE_TMP_SUFFIX  ".tmp"  /* Suffix of a local snapshot that is being written. */
#define SNAPFILE_PART_SUFFIX ".part" /* Suffix of a snapshot that is being received. */

void snapfile_name(char name[SNAPFILE_NAME_MAX], struct raft_point at, const char *suffix);
bool snapfile_parse_name(const char *name, const char *suffix, struct raft_point *ret);

uint64_t snapfile_sum(const unsigned char hash[HASH_BLAKE2B_LEN]);

void snapfile_put_header(char head[SNAPFILE_HEAD], const struct snapfile_place *place,
                         const struct snapfile_meta *m);
/*
 * Decodes a snapshot header; ret->conf then points into `head`.  Fails with EBADMSG (damaged),
 * EPROTONOSUPPORT (newer format) or EXDEV (another cluster).
 */
int snapfile_get_header(const char head[SNAPFILE_HEAD], const struct snapfile_place *place,
                        struct snapfile_meta *ret, struct err *e);

/* Returns the CRC of block `number` of the snapshot at `at`, given the block's `n` bytes. */
uint32_t snapfile_crc(struct raft_point at, uint64_t number, const char *p, size_t n);

/* Returns the length of the file that stores a stream of `size` bytes. */
uint64_t snapfile_length(uint64_t size);

/* Returns the number of bytes in block `number` of a stream of `size` bytes. */
size_t snapfile_block_len(uint64_t size, uint64_t number);

#endif
