/* cursor_impl: the definition of struct cursor, for the backends that store cursors. */
#ifndef SHOAL_EVLOG_CURSOR_CURSOR_IMPL_H
#define SHOAL_EVLOG_CURSOR_CURSOR_IMPL_H

#include "evlog/cursor/cursor.h"

#define CURSOR_LEASE_PREFIX ",cursor-"

struct cursor {
	struct evlog *s;
	char name[CURSOR_TEXT_MAX];
	int fd;         /* The value of cursor_lock_fd(). */
	bool has_state; /* True if the cursor has been saved at least once. */
	bool failed;    /* True if a save has failed, so that the stored state is unknown. */
	struct cursor_state state;

	/* In a directory: */
	int dir;
	unsigned slot; /* The slot that the next save writes. */
	bool unsynced; /* True if a slot was written but not yet synced. */

	/* In PostgreSQL: */
	char lease_name[CURSOR_TEXT_MAX + 16];
	struct lock *lease; /* NULL unless the lease is held. */
};

#endif
