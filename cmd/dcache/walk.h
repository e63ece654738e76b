/* walk: visits the files below a directory, without following links. */
#ifndef SHOAL_CMD_DCACHE_WALK_H
#define SHOAL_CMD_DCACHE_WALK_H

#include <sys/stat.h>

#include "base/buf.h"
#include "base/err.h"

enum walk_step { WALK_ENTER, WALK_SKIP, WALK_STOP };

struct tree_walk {
	/* WALK_STOP ends the walk with the error that this function has set. */
	enum walk_step (*visit)(struct tree_walk *w, int parent, const char *name,
	                        const struct stat *st);
	struct buf path; /* The current file as a C string.  The caller frees it. */
	unsigned depth;
	struct err error;
};

/* Visits a file and those below it, whose paths continue w->path.  Missing files are skipped. */
int walk_tree(struct tree_walk *w, int parent, const char *name);

#endif
