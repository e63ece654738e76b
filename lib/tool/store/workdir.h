/* workdir: the state directory of a daemon, created when it is missing. */
#ifndef SHOAL_TOOL_STORE_WORKDIR_H
#define SHOAL_TOOL_STORE_WORKDIR_H

#include "base/buf.h"
#include "base/err.h"

struct workdir {
	int fd;
	struct buf path; /* a C string */
	bool temporary;
};

/*
 * Opens the directory, creating it durably if necessary.  If path is NULL, creates a temporary
 * directory in $TMPDIR that is named after the tool.  Call workdir_close() even after a failure.
 */
int workdir_open(struct workdir *d, const char *tool, const char *path, struct err *e);
/*
 * Closes the directory.  A temporary directory is removed with its files, unless it contains
 * subdirectories.
 */
void workdir_close(struct workdir *d);

/*
 * Removes a directory and the files in it.  If it has subdirectories, they and the directory itself
 * remain.
 */
void workdir_remove(int parent, const char *name);

#endif
