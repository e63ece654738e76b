/*
 * helper: runs helper programs, which users do not call and which are not in PATH, like git's
 * remote helpers.
 */
#ifndef SHOAL_TOOL_HELPER_H
#define SHOAL_TOOL_HELPER_H

#include "base/buf.h"
#include "base/err.h"

/*
 * Stores the path of a helper program as a C string in *path, which the caller frees with
 * buf_done().  The helper is BIN/../libexec/shoal/NAME when installed, or BIN/../libexec/NAME in
 * the build tree, where BIN is the directory of /proc/self/exe.  A tool therefore never runs the
 * helper of another version, or a program planted in PATH.  Fails with ENOENT and a message that
 * lists the directories searched.
 */
int tool_helper_path(const char *name, struct buf *path, struct err *e);

/*
 * Stores in *path the path of another tool of the same installation, and so of the same version.
 * It is searched next to the running program or, if that is a helper, in the bin directory.
 */
int tool_sibling_path(const char *name, struct buf *path, struct err *e);

/* Appends the path that a file in share/shoal of this installation has, as a C string. */
int tool_data_path(const char *name, struct buf *path, struct err *e);

/*
 * Runs a helper, waits for it, and returns its exit status.  argv[0] is set to the helper's path.
 * `in` and `out` become its stdin and stdout; with -1, it inherits ours.
 * Exits if the helper cannot be run.
 */
int tool_run_helper(const char *name, char **argv, int in, int out);

#endif
