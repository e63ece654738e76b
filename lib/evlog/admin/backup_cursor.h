/*
 * backup_cursor: saves and restores a store's cursors as lines of a backup's MANIFEST.
 *
 *	cursor NAME SLOT
 *
 * SLOT is a slot as defined in cursor_slot.h, without its padding.
 */
#ifndef SHOAL_EVLOG_ADMIN_BACKUP_CURSOR_H
#define SHOAL_EVLOG_ADMIN_BACKUP_CURSOR_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "evlog/store/store.h"

/* Appends a MANIFEST line for each cursor.  Damaged cursors are left out. */
int backup_put_cursors(struct evlog *s, struct buf *to, struct err *e);

bool backup_is_cursor_line(const char *line, size_t len);

/*
 * Creates the cursor that a MANIFEST line describes, in the store being restored in directory `to`.
 * The file is durable, but the caller must still sync the entry of cursors/ in `to`.
 */
int backup_restore_cursor(const struct io *io, int to, const char *line, size_t len, uint32_t salt,
                          struct err *e);

#endif
