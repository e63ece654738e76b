/* file_table: a sorted table of files with a hash of each, and the comparison of two tables. */
#ifndef SHOAL_CMD_DCACHE_FILE_TABLE_H
#define SHOAL_CMD_DCACHE_FILE_TABLE_H

#include <sys/stat.h>

#include "base/buf.h"
#include "base/hash.h"

struct file_record {
	/* Unlike the change time, this is not affected by chmod(2) and link(2). */
	uint64_t write_stamp;
	/* 0 if the file is so new that another write could leave its times unchanged. */
	uint64_t change_stamp;
	int64_t size;
	uint32_t kind;     /* Each user of a table defines its own kinds. */
	uint32_t mentions; /* For a source, the stamp variables that it mentions. */
	unsigned char sum[HASH_BLAKE2B_LEN];
};

struct file_table {
	/* Each record is followed by its name.  These bytes can be saved for the same host. */
	struct buf records;
	const char **names; /* Sorted pointers into `records`. */
	size_t count;
};

void file_table_add(struct file_table *t, const char *name, const struct file_record *record);
/*
 * Sets `names` after the last addition.  Of several records with the same name, the lowest kind is
 * used.  An incomplete record at the end is ignored.
 */
void file_table_index(struct file_table *t);
/* Frees the table, and leaves it empty. */
void file_table_done(struct file_table *t);

/* Returns the record with this name, or a record of zeros. */
struct file_record file_table_find(const struct file_table *t, const char *name);
/* Returns the union of the mentions of all files. */
uint32_t file_table_mentions(const struct file_table *t);
void file_table_hash(const struct file_table *t, unsigned char ret[HASH_BLAKE2B_LEN]);

/* Updates a record from the file's status.  Returns true if its sum must be computed again. */
bool file_record_update(struct file_record *record, const struct stat *st);

enum file_change {
	FILE_SAME,
	FILE_REWRITTEN, /* The file was written, but has the same contents. */
	FILE_CHANGED,
	FILE_ADDED,
	FILE_REMOVED
};

struct file_diff {
	const struct file_table *before, *after;
	size_t before_at, after_at;
	/* Set by file_diff_next().  The record of a table that lacks the file has only zeros. */
	const char *name;
	struct file_record old, now;
	enum file_change change;
};

/* Advances to the next name of either table, in sorted order.  Returns false after the last. */
bool file_diff_next(struct file_diff *d);
const char *file_change_name(enum file_change change);

#endif
