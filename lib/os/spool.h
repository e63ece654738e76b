/*
 * spool: stores bytes for later use, in memory at first and in an unnamed temporary file once they
 * grow large.
 *
 * Small outputs therefore need no temporary directory, and large outputs need little memory.
 */
#ifndef SHOAL_OS_SPOOL_H
#define SHOAL_OS_SPOOL_H

#include <stdint.h>
#include <sys/types.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/span.h"

#define SPOOL_MEMORY_MAX (4u << 20)

/* A zeroed spool is empty.  Only the member `size` is public. */
struct spool {
	uint64_t size;
	struct buf memory;
	bool has_file;
	int fd;
	struct span map; /* Memory mapping created by spool_view(). */
};

/* Uses the contents of a regular file; spool_done() closes the descriptor, also after a failure. */
int spool_from_file(struct spool *s, int fd, struct err *e);

/*
 * Appends all of the bytes, or none of them.  The file is created in $TMPDIR, by default /tmp.
 * After a failure the spool can still be read, but nothing more may be added.
 */
int spool_add(struct spool *s, struct span data, struct err *e);

/* Forgets the bytes after the first `size`.  The file of spool_descriptor() does not shrink. */
void spool_truncate(struct spool *s, uint64_t size);

/* Copies up to n bytes from the offset `at`.  Returns their number, which is 0 at the end. */
ssize_t spool_read(const struct spool *s, uint64_t at, char *p, size_t n, struct err *e);

/* Provides all bytes in one piece, valid until the spool changes.  Call it at most once. */
int spool_view(struct spool *s, struct span *ret, struct err *e);

/* Returns a descriptor with the contents; it belongs to the spool, and its offset is undefined. */
int spool_descriptor(struct spool *s, struct err *e);

void spool_done(struct spool *s);

#endif
