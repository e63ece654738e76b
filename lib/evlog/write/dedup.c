/*
 * dedup: detects events that are already in the store, by the ids that callers supplied.
 *
 * same.h defines when two events are the same.  One id can belong to several events, if they have
 * different sources or the stream was deleted in between.  All events with the id are therefore
 * compared until one matches.  If none matches, but one has the same id and source with different
 * content, the id was reused and the event is rejected.
 */

#include "evlog/event/same.h"
#include "evlog/read/removed.h"
#include "evlog/write/commit_impl.h"

int dedup_id_reused_error(const struct commit *c, const struct commit_entry *n, const char *why,
                          struct err *e)
{
	struct span id = entry_id(c, n), stream = entry_stream(c, n);

	return err_set(e, EVLOG_ID_REUSED, "id '%.*s' in stream '%.*s' %s", (int)id.len, id.p,
	               (int)stream.len, stream.p, why);
}

/*
 * Sets st->floor to the stream's last deletion; ids from before that may be reused.  Jump pointers
 * never skip a deletion, so following them from the newest event finds it.
 */
static int find_last_deletion(struct evlog *s, const struct commit *c, struct commit_stream *st,
                              struct err *e)
{
	struct chain_step step = {.exists = true, .deleted = st->is.deleted, .jump = st->jump};
	uint64_t at = st->head;

	while (step.exists && !step.deleted) {
		at = step.jump;
		if (plan_look_back(s, c, at, &step, e) < 0)
			return -1;
	}
	st->floor = at;
	st->has_floor = true;
	return 0;
}

/*
 * Returns false if the entry is imported with a version other than `version`.  Events that share
 * an id have different versions if their stream was deleted in between.
 */
static bool is_same_version(const struct commit_entry *n, uint32_t version)
{
	return n->expect.kind != EXPECT_BECOMES || n->expect.version == version;
}

/* The result of searching for an event by its id. */
enum dedup_result {
	DEDUP_NEW, /* No event has the id, except perhaps events from other sources. */
	/* An event has the same id and source, but a different type or different data. */
	DEDUP_DIFFERENT,
	DEDUP_SAME,
	DEDUP_FAILED
};

struct dedup_search {
	const struct commit_entry *n;
	struct span type, attrs, data;
	enum dedup_result found;
};

/*
 * Compares the new event with an existing event that has the same id, and updates l->found.
 * Returns true if the search should continue, or false after a match or an error.
 */
static bool compare_with_existing(struct dedup_search *l, struct span type, struct span attrs,
                                  struct span data, struct err *e)
{
	int same = 1;

	if (!l->n->id_decides) {
		if (!same_source(l->attrs, attrs))
			return true;
		same = span_is(l->type, type) ? same_data(l->data, data, e) : 0;
	}
	l->found = same < 0 ? DEDUP_FAILED : same > 0 ? DEDUP_SAME : DEDUP_DIFFERENT;
	return same == 0;
}

static void mark_duplicate(struct commit *c, struct commit_entry *n, uint32_t version, uint64_t seq)
{
	struct commit_stream *st = &c->states[n->state];

	n->known = true;
	n->version = version;
	n->seq = seq;
	if (st->known == 0 || version < st->known_first)
		st->known_first = version;
	if (st->known == 0 || version >= st->known_last) {
		st->known_last = version;
		if (st->count == 0)
			st->sequence = seq;
	}
	st->known++;
}

/*
 * Searches the earlier entries of this commit for a duplicate of entry i.  If there is none, adds
 * entry i to the hash table for later entries to find.
 */
static int dedup_within_commit(struct commit *c, uint32_t i, enum commit_mode mode,
                               struct dedup_search *l, struct err *e)
{
	struct commit_entry *n = &c->entries[i];
	uint32_t mask = c->by_id_size - 1;
	uint32_t at = (uint32_t)n->id_key & mask;

