/*
 * snapshot: the variables and the umask of a call, and how later work gets them back.
 *
 * Pure.  A snapshot is the umask in octal, and then the entries NAME=VALUE in the order of their
 * names.  A NUL follows each of these parts.  Equal environments therefore have equal snapshots,
 * whichever shell has passed them on.
 */
#ifndef SHOAL_SAGARUN_ENVIRONMENT_SNAPSHOT_H
#define SHOAL_SAGARUN_ENVIRONMENT_SNAPSHOT_H

#include <sys/types.h>

#include "base/buf.h"

#define SNAPSHOT_MAX (1u << 20) /* Maximum bytes of a snapshot that is stored. */

/* `variables` is a list like `environ`.  If memory runs out, to->failed is set. */
void snapshot_put(struct buf *to, char *const *variables, mode_t mask);
mode_t snapshot_get_umask(struct span snapshot);

struct snapshot_restore {
	struct span saved;
	struct span own; /* The snapshot of the process that runs the work. */
	struct span run; /* For a call by a script, the snapshot with which the script began. */
	/*
	 * NULL if that process belongs to the saved call.  Otherwise it keeps its session
	 * variables, its rotated passwords, and the variables that match these patterns.
	 */
	const char *fresh;
	bool has_store_password; /* PGPASSWORD is the password of the store. */
	struct buf changes;      /* The result: NAME=VALUE sets a variable, and NAME unsets it. */
	struct buf replaced; /* Gets " NAME" for each variable that both have with other values. */
};

/* Appends the changes that turn `own` into `saved`, each followed by a NUL. */
void snapshot_list_changes(struct snapshot_restore *r);

#endif
