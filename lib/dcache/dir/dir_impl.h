/*
 * dir_impl: the internals of the store in a directory.
 *
 * The directory belongs to one user, and only that user can write it.  It may contain other files
 * of that user, which are never changed.  Each file of the store is written completely and then
 * renamed.  Its modification time is its expiry time, or 0 for never.
 *
 *	a-ID            a cached result (dcache/result.h) and its archive, or an empty file if
 *	                the result was removed while it was being computed
 *	v-HASH          a plain value after a header of VALUE_HEAD_LEN bytes; for listings,
 *	                its key is in the xattr(7) DIR_KEY_ATTRIBUTE, where supported
 *	t-TAG           the number of a tag
 *	lock            an empty file whose byte locks are the leases
 *	.dcache-size    the size of the store, and the time of the last cleanup
 *	.dcache-size.2  replaces .dcache-size if an unrelated file has that name
 */
#ifndef SHOAL_DCACHE_DIR_DIR_IMPL_H
#define SHOAL_DCACHE_DIR_DIR_IMPL_H

#include "dcache/store.h"
#include "os/file.h"

#define DIR_NAME_SIZE   (2 + CACHE_TAG_MAX + 1)
#define DIR_FILE_MODE   0600
/* Default size limit, unless the URL specifies another. */
#define DIR_SIZE_MAX    (UINT64_C(1) << 30)
#define DIR_SIZE_MIN    (UINT64_C(1) << 20)
#define DIR_FILE_COST   4096 /* Overhead that each file adds to the size of the store. */
#define DIR_LOCK_MS     1000 /* Timeout for locks that are normally held for only microseconds. */
#define DIR_NEVER       0    /* The modification time of a file that never expires. */
#define DIR_VALUE_MAGIC "dcv1"
#define VALUE_HEAD_LEN  16

#define DIR_TAG_DIGITS_MIN 11 /* The number of a tag is a time in nanoseconds. */
#define DIR_KEY_ATTRIBUTE  "user.dcache.key"

struct dir_cache {
	struct cache cache;
	/* Descriptors of the directory and the lock file.  `lock` is -1 until it is needed. */
	int dir, lock;
	uint64_t size_max;
	const char *path;
	/* The id whose lease we hold.  It begins with NUL if we hold no lease. */
	char lease[CACHE_ID_LEN];
};

/* ---- dir_store.c */

/*
 * Rejects a directory that other users can write or replace, since they could plant results or
 * symbolic links in it.
 */
int dir_check_private(int dir, const char *path, struct err *e);

/* Opens the lock file, and creates it if necessary. */
int dir_open_lock(struct dir_cache *d, struct err *e);
/* Acquires the short lock that makes checking and replacing the file of an id atomic. */
int dir_lock_name(struct dir_cache *d, const char *id, struct err *e);
void dir_unlock_name(struct dir_cache *d, const char *id);

/* Returns the expiry time for a file that is to be kept for keep_ns, or DIR_NEVER if that is 0. */
int64_t dir_expiry_time(int64_t keep_ns);

/* ---- dir_file.c */

/*
 * Writes the parts, and the archive unless it is NULL, to a temporary file, and stores its name in
 * ret_temp.  The file is removed on error.
 */
int dir_write_temp(struct dir_cache *d, const char *name, const struct span *parts, size_t count,
                   const struct cache_archive *archive, int64_t until_ns,
                   char ret_temp[FILE_TEMP_MAX], struct err *e);
/* Renames a temporary file to its final name, replacing the old file. */
int dir_rename_temp(struct dir_cache *d, const char *temp, const char *name, struct err *e);

/* Fails with EMSGSIZE if a file of this size cannot fit into the store. */
int dir_check_size(const struct dir_cache *d, uint64_t size, struct err *e);

enum dir_file_kind { DIR_FOREIGN, DIR_RESULT, DIR_VALUE, DIR_TAG };

/* Classifies a file by its name, and reports whether it is a temporary file. */
enum dir_file_kind dir_classify_name(const char *name, bool *ret_is_temp);
/* Returns true if the name and the first bytes of a file show that the store has written it. */
bool dir_is_own_file(int dir, const char *name);
/* Returns true if a value consists of digits and is short enough to be a counter. */
bool dir_is_counter(int dir, const char *name);

/* ---- dir_cleanup.c */

/* Adds a new file to the size of the store, and occasionally removes expired and excess files. */
void dir_count_written(struct dir_cache *d, const char *name, uint64_t size);

int dir_list_results(struct cache *c, struct buf *ret, struct err *e);
int dir_stat(struct cache *c, struct buf *ret, int64_t deadline_ns, struct err *e);

/* ---- dir_values.c */

int dir_list_keys(struct cache *c, struct span prefix, struct buf *ret, struct err *e);
void dir_execute_ops(struct cache *c, struct cache_op *ops, size_t count, int64_t deadline_ns);

#endif
