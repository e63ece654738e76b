/* git: asks git(1) for the files of a working tree. */
#ifndef SHOAL_CMD_DCACHE_GIT_H
#define SHOAL_CMD_DCACHE_GIT_H

#include "outputs.h"

/*
 * The files of a working tree, except the outputs and dcache's own files.  Each name is relative to
 * the current directory and ends in a NUL.  Deleted files are included.
 */
struct git_listing {
	const struct output_list *outputs;
	struct buf names;    /* Files that git does not ignore.  A submodule is one name. */
	struct buf ignored;  /* The other files that are inputs. */
	struct buf commits;  /* For each submodule, a name such as "lib (commit 1f3a...)". */
	bool is_all_ignored; /* Further files are reached through an ignored link or repository. */
};

void git_listing_done(struct git_listing *l);

/* Returns true if an ignored file or directory is a dependency, cache, log or similar. */
bool git_is_never_input(int parent, const char *name);

/* Returns true if this argument of --git is a pathspec that excludes files, such as ":!docs". */
bool git_is_exclusion(const char *argument);

/*
 * Appends the files at or below `path`, which may point into l->names.  `exclusions` is a list of
 * pathspecs that each end in a NUL.  As in git, they apply only to the current repository.
 */
int git_list_files(struct git_listing *l, const char *path, struct span exclusions, struct err *e);

/* Appends the files at or below each absolute path of a list.  All are in the repository `root`. */
int git_list_paths(struct git_listing *l, const char *root, struct span paths, struct err *e);

/*
 * Appends the commit of each submodule that contains `path`.  Submodules that also contain the
 * current directory are left out.
 */
void git_list_enclosing_commits(struct git_listing *l, const char *path);

/* Returns true if the directory has a .git. */
bool git_is_root(const char *dir);
/* Shortens an absolute path to the nearest directory that has a .git, or else to "". */
void git_find_root(char *path);

/* Appends the current directory's path in its repository, as a C string such as "./app/". */
int git_find_directory(struct buf *ret, struct err *e);

/* Returns a number that grows with each checkout, rebase or stash, or 0 if git has no reflog. */
uint64_t git_count_checkouts(void);

#endif
