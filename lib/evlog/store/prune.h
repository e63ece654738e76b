/*
 * prune: removes the index entries of events that compaction has removed.
 *
 * An entry for a removed event is harmless, unless it is the head of a stream: readers then
 * report damage.  The runs of heads are therefore deleted before a segment loses a head, and are
 * written again afterwards.  After a crash in between, they are rebuilt from the log.
 */
#ifndef SHOAL_EVLOG_STORE_PRUNE_H
#define SHOAL_EVLOG_STORE_PRUNE_H

#include "evlog/store/store.h"

/* Calls replace() while the index has no heads.  The caller holds the writer lock. */
typedef int index_replace_fn(void *arg, struct err *e);
int index_prune_heads(struct evlog *s, index_replace_fn *replace, void *arg, struct err *e);

/* Shrinks the runs of ids in which many entries are useless.  Writers can continue meanwhile. */
int index_prune_ids(struct evlog *s, struct err *e);

#endif
