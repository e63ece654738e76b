/* outputs: saves and restores the files and directories that --output names. */
#ifndef SHOAL_CMD_DCACHE_OUTPUTS_H
#define SHOAL_CMD_DCACHE_OUTPUTS_H

#include <sys/stat.h>

#include "dcache.h"
#include "os/proc/sig.h"

#define OUTPUTS_MAX 64

/*
 * Sorted paths of the form "./a/b", so that tar cannot take them for options.  None is in another.
 */
struct output_list {
	char *path[OUTPUTS_MAX];
	bool is_optional[OUTPUTS_MAX];
	size_t count;
	bool keeps_times; /* Restored files get their stored modification times. */
	const struct source_table *sources; /* The files of --git, or NULL. */
	/* Set by outputs_note_start(). */
	bool existed[OUTPUTS_MAX];
	struct timespec started; /* By the clock of the file system, or 0 if unknown. */
	int watches; /* An inotify descriptor for the old files in the outputs, or -1. */
	/* Set by outputs_check(). */
	bool is_missing[OUTPUTS_MAX];
	struct err omission; /* The warning about an undeclared file, which each hit repeats. */
};

/* ---- output_paths.c */

/* Parses the argument of --output, and exits if it is not below the current directory. */
void outputs_parse_option(struct output_list *list, const struct opts *o, bool is_optional);
/* Exits if an output contains this input or is a part of it. */
void outputs_check_input(const struct output_list *list, const char *input);

/* Returns the rest of `path` from its slash on if it is `dir` or below it, or else NULL. */
const char *path_below(const char *path, const char *dir);

/*
 * Opens the directory that contains an output, below `root` and without following links.  Sets
 * *ret_name to the last part of the path.
 */
int output_open_parent(int root, const char *path, bool creates, const char **ret_name,
                       struct err *e);

/* ---- output_check.c */

enum walk_step { WALK_ENTER, WALK_SKIP, WALK_STOP };

struct output_walk {
	enum walk_step (*visit)(struct output_walk *w, int parent, const char *name,
	                        const struct stat *st);
	struct buf path; /* The current file as a C string.  The caller frees it. */
	unsigned depth;
};

/* Visits a file and those below it, without following links.  Unreadable files are skipped. */
enum walk_step output_walk(struct output_walk *w, int parent, const char *name);
/* Like output_walk(), but starts a new walk at the path of an output. */
enum walk_step output_walk_path(struct output_walk *w, const char *path);

/* Call this just before the command starts. */
void outputs_note_start(struct output_list *list);
/*
 * Fails if a required output is missing, or an output has a file that the command has not touched.
 * Warns if only a file's metadata was changed, or a file outside the outputs was written.  Renews
 * the lease meanwhile.
 */
int outputs_check(struct output_list *list, struct cache *lease, struct err *e);
/* Warns on a terminal or in CI if no output exists, as after a mistyped --optional-output. */
void outputs_warn_if_all_missing(const struct output_list *list);

/* ---- tar.c: both functions give up at the time in $DEADLINE. */

/*
 * Packs the outputs into an empty archive and describes it, and renews the cache's lease meanwhile.
 */
int outputs_pack(struct output_list *list, struct cache *lease, struct cache_archive *ret,
                 struct result_archive *ret_as, struct err *e);
/*
 * Unpacks an archive into a directory.  tar keeps `lock` open.  Fails with EINTR if a signal of
 * `sig` is pending.
 */
int outputs_unpack(const struct cache_archive *a, const char *dir, int lock, bool keeps_times,
                   const struct sig *sig, struct err *e);

/* ---- restore.c */

/* Verifies the archive, and replaces each output by its contents.  An output is never partial. */
int outputs_restore(const struct output_list *list, const struct cache_archive *a,
                    const struct result_archive *expected, struct err *e);

#endif
