/*
 * archive_impl: the file names and tar structures that the archive reader and writer share.  Pure.
 */
#ifndef SHOAL_RAFTD_CONSUL_ARCHIVE_IMPL_H
#define SHOAL_RAFTD_CONSUL_ARCHIVE_IMPL_H

#include "base/hash.h"
#include "base/span.h"
#include "raftd/consul/archive.h"

/*
 * In POSIX ustar, headers and data occupy blocks of this size, and two zero blocks end the archive.
 */
#define TAR_BLOCK 512

struct tar_header {
	char name[100], mode[8], uid[8], gid[8], size[12], mtime[12], sum[8];
	char type, link[100], magic[6], version[2], owner[32], group[32];
	char major[8], minor[8], prefix[155], rest[12];
};

static_assert(sizeof(struct tar_header) == TAR_BLOCK, "a header is a block");

enum archive_file { FILE_META, FILE_STATE, FILE_SUMS, FILE_COUNT };

static inline const char *archive_name(enum archive_file f)
{
	static const char *const names[] = {"meta.json", "state.bin", "SHA256SUMS"};

	return names[f];
}

/* Returns the number of padding bytes that follow a file of `size` bytes. */
static inline size_t tar_padding(uint64_t size)
{
	return (TAR_BLOCK - size % TAR_BLOCK) % TAR_BLOCK;
}

/*
 * Returns the checksum of a tar header: the sum of its bytes, with the checksum field counted as
 * spaces.
 */
static inline unsigned tar_header_checksum(const struct tar_header *h)
{
	const unsigned char *p = (const unsigned char *)h;
	unsigned sum = 8 * ' ';

	for (size_t i = 0; i < sizeof(*h); i++)
		if (i < offsetof(struct tar_header, sum) || i >= offsetof(struct tar_header, type))
			sum += p[i];
	return sum;
}

/* Appends the SHA256SUMS line for a file. */
void archive_put_sum(struct buf *to, enum archive_file f,
                     const unsigned char hash[HASH_SHA256_LEN]);

#endif
