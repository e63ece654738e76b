/*
 * contents: hashes a file or directory for the cache key.
 *
 * The stamps of the files (inode, size, mtime and ctime) are hashed separately.  They are not part
 * of the cache key, but show later whether a file was written.
 */
#ifndef SHOAL_CMD_DCACHE_CONTENTS_H
#define SHOAL_CMD_DCACHE_CONTENTS_H

#include <sys/stat.h>

#include "base/err.h"
#include "base/hash.h"
#include "base/span.h"
#include "os/spool.h"

#define STAMP_TICK_S 2 /* The coarsest resolution of file timestamps, in seconds. */

enum contents_mode {
	CONTENTS_KEY,
	CONTENTS_MTIMES, /* Hash sizes and modification times in place of contents. */
	CONTENTS_STAMPS, /* Hash only the stamps, without reading regular files. */
	CONTENTS_RECHECK /* Hash the contents again, treating the files in `outputs` as empty. */
};

struct contents_walk {
	enum contents_mode mode;
	bool has_execute_bit;   /* Also hash whether each file is executable, as git does. */
	struct stat outputs[2]; /* Our standard output and error, whose stamps are ignored. */
	struct hash_blake2b stamps;
	int64_t changed_s; /* The latest ctime of any file. */
	uint64_t size;     /* Number of bytes that the last call has read. */
	uint32_t mentions; /* The stamp variables that those bytes mention. */
	/* CONTENTS_MTIMES: from this wall-clock time on, any write changes a modification time. */
	int64_t settled_ns;
};

/* Initializes `outputs` and `stamps`. */
void contents_begin(struct contents_walk *w);
bool contents_is_own_output(const struct contents_walk *w, const struct stat *st);

/*
 * Hashes the contents of the descriptor `from`, and copies them to `to` unless that is NULL.  `st`
 * is the status of the file, or NULL if the caller does not have it.
 */
int contents_hash(struct contents_walk *w, int from, const struct stat *st, struct spool *to,
                  unsigned char ret[HASH_BLAKE2B_LEN], struct err *e);

/*
 * Hashes the size and modification time of a file, or those of a directory and of everything in it.
 * w->mode must be CONTENTS_MTIMES.  *ret_stat gets the file's status, or zeros if it is missing.
 */
int contents_hash_mtimes(struct contents_walk *w, const char *path, struct stat *ret_stat,
                         unsigned char ret[HASH_BLAKE2B_LEN], struct err *e);

/* Adds the stamp of the link itself if the path is a symbolic link. */
void contents_stamp_link(struct contents_walk *w, const char *path);

/* Returns the length of the whole components with which both paths begin. */
size_t common_directory_length(const char *a, const char *b);

bool is_same_file(const struct stat *a, const struct stat *b);

#endif
