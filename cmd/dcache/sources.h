/*
 * sources: hashes the files of --git, the program, and the files that the arguments name.
 *
 * The files themselves are hashed, because git's hashes do not describe what a command reads after
 * a filter such as LFS or autocrlf, or with assume-unchanged.  A file is not read again while its
 * status is the same as in an earlier table.  A submodule's recorded commit counts as a file whose
 * name contains that commit.  Threads read the files of a long list, and end before a scan returns.
 */
#ifndef SHOAL_CMD_DCACHE_SOURCES_H
#define SHOAL_CMD_DCACHE_SOURCES_H

#include "outputs.h"

/* A command may write files of the last two kinds, and still be cached; see watched.c. */
enum source_kind {
	SOURCE_FIXED,   /* The program, or a file that git does not ignore. */
	SOURCE_IGNORED, /* Also a file that a link outside the repository leads to. */
	SOURCE_ARGUMENT
};

struct source_scan {
	const struct cache_key *key;
	const struct file_table *earlier;
	struct cache *lease; /* Is renewed during the scan, unless it is NULL. */
};

/* Fills an empty table.  Fails if git lists no file for a path, or a fixed file is unreadable. */
int sources_scan(const struct source_scan *scan, struct file_table *ret, struct err *e);

/* Sets the sum of a file that is not read, from its identity and change time. */
void source_hash_status(struct file_record *record, const struct stat *st);

/* ---- arguments.c */

/* Adds the program and the files that its arguments name. */
void sources_add_command(const struct source_scan *scan, struct file_table *to);

/* Returns true for a path such as /dev/stdout or /dev/fd/3, whose file depends on the process. */
bool is_descriptor_path(const char *path);

#endif
