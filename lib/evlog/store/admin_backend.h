/*
 * admin_backend: the operations for the upkeep of a store that differ between its kinds.
 *
 * As in backend.h, an operation implements the public function with the same name, unless its
 * comment says otherwise.
 */
#ifndef SHOAL_EVLOG_STORE_ADMIN_BACKEND_H
#define SHOAL_EVLOG_STORE_ADMIN_BACKEND_H

#include "evlog/read/snapshot.h"
#include "evlog/store/attachment.h"
#include "evlog/store/backend.h"

/* Stores the text of each snapshot under its name, without interpreting it. */
struct snapshot_backend {
	/* Appends the text to *ret.  Fails with ENOENT if there is no such snapshot. */
	int (*read)(struct evlog *s, const char *name, struct buf *ret, struct err *e);
	int (*write)(struct evlog *s, const char *name, struct span text, struct err *e);
	int (*each)(struct evlog *s, snapshot_fn *fn, void *arg, struct err *e);
	int (*remove)(struct evlog *s, const char *name, struct err *e);
};

struct attachment_backend {
	int (*check)(struct evlog *s, struct err *e); /* May be NULL. */
	int (*write)(struct evlog *s, struct attachment a, enum attachment_write how,
	             const struct attachment_piece *pieces, size_t count, struct err *e);
	int (*read)(struct evlog *s, struct attachment a, uint64_t from, attachment_fn *fn,
	            void *arg, struct err *e);
	/* Removes the attachments that a retention rule or a crash has left. */
	int (*sweep)(struct evlog *s, struct err *e);
};

struct modelref_backend {
	int (*read)(struct evlog *s, const char *name, struct buf *target, struct err *e);
	int (*save)(struct evlog *s, const char *name, const char *target, struct err *e);
};

struct verify;

struct admin_backend {
	const char *(*name)(const struct evlog *s);
	/* Sets the counts, sizes and times that this kind of store has. */
	int (*get_stat)(struct evlog *s, struct evlog_stat *st, struct err *e);
	int (*writers)(const struct evlog *s, struct writers *ret, struct err *e);
	/* Passes each event to verify_event(), and reports other findings (verify_impl.h). */
	int (*verify)(struct verify *v, bool deep);

	const struct snapshot_backend *snapshots;
	const struct attachment_backend *attachments;
	const struct modelref_backend *modelrefs;
	const struct compact_backend *compaction; /* See compact_impl.h. */
};

extern const struct snapshot_backend dir_snapshots, pg_snapshots;
extern const struct attachment_backend dir_attachments, pg_attachments;
extern const struct modelref_backend dir_modelrefs, pg_modelrefs;
extern const struct compact_backend dir_compaction, pg_compaction;

/* The operations of dir_admin that are not in admin/stat.c. */
int dir_verify(struct verify *v, bool deep);

/* Visits the recorded losses that repair has accepted, or those that it has not. */
int dir_each_loss(struct evlog *s, bool is_accepted, finding_fn *fn, void *arg, struct err *e);

#endif
