/* git: asks git(1) for the files of a working tree. */
#ifndef SHOAL_CMD_DCACHE_GIT_H
#define SHOAL_CMD_DCACHE_GIT_H

#include "outputs.h"

/*
 * Appends the files at or below `path` that git tracks or does not ignore, except the outputs and
 * dcache's own files.  Each name is relative to the current directory and ends in a NUL.  Deleted
 * files are included, and a submodule appears only as its directory.  `path` may point into `names`.
 */
int git_list_files(const char *path, const struct output_list *outputs, struct buf *names,
                   struct err *e);

/* Appends the current directory's path in its repository, as a C string such as "./app/". */
int git_find_directory(struct buf *ret, struct err *e);

#endif
