/*
 * generations: the successive backups of one host, which are stored as DIR/HOST/TIME.
 *
 * A backup that is being created or removed has the name TIME.part.
 */
#ifndef SHOAL_CMD_SHOAL_BACKUP_GENERATIONS_H
#define SHOAL_CMD_SHOAL_BACKUP_GENERATIONS_H

#include <stddef.h>
#include <stdint.h>

#include "backup/contents.h"
#include "base/err.h"

#define GENERATION_PART ".part"

struct generation {
	const char *name; /* The backup's time, such as "20261224T130700Z". */
	struct contents contents;
	const char *damage; /* Why CONTENTS cannot be read, or NULL if it can. */
	int64_t rank;       /* Sort key; a later backup has a greater rank. */
};

struct generations {
	int dir;               /* Descriptor of DIR/HOST. */
	int lock;              /* Lock that allows only one backup at a time, or -1. */
	const char *path;      /* Path of `dir`, for messages. */
	struct generation *at; /* The complete backups, newest first. */
	size_t count;
};

/*
 * Opens or creates this host's backup directory, locks it, and removes incomplete backups that a
 * killed process has left.
 */
int generations_open(struct generations *g, const char *dir, struct err *e);
/* Lists the backups in a host's directory, without locking or changing it. */
int generations_read(struct generations *g, const char *host_dir, struct err *e);
void generations_close(struct generations *g);

/* Returns DIR/HOST for this host. */
const char *generations_host_dir(const char *dir);

/* Returns the name for a backup made at the given time. */
const char *generation_name(int64_t wall_ns);

/*
 * Opens the directory of a backup.  Unless is_trusted is set, fails with EPERM if other users could
 * have modified the backup.
 */
int generation_open(int dir, const char *name, bool is_trusted, struct err *e);

/* Returns the newest backup at index `from` or later with a complete copy of the store, or NULL. */
const struct generation *generations_find(const struct generations *g, size_t from,
                                          const char *name);

/*
 * Returns true if backup i is the last backup before the host was rebuilt, judging by a later
 * backup that was made without it and therefore has the same serial number.  i must not be 0.
 */
bool generations_precedes_rebuild(const struct generations *g, size_t i);

/*
 * Returns true if backup i has the last copy of store s: no newer backup supersedes it, and neither
 * does `newest` if that is not NULL.
 */
bool generations_is_last_copy(const struct generations *g, size_t i, const struct host_store *s,
                              const struct contents *newest);

/*
 * Removes all but the first `keep` older backups, after the backup `newest` has been added.  If a
 * backup has the last copy of a store, only its other stores are removed.
 */
int generations_prune(struct generations *g, size_t keep, const struct contents *newest,
                      struct err *e);

#endif
