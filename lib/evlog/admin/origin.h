/*
 * origin: the facts that a restored store inherits from the original store.
 *
 * They are in files of their own: ORIGIN in a backup, SOURCE and UNTRUSTED in a store.
 * evlog-format(5) describes them.
 */
#ifndef SHOAL_EVLOG_ADMIN_ORIGIN_H
#define SHOAL_EVLOG_ADMIN_ORIGIN_H

#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "evlog/store/store.h"
#include "os/file.h"

/* Appends the NAME in "/evlog/NAME", the default source of events. */
void evlog_put_source_name(struct buf *to, const struct evlog *s);

/*
 * Returns the last sequence that another user may have written before the store was restored.
 * That is 0 if there is no such event, and UINT64_MAX if the record of it cannot be read.
 */
uint64_t evlog_untrusted_through(const struct evlog *s);

/* Records the origin of a backup that ends with the sequence `last`. */
int origin_save(const struct evlog *s, int backup, uint64_t last, struct err *e);

struct origin_restore {
	const struct io *io;
	int backup, store;
	const char *store_path;
	uint64_t last; /* The last sequence of the backup. */
};

/* Writes SOURCE and UNTRUSTED to a store that is being restored, if it needs them. */
int origin_restore(const struct origin_restore *r, struct err *e);

/* Returns true for the names of the files that origin_restore() may leave when it is killed. */
bool origin_is_store_file(const char *name);

#endif
