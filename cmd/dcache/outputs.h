/*
 * outputs: saves and restores the files and directories that --output names.
 *
 * A result has an archive of the files that the command wrote, and a manifest (manifest.h) of all
 * files in the outputs.  A byte with the manifest's version precedes its entries.
 */
#ifndef SHOAL_CMD_DCACHE_OUTPUTS_H
#define SHOAL_CMD_DCACHE_OUTPUTS_H

#include "dcache.h"
#include "file_table.h"
#include "os/proc/sig.h"
#include "walk.h"

#define OUTPUTS_MAX 64

/*
 * Sorted paths of the form "./a/b", so that tar cannot take them for options.  None is in another.
 */
struct output_list {
	char *path[OUTPUTS_MAX];
	bool is_optional[OUTPUTS_MAX];
	size_t count;
	bool keeps_times;        /* Restored files get their stored modification times. */
	struct file_table files; /* The files in the outputs, as they were last examined. */
	int watches; /* During a run, an inotify descriptor for these files, or -1 if it failed. */
};

/* A result serves only one checkout or commit if its files mention that checkout or commit. */
enum result_scope { SCOPE_SHARED, SCOPE_CHECKOUT, SCOPE_COMMIT, SCOPE_COUNT };

/* For each scope, the texts that bind a result to it, each with a NUL.  Some have none. */
struct scope_texts {
	struct buf of[SCOPE_COUNT];
};

/* The effect of a run on the outputs. */
struct output_changes {
	struct buf manifest;
	struct buf stored;   /* The names to archive, each with a NUL. */
	bool has_kept_file;  /* The outputs have files that are not in `stored`. */
	bool needs_old_file; /* The result does not apply to a checkout without outputs. */
	enum result_scope scope;
};

struct packed_outputs {
	struct cache_archive archive;
	struct result_archive description;
};

/* ---- output_paths.c */

/* Parses the argument of --output, and exits if it is not below the current directory. */
void outputs_parse_option(struct output_list *list, const struct opts *o, bool is_optional);
/* Exits if an output contains this input or is a part of it. */
void outputs_check_input(const struct output_list *list, const char *input);
/* Returns true if an absolute path is in an output.  `cwd` is the current directory. */
bool outputs_contain(const struct output_list *list, const char *cwd, const char *path);
/* Returns true if a path leads to a file in an output. */
bool outputs_contain_target(const struct output_list *list, const char *path);

/* Returns the rest of `path` from its slash on if it is `dir` or below it, or else NULL. */
const char *path_below(const char *path, const char *dir);

/*
 * Opens the directory that contains an output, below `root` and without following links.  Sets
 * *ret_name to the last part of the path.
 */
int output_open_parent(int root, const char *path, bool creates, const char **ret_name,
                       struct err *e);

/* ---- output_scan.c */

enum output_flags {
	OUTPUT_DIRECTORY = 1,
	OUTPUT_RESTORABLE = 2 /* Only in a manifest: a hit may create the file if it is missing. */
};

struct output_scan {
	int root;                        /* The directory that the paths of the outputs begin in. */
	struct cache *lease;             /* Is renewed during the scan, unless it is NULL. */
	const struct scope_texts *texts; /* May be NULL. */
	enum result_scope scope; /* Raised by the texts in files that differ from list->files. */
	bool has_own_stream; /* Set if our standard output or error, which is skipped, is there. */
	bool has_appended;   /* Set if a file of list->files has only grown. */
};

/* Fills an empty table with the files in the outputs.  The caller frees it even after an error. */
int outputs_scan(const struct output_list *list, struct output_scan *scan, struct file_table *ret,
                 struct err *e);

/* ---- output_check.c */

/* Call this just before the command starts. */
int outputs_note_start(struct output_list *list, struct cache *lease, struct err *e);
/*
 * Compares the outputs with their state at the start.  Fails if a required output is missing, or is
 * a link to files outside the outputs.
 */
int outputs_find_changes(struct output_list *list, struct cache *lease,
                         const struct scope_texts *texts, struct output_changes *ret,
                         struct err *e);
/*
 * Fails unless each file in the outputs is as the run of a manifest found or left it, or is missing
 * and can be restored.  Appends the files that the run deleted to `deleted`, unless that is NULL.
 */
int outputs_check_manifest(struct output_list *list, struct span manifest, struct buf *deleted,
                           struct err *e);
/* Appends the manifest of a run that found no outputs, and left the files in this directory. */
int outputs_describe(const struct output_list *list, int dir, struct buf *ret, struct err *e);

/* ---- tar.c: both functions give up at the time in $DEADLINE. */

/*
 * Packs the written files into an empty archive and describes it, and renews the cache's lease
 * meanwhile.
 */
int outputs_pack(const struct output_list *list, const struct output_changes *changes,
                 struct cache *lease, struct packed_outputs *ret, struct err *e);
/*
 * Unpacks an archive into a directory.  tar keeps `lock` open.  Fails with EINTR if a signal of
 * `sig` is pending.
 */
int outputs_unpack(const struct cache_archive *a, const char *dir, int lock, bool keeps_times,
                   const struct sig *sig, struct err *e);

/* ---- restore.c */

/* Verifies the archive of a result, and does to the outputs what its run did. */
int outputs_restore(struct output_list *list, const struct cache_archive *a,
                    const struct cached_result *result, struct err *e);

#endif
