#include "raftd/kv/changes.h"

#include <stdlib.h>
#include <string.h>

#include "raftd/kv/offset.h"
#include "raftd/kv/removed.h"
#include "raftd/kv/tombstone.h"

/* Number of keys to skip before returning KV_CHANGE_PAUSE. */
#define PASS_MAX 1024

enum { ENTRIES, TOMBSTONES, REMOVED, SOURCES };

struct kv_changes {
	struct kv *kv;
	struct tree from[SOURCES]; /* Owned references to the trees. */
	struct tree_iter i;
	int at; /* The element of `from` that is being iterated. */
	uint64_t since;
	struct span prefix;
	char bytes[];
};

struct kv_changes_since kv_changes_find_start(struct kv *kv, uint64_t number)
{
	struct kv_changes_since s = {.index = kv_offset_find_index(kv, number)};

	if (number == 0)
		return s;
	if (s.index == 0 || s.index > kv->s.applied)
		return (struct kv_changes_since){.is_replaced = true, .misses_deletions = true};
	(void)tombstone_run_deferred(kv, SIZE_MAX);
	s.is_replaced = s.index < kv->removed.restore;
	s.misses_deletions = s.index < kv->s.floor && !kv_removed_covers_since(kv, s.index);
	return s;
}

struct kv_changes *kv_changes_begin(struct kv *kv, struct span prefix, uint64_t since)
{
	struct kv_changes *c = malloc(sizeof(*c) + prefix.len);

	if (c == NULL)
		return NULL;
	(void)tombstone_run_deferred(kv, SIZE_MAX);
	*c = (struct kv_changes){.kv = kv,
	                         .from = {[ENTRIES] = tree_retain(&kv->s.t[T_ENTRY]),
	                                  [TOMBSTONES] = tree_retain(&kv->s.t[T_TOMBSTONE])},
	                         .since = since};
	/*
	 * Include the keys that a restore removed only for a client from before that restore.  A
	 * new client (since == 0) has never seen them.
	 */
	if (since > 0 && since < kv->removed.restore) {
		(void)kv_removed_run_deferred(kv, SIZE_MAX);
		c->from[REMOVED] = tree_retain(&kv->removed.keys);
	}
	if (prefix.len > 0)
		memcpy(c->bytes, prefix.p, prefix.len);
	c->prefix = (struct span){c->bytes, prefix.len};
	tree_seek(&c->i, &c->from[ENTRIES], c->prefix);
	return c;
}

/*
 * Returns true if a key that a restore removed has since been created or deleted again.  Its
 * current state is then reported from another tree.
 */
static bool removed_key_is_superseded(const struct kv_changes *c, struct span key)
{
	const struct kv_item *it = tree_find(&c->from[TOMBSTONES], key);

	return (it != NULL && it->modify > c->since) || tree_find(&c->from[ENTRIES], key) != NULL;
}

bool kv_changes_next(struct kv_changes *c, struct kv_change *ret)
{
	for (int skipped = 0; skipped < PASS_MAX;) {
		struct kv_item *it = tree_next_newer(&c->i, c->since);

		if (it != NULL && span_has_prefix(kv_item_key(it), c->prefix)) {
			if (c->at == REMOVED && removed_key_is_superseded(c, kv_item_key(it))) {
				skipped++;
				continue;
			}
			ret->kind = c->at == ENTRIES ? KV_CHANGE_PUT : KV_CHANGE_DELETION;
			kv_entry_from_item(it, &ret->entry);
			return true;
		}
		if (++c->at >= SOURCES) {
			c->at = REMOVED;
			return false;
		}
		tree_seek(&c->i, &c->from[c->at], c->prefix);
	}
	ret->kind = KV_CHANGE_PAUSE;
	return true;
}

void kv_changes_end(struct kv_changes *c)
{
	for (int i = 0; i < SOURCES; i++)
		tree_drop(i == REMOVED ? &c->kv->removed.mem : &c->kv->mem, &c->from[i]);
	free(c);
}
