/*
 * modelref: records where the read model of a projection is, for commands that know only the
 * projection's name.
 *
 * The store's file cursors/NAME@model holds "evlog-model 1", an LF, and the argument of --into with
 * an absolute path, such as "sqlite:/var/lib/orders.db".  The model's position is stored in the
 * model itself (checkpoint.h).
 *
 * A store in PostgreSQL has the same text in the cursor's row.  Several hosts share that store, so
 * the row also names the host of a model in SQLite or files.
 */
#ifndef SHOAL_EVLOG_CURSOR_MODELREF_H
#define SHOAL_EVLOG_CURSOR_MODELREF_H

#include "base/buf.h"
#include "base/err.h"
#include "evlog/store/store.h"

#define MODELREF_MAX 8192u /* Longest target, in bytes. */

/*
 * Records the target of a projection, unless the same target is recorded already.  The caller must
 * hold the projection's cursor and have saved it once, so that cursors/ exists.
 */
int modelref_save(struct evlog *s, const char *name, const char *target, struct err *e);

/*
 * Appends the target of a projection to *target, with a NUL.  Returns 1 on success, 0 if there is
 * no such projection, or -1 on error.  The error is EVLOG_FOREIGN if the model is on another
 * host.
 */
int modelref_read(struct evlog *s, const char *name, struct buf *target, struct err *e);

#endif
