/*
 * sources: a table of the files that --git adds to the cache key, with a hash of each file.
 *
 * The files themselves are hashed, because git's hashes do not describe what a command reads after
 * a filter such as LFS or autocrlf, or with assume-unchanged.  A file is not read again while its
 * status is the same as in an earlier table.  A submodule's recorded commit counts as a file whose
 * name contains that commit.
 */
#ifndef SHOAL_CMD_DCACHE_SOURCES_H
#define SHOAL_CMD_DCACHE_SOURCES_H

#include "base/hash.h"
#include "outputs.h"

struct source_table {
	struct buf records; /* For each file, its hashes and its name.  These bytes can be saved. */
	const char **names; /* Sorted pointers into `records`. */
	size_t count;
	struct buf outside_links; /* Names of links out of the repository, each with a NUL. */
};

struct source_scan {
	const char *const *paths; /* Ends with NULL. */
	struct span exclusions;   /* As for git_list_files(). */
	const struct output_list *outputs;
	const struct source_table *earlier;
	struct cache *lease; /* Is renewed during the scan, unless it is NULL. */
};

enum source_change {
	SOURCE_SAME,
	SOURCE_REWRITTEN, /* The file was written, but has the same contents. */
	SOURCE_CHANGED,
	SOURCE_ADDED,
	SOURCE_REMOVED
};

struct source_diff {
	const struct source_table *before, *after;
	size_t before_at, after_at;
	/* Set by source_diff_next(). */
	const char *name;
	enum source_change change;
};

/* Fills an empty table.  Fails if git lists no file for a path, or a file is unreadable. */
int source_table_scan(const struct source_scan *scan, struct source_table *ret, struct err *e);
/* Sets `names` from saved records.  An incomplete record at the end is ignored. */
void source_table_index(struct source_table *t);
void source_table_done(struct source_table *t);

/* Returns the table's own pointer to this name, or NULL. */
const char *source_table_find(const struct source_table *t, const char *name);
void source_table_hash(const struct source_table *t, unsigned char ret[HASH_BLAKE2B_LEN]);
/* Returns the first bytes of a file's hash.  `name` must be a table's own pointer. */
uint64_t source_short_hash(const char *name);
/*
 * Advances to the next file whose change is `least` or a later value of enum source_change.
 * Returns false after the last file.
 */
bool source_diff_next(struct source_diff *d, enum source_change least);
const char *source_change_name(enum source_change change);

/*
 * Fails if replacing an output by its copy below `stage` would change a tracked file, or delete a
 * file that git does not ignore.  Outputs are not in the key, so such a file may be a user's work.
 */
int check_restore_keeps_sources(int stage, const char *output, struct err *e);

#endif