	for (; c->by_id[at] != 0; at = (at + 1) & mask) {
		const struct commit_entry *o = &c->entries[c->by_id[at] - 1];

		if (o->id_key != n->id_key || !is_same_version(n, o->version) ||
		    !span_is(entry_id(c, o), entry_id(c, n)) ||
		    !span_is(entry_stream(c, o), entry_stream(c, n)))
			continue;
		if (mode == COMMIT_ATOMIC && same_source(l->attrs, entry_attrs(c, o)))
			return dedup_id_reused_error(c, n, "appears twice in one commit", e);
		if (compare_with_existing(l, entry_type(c, o), entry_attrs(c, o), entry_data(c, o),
		                          e))
			continue;
		if (l->found == DEDUP_SAME)
			mark_duplicate(c, n, o->version, o->seq);
		return l->found == DEDUP_SAME ? 0 : -1;
	}
	c->by_id[at] = i + 1;
	return 0;
}

/* Searches the events in the store that have this id for a duplicate of entry n. */
static int dedup_against_store(struct evlog *s, struct commit *c, struct commit_entry *n,
                               struct span id, struct dedup_search *l, struct err *e)
{
	struct id_cursor at = ID_FIRST;
	struct commit_stream *st = &c->states[n->state];
	struct frame f;
	int r;

	while ((r = c->source->next_with_id(s, entry_stream(c, n), id, &at, &f, e)) > 0) {
		if (n->expect.kind == EXPECT_BECOMES) {
			if (!is_same_version(n, f.version))
				continue;
		} else if (!st->has_floor) {
			/*
			 * Finding the last deletion reads other frames, which invalidates f, so
			 * restart the search.
			 */
			if (find_last_deletion(s, c, st, e) < 0)
				return -1;
			at = ID_FIRST;
			continue;
		} else if (f.seq <= st->floor) {
			continue;
		}
		if (compare_with_existing(l, f.type, f.attrs, f.data, e))
			continue;
		if (l->found == DEDUP_SAME)
			mark_duplicate(c, n, f.version, f.seq);
		return l->found == DEDUP_SAME ? 0 : -1;
	}
	return r;
}

/*
 * Treats an imported event as a duplicate if compaction has removed its version from this store.
 * Otherwise a copy that is maintained by repeated imports could not be compacted.
 */
static int dedup_against_removed(struct evlog *s, struct commit *c, struct commit_entry *n,
                                 struct err *e)
{
	struct commit_stream *st = &c->states[n->state];

	if (n->expect.kind != EXPECT_BECOMES || !st->is.exists ||
	    n->expect.version >= st->is.version)
		return 0;
	if (!st->has_oldest) {
		struct frame f;
		int r = lookup_head(s, entry_stream(c, n), &f, NULL, e);

		if (r > 0)
			r = evlog_seek_oldest(s, &f, e);
		if (r < 0)
			return -1;
		st->has_oldest = true;
		st->removed_below = r > 0 ? f.version : 0;
		st->oldest_seq = r > 0 ? f.seq : 0;
	}
	if (n->expect.version < st->removed_below)
		mark_duplicate(c, n, n->expect.version, st->oldest_seq);
	return 0;
}

int dedup_check_entry(struct evlog *s, struct commit *c, uint32_t i, enum commit_mode mode,
                      struct err *e)
{
	struct commit_entry *n = &c->entries[i];
	const struct commit_stream *st = &c->states[n->state];
	struct dedup_search l = {.n = n};

	if (n->kind == FRAME_DELETED && st->is.hard) {
		mark_duplicate(c, n, st->is.version, st->head);
		return 0;
	}
	if (!n->id_given)
		return dedup_against_removed(s, c, n, e);
	l.type = entry_type(c, n);
	l.attrs = entry_attrs(c, n);
	l.data = entry_data(c, n);
	if (dedup_within_commit(c, i, mode, &l, e) < 0)
		return -1;
	if (l.found != DEDUP_SAME && dedup_against_store(s, c, n, entry_id(c, n), &l, e) < 0)
		return -1;
	if (l.found != DEDUP_SAME && n->old_id_len > 0 &&
	    dedup_against_store(s, c, n, entry_old_id(c, n), &l, e) < 0)
		return -1;
	if (l.found == DEDUP_NEW)
		return dedup_against_removed(s, c, n, e);
	return l.found == DEDUP_DIFFERENT
	           ? dedup_id_reused_error(
			 c, n, "already exists with a different type or different data", e)
	           : 0;
}
