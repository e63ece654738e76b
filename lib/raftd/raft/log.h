/*
 * log: the entries that the Raft core keeps in memory.
 *
 * Pure.
 */
#ifndef SHOAL_RAFTD_RAFT_LOG_H
#define SHOAL_RAFTD_RAFT_LOG_H

#include "raftd/raft/raft.h"

/* The log entries in memory.  Their indexes are consecutive and start at base.index + 1. */
struct raft_log {
	struct raft_entry *slots;
	size_t capacity;
	size_t first; /* Position of the first entry in `slots`. */
	size_t count;
	struct raft_point base;
	uint64_t bytes;  /* Total data size of the entries. */
	uint64_t *confs; /* Indexes of the configuration entries, in ascending order. */
	size_t conf_count, conf_capacity;
};

void raft_log_done(struct raft_log *l);

static inline uint64_t raft_log_last(const struct raft_log *l)
{
	return l->base.index + l->count;
}

/* Returns the entry at `index`, which must be in the log. */
static inline struct raft_entry *raft_log_get(const struct raft_log *l, uint64_t index)
{
	return &l->slots[l->first + (index - l->base.index - 1)];
}

/* Returns the entry at `index`, or NULL if it is not in the log. */
static inline struct raft_entry *raft_log_at(const struct raft_log *l, uint64_t index)
{
	if (index <= l->base.index || index > raft_log_last(l))
		return NULL;
	return raft_log_get(l, index);
}

/* Returns the term at `index`, or 0 if the index is not between the base and the last entry. */
static inline uint64_t raft_log_term(const struct raft_log *l, uint64_t index)
{
	const struct raft_entry *e = raft_log_at(l, index);

	if (e != NULL)
		return e->term;
	return index == l->base.index ? l->base.term : 0;
}

static inline struct raft_point raft_log_end(const struct raft_log *l)
{
	uint64_t last = raft_log_last(l);

	return (struct raft_point){.index = last, .term = raft_log_term(l, last)};
}

/* Returns true if the log, including its base, has the term p.term at p.index. */
static inline bool raft_log_contains(const struct raft_log *l, struct raft_point p)
{
	return p.index >= l->base.index && p.index <= raft_log_last(l) &&
	       raft_log_term(l, p.index) == p.term;
}

/* Appends a copy of `entry`, whose index must follow the last entry.  Fails with ENOMEM. */
int raft_log_append(struct raft_log *l, const struct raft_entry *entry, struct err *e);
/* Removes the entry at index `from` and all later entries. */
void raft_log_truncate(struct raft_log *l, uint64_t from);
/* Frees the entries up to and including index `upto`, which must not exceed the last index. */
void raft_log_compact(struct raft_log *l, uint64_t upto);
/* Removes all entries, and makes the log start after the position `base`. */
void raft_log_reset(struct raft_log *l, struct raft_point base);
/*
 * Returns the highest index up to `index` whose term is at most `term`.  This is the last place
 * where two logs can still agree (Raft paper, the optimization at the end of section 5.3).  If that
 * index is before the base, returns base.index - 1, or 0 if the base is 0.
 */
uint64_t raft_log_find_possible_match(const struct raft_log *l, uint64_t index, uint64_t term);
/*
 * Returns the index of the newest configuration entry at or before `index`, or 0 if there is none.
 */
uint64_t raft_log_conf_before(const struct raft_log *l, uint64_t index);

#endif
