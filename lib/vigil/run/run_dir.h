/*
 * run_dir: the directories in which users leave the files of their runs.
 *
 * Each user has the directory runs/UID in a store, which only that user and root can read.  runs/
 * has mode 1777 if root's check collects the runs of all users, and 0700 otherwise.
 *
 * With mode 1777, any user can create an entry with the name of another user's directory.  A
 * directory is therefore used only if it belongs to the UID in its name.  A user whose name is
 * occupied writes to a spare directory, runs/UID.spare-RANDOM, until run_dirs_repair() has freed
 * the name.
 */
#ifndef SHOAL_VIGIL_RUN_RUN_DIR_H
#define SHOAL_VIGIL_RUN_RUN_DIR_H

#include <sys/types.h>

#include "base/err.h"

#define RUN_DIR "runs"

/*
 * Opens our own run directory in an existing store, and creates it and runs/ if they are missing.
 * In another user's store, root gets that user's directory, and the files that root writes there
 * name root as their user.
 */
int run_dir_open(const char *store, struct err *e);

/*
 * Opens the run directory of a user.  Fails with ENOENT if it is missing, or with EPERM if it
 * belongs to another user.
 */
int run_dir_open_user(int store, uid_t uid, struct err *e);

/* Called to report a problem with the entry at `path`, which is relative to the store. */
typedef void run_problem_fn(const char *path, const char *why, void *arg);

/*
 * run_dirs_each() calls fn for each user's directory that we can open, and for our own directory
 * last.  It stops when fn returns -1.  `dir` is valid only during the call.  A store without runs/
 * is not an error.
 */
typedef int run_dir_fn(int dir, uid_t uid, void *arg, struct err *e);
int run_dirs_each(int store, run_dir_fn *fn, void *arg, struct err *e);

/*
 * Renames entries of runs/ that occupy another user's name, merges spare directories, and corrects
 * the modes of directories.  Each call handles a limited number of entries.
 */
void run_dirs_repair(int store, run_problem_fn *fn, void *arg);

/*
 * Removes an entry of a user's directory.  A missing entry is not an error.  A directory that is
 * not empty is moved up to runs/, where no check reads it.
 */
int run_dir_remove_entry(int dir, const char *name, struct err *e);

/* Moves an entry of a user's directory up to runs/rejected-RANDOM-NAME, where no check reads it. */
int run_dir_set_aside(int dir, const char *name, struct err *e);

/*
 * run_dir_each_name() calls fn for each name in a directory until fn returns false.  It does not
 * keep the names in memory.
 */
typedef bool run_name_fn(const char *name, void *arg);
int run_dir_each_name(int dir, run_name_fn *fn, void *arg, struct err *e);

#endif
