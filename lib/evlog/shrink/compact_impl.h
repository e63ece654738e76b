/* compact_impl: the plan of a compaction, and the steps that differ between the kinds of stores. */
#ifndef SHOAL_EVLOG_SHRINK_COMPACT_IMPL_H
#define SHOAL_EVLOG_SHRINK_COMPACT_IMPL_H

#include "evlog/cursor/cursor.h"
#include "evlog/shrink/shrink.h"
#include "evlog/store/admin_backend.h"
#include "evlog/store/store_impl.h"

/* A stream whose oldest events are hidden and can be removed. */
struct stream_cut {
	size_t at; /* Offset of the stream's name in compact_plan.names. */
	size_t len;
	uint64_t key; /* The stream's key in the index of heads. */
	/* Events with a lower version are hidden, and are candidates for removal. */
	uint32_t version;
	uint64_t newest;     /* Sequence of the newest hidden event. */
	uint64_t hold;       /* Events above this sequence are still needed and must be kept. */
	uint64_t parked;     /* Sequence of the stream's oldest parked event, or 0. */
	bool is_foreign;     /* The hook is_own has rejected the stream. */
	bool keeps_deletion; /* If the newest hidden event is a deletion, it stays. */
	bool is_erased;      /* True if the stream was deleted permanently. */
	/*
	 * The cut consists of a disposable deletion, which is the stream's only event.  The backend
	 * clears this flag if it finds an earlier event.
	 */
	bool drops_stream;
	/*
	 * Sequence at which a stub breaks the stream's chain, or 0. Earlier events are found by a
	 * scan.
	 */
	uint64_t gap;
	/*
	 * These are used only in PostgreSQL.  The versions from `oldest` to kept - 1 are removed.
	 */
	struct hidden hidden;
	uint32_t oldest, kept;
};

/* A cursor, which keeps compaction from removing the events that it has not yet processed. */
struct cursor_holder {
	char name[CURSOR_TEXT_MAX];
	char selector[CURSOR_SELECTOR_MAX + 1];
	struct cursor_id id; /* The cursor's group membership.  id.name is NULL. */
	struct compact_held held;
};

struct compact_plan {
	struct evlog *s;
	uint64_t end; /* Events after this sequence are ignored. */
	const struct compact_hooks *hooks;
	bool force;
	struct buf parked_streams; /* Names of the $parked-* streams, each terminated by a NUL. */
	struct compact_held for_parking;
	/* Sorted sequences of the parked records whose quoted text is to be overwritten. */
	struct seqs masked;
	struct buf names;
	struct stream_cut *cuts;
	size_t count, cap;
	/*
	 * Hash table that finds a cut by stream name.  A slot holds the index plus 1, or 0 if it is
	 * empty.
	 */
	uint32_t *slots;
	size_t mask;
	/* Index keys on which several streams collide.  These streams are not compacted. */
	struct seqs pinned;
	struct cursor_holder *holders;
	size_t holder_count;
	struct compact_part *parts; /* An entry for each segment, with the active segment last. */
	size_t part_count;
	struct compact_total planned; /* The sum of all removals, in a store without segments. */
};

/* The steps, in the order of their calls. */
struct compact_backend {
	/* Brings the handle up to date.  Except in a dry run, it may take a lock for unlock(). */
	int (*begin)(struct evlog *s, bool dry_run, struct err *e);
	/* Fills in the cut of the stream that ends with `head`.  Returns 0 if it needs no cut. */
	int (*locate_cut)(struct compact_plan *p, struct stream_cut *c, struct frame head,
	                  struct err *e);
	/* Completes all cuts at once, and drops those that cannot remove anything. */
	int (*resolve_cuts)(struct compact_plan *p, struct err *e);
	/* Reads at least the header of an event.  Returns 1, or 0 if it was removed. */
	int (*read_header)(struct evlog *s, uint64_t seq, struct frame *f, struct err *e);
	/* Calls compact_plan_count() for each hidden event. */
	int (*count)(struct compact_plan *p, struct err *e);
	int (*remove)(struct compact_plan *p, bool dry_run, struct compact_total *total,
	              struct err *e);
	/* Overwrites the quoted text in the parked records p->masked. */
	int (*mask)(struct compact_plan *p, struct err *e);
	void (*unlock)(struct evlog *s); /* NULL if compactions may overlap. */
};

static inline const struct compact_backend *compaction_of(const struct evlog *s)
{
	return s->backend->admin->compaction;
}

static inline struct span cut_stream_name(const struct compact_plan *p, const struct stream_cut *c)
{
	return (struct span){p->names.data + c->at, c->len};
}

/* Completes a plan of which only the members s, hooks and force are set. */
int compact_plan_make(struct compact_plan *p, struct err *e);
/* Masks the parked records that quote erased events, after the plan has been carried out. */
int compact_mask_parked(struct compact_plan *p, struct err *e);
void compact_plan_done(struct compact_plan *p);

/* Returns the cut of a stream, or NULL. */
struct stream_cut *compact_plan_find_cut(const struct compact_plan *p, struct span stream);

/* Returns true if the plan removes this frame. */
bool compact_plan_removes(const struct compact_plan *p, const struct frame *f);

/* Returns true if the plan removes a hidden event, and otherwise counts it as held. */
bool compact_plan_count(struct compact_plan *p, struct stream_cut *c, const struct frame *f);

/* Removes the snapshots and other copies of removed events. */
int compact_copies(struct evlog *s, const struct compact_hooks *hooks, struct err *e);
/* Removes only the copies that no user has asked for: attachments and abandoned backups. */
int compact_own_copies(struct evlog *s, struct err *e);

/* ---- Steps of dir_compaction, in compact_dir_plan.c */

int dir_locate_cut(struct compact_plan *p, struct stream_cut *c, struct frame f, struct err *e);
int dir_resolve_cuts(struct compact_plan *p, struct err *e);
int dir_count_cuts(struct compact_plan *p, struct err *e);
/* Replaces the counts of the segments by the numbers of their records to mask. */
int dir_plan_masking(struct compact_plan *p, struct err *e);

#endif
