/* git: asks git(1) for the files of a working tree. */
#ifndef SHOAL_CMD_DCACHE_GIT_H
#define SHOAL_CMD_DCACHE_GIT_H

#include "outputs.h"

enum git_selection { GIT_TRACKED, GIT_NOT_IGNORED };

/*
 * Appends the selected files at or below `path`, except the outputs, which may be NULL, and
 * dcache's own files.  Each name is relative to the current directory and ends in a NUL.  Deleted
 * files are included, and a submodule appears only as its directory.  `path` may point into
 * `names`.
 */
int git_list_files(const char *path, enum git_selection selection,
                   const struct output_list *outputs, struct buf *names, struct err *e);

/* Appends the current directory's path in its repository, as a C string such as "./app/". */
int git_find_directory(struct buf *ret, struct err *e);

#endif
