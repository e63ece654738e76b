/*
 * archive: the files of a result (dcache run --output), as a compressed tar archive.
 *
 * A store keeps the archive directly after the result's blob, which records its size and hash.  It
 * is passed around as the end of a file, so that its size does not depend on the memory.
 */
#ifndef SHOAL_DCACHE_ARCHIVE_H
#define SHOAL_DCACHE_ARCHIVE_H

#include "dcache/result.h"

/* With the blob, this is still below the 5 GiB that one request can write to S3. */
#define CACHE_ARCHIVE_MAX UINT64_C(5000000000)

struct cache_archive {
	int fd; /* Meaningful only if `size` is not 0. */
	uint64_t at, size;
	/*
	 * A store that has to download the archive first passes the blob to this function, and
	 * skips the archive if it returns false.
	 */
	bool (*is_wanted)(void *arg, struct span blob);
	void *arg;
};

/*
 * Appends bytes to an archive that begins empty.  Its file has no name.  It is in the current
 * directory, which must have room for the unpacked files anyway, unlike /tmp.
 */
int cache_archive_add(struct cache_archive *a, struct span data, struct err *e);
void cache_archive_close(struct cache_archive *a);

/* Passes the archive to `each` in pieces, and stops if that returns -1. */
int cache_archive_each(const struct cache_archive *a,
                       int (*each)(void *arg, struct span piece, struct err *e), void *arg,
                       struct err *e);

/* Fails with EBADMSG unless the archive has the size and hash that its blob records. */
int cache_archive_verify(const struct cache_archive *a, const struct result_archive *expected,
                         struct err *e);

/*
 * For stores that hold a result in memory: these functions append the archive to the blob, and
 * move it out of the blob again.  Joining fails with EMSGSIZE above RESULT_BLOB_MAX.
 */
int cache_archive_join(struct buf *blob, const struct cache_archive *a, struct err *e);
int cache_archive_split(struct buf *blob, struct cache_archive *ret, struct err *e);

#endif
