/* links: finds the files that the symbolic links among the files of --git lead to. */
#ifndef SHOAL_CMD_DCACHE_LINKS_H
#define SHOAL_CMD_DCACHE_LINKS_H

#include <limits.h>

#include "git.h"

/* Each buffer is a list of names that end in a NUL. */
struct link_targets {
	char root[PATH_MAX];  /* The repository in which links are followed. */
	struct buf listed;    /* Absolute paths whose files need not be listed again. */
	struct buf pending;   /* Absolute paths for links_list_targets(). */
	size_t outside_count; /* The number of files that were found outside the repository. */
};

/* Records that all files at or below `path` are listed. */
void links_note_listed(struct link_targets *t, const char *path);
/* Makes the repository of `path` the root for the following links. */
void links_set_root(struct link_targets *t, const char *path);
/* Files outside the repository are appended to l->ignored at once, with absolute paths. */
int links_add(struct link_targets *t, struct git_listing *l, const char *link, struct err *e);
/* Appends the files at the targets of the links that were added since the last call. */
int links_list_targets(struct link_targets *t, struct git_listing *l, struct err *e);
void links_done(struct link_targets *t);

#endif
