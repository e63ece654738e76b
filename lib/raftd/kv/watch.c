#include "raftd/kv/watch.h"

#include <assert.h>
#include <errno.h>
#include <string.h>

#include "base/le_buf.h"
#include "raftd/kv/tombstone.h"

/*
 * A group's key in the tree is one of these letters, followed by the watched key, prefix or session
 * id.  Its value is a pointer to the group.  That is safe because watches are not replicated and
 * nothing is ordered by address.
 */
#define GROUP_KEY      'k'
#define GROUP_PREFIX   'p'
#define GROUP_SESSION  's'
#define GROUP_SESSIONS 'S'

struct kv_watch {
	struct kv_watch *next, *before; /* Neighbors in the group's list. */
	struct watch_group *group;
	uint64_t since, cookie;
};

struct watch_group {
	struct kv_watch *first, *last; /* The watches, in order of registration. */
	struct kv_item *item;          /* The group's item, borrowed from the tree. */
};

static struct watch_group *watch_group_of_item(const struct kv_item *it)
{
	struct watch_group *g;

	memcpy(&g, kv_item_value(it).p, sizeof(void *));
	return g;
}

static struct span watch_group_key(char to[1 + KV_KEY_MAX], char kind, struct span key)
{
	assert(key.len <= KV_KEY_MAX);
	to[0] = kind;
	if (key.len > 0)
		memcpy(to + 1, key.p, key.len);
	return (struct span){to, 1 + key.len};
}

/* ---- Registering watches */

static struct watch_group *new_watch_group(struct kv *kv, struct span key)
{
	struct watch_group *g = kv_mem_alloc(&kv->mem, sizeof(*g));
	struct kv_item_spec spec = {.key = key, .value = {(const char *)&g, sizeof(void *)}};
	struct kv_item *it = g != NULL ? kv_item_new(&kv->mem, &spec) : NULL;

	kv_item_drop(&kv->mem, tree_put(&kv->mem, &kv->watches, it));
	if (g == NULL || kv->mem.failed) {
		kv_mem_free(&kv->mem, g, sizeof(*g));
		return NULL;
	}
	*g = (struct watch_group){.item = it};
	return g;
}

static struct watch_group *find_or_add_watch_group(struct kv *kv, struct span key)
{
	struct kv_item *it = tree_find(&kv->watches, key);

	return it != NULL ? watch_group_of_item(it) : new_watch_group(kv, key);
}

static void append_watch(struct watch_group *g, struct kv_watch *w)
{
	w->group = g;
	w->next = NULL;
	w->before = g->last;
	*(g->last != NULL ? &g->last->next : &g->first) = w;
	g->last = w;
}

static const char group_letters[] = {
    [KV_WATCH_KEY] = GROUP_KEY,
    [KV_WATCH_PREFIX] = GROUP_PREFIX,
    [KV_WATCH_SESSION] = GROUP_SESSION,
    [KV_WATCH_SESSIONS] = GROUP_SESSIONS,
};

/*
 * Returns true if the watched object has changed since spec->since, or may have changed because the
 * tombstones do not go back that far.
 */
static bool watched_object_has_changed(const struct kv *kv, const struct kv_watch_spec *spec)
{
	const struct kv_item *it;

	switch (spec->kind) {
	case KV_WATCH_KEY:
		it = kv_find(kv, T_ENTRY, spec->key);
		if (it == NULL)
			it = kv_find(kv, T_TOMBSTONE, spec->key);
		return (it != NULL ? it->modify : kv->s.floor) > spec->since;
	case KV_WATCH_PREFIX:
		return kv->s.floor > spec->since ||
		       tree_prefix_max_index(&kv->s.t[T_ENTRY], spec->key) > spec->since ||
		       tree_prefix_max_index(&kv->s.t[T_TOMBSTONE], spec->key) > spec->since;
	case KV_WATCH_SESSION:
		it = kv_find(kv, T_SESSION, spec->key);
		return (it != NULL ? it->modify : kv->s.sessions_index) > spec->since;
	default:
		return kv->s.sessions_index > spec->since;
	}
}

int kv_watch_add(struct kv *kv, const struct kv_watch_spec *spec, struct kv_watch **ret_watch,
                 struct err *e)
{
	char bytes[1 + KV_KEY_MAX];
	struct span key = spec->kind == KV_WATCH_SESSIONS ? (struct span){"", 0} : spec->key;
	struct kv_watch *w;
	struct watch_group *g;

	if (key.len > KV_KEY_MAX)
		return err_set(e, EMSGSIZE,
		               "watch: the key has %zu bytes, but at most %d are allowed", key.len,
		               KV_KEY_MAX);
	if (spec->kind == KV_WATCH_KEY || spec->kind == KV_WATCH_PREFIX)
		(void)tombstone_run_deferred(kv, SIZE_MAX);
	if (spec->since == 0 || watched_object_has_changed(kv, spec))
		return 1;
	if (kv->mem.failed)
		return err_set(e, ENOMEM, "watch: out of memory");
	w = kv_mem_alloc(&kv->mem, sizeof(*w));
	key = watch_group_key(bytes, group_letters[spec->kind], key);
	g = w != NULL ? find_or_add_watch_group(kv, key) : NULL;
	if (g == NULL) {
		/*
		 * Outside kv_apply(), a failed allocation is not fatal, because the replicated
		 * state is intact.
		 */
		kv->mem.failed = false;
		kv_mem_free(&kv->mem, w, sizeof(*w));
		return err_set(e, ENOMEM, "watch: out of memory");
	}
	*w = (struct kv_watch){.since = spec->since, .cookie = spec->cookie};
	append_watch(g, w);
	kv->watch_count++;
	*ret_watch = w;
	return 0;
}

void kv_watch_remove(struct kv *kv, struct kv_watch *w)
{
	struct watch_group *g = w->group;

	*(w->before != NULL ? &w->before->next : &g->first) = w->next;
	*(w->next != NULL ? &w->next->before : &g->last) = w->before;
	kv_mem_free(&kv->mem, w, sizeof(*w));
	kv->watch_count--;
	if (g->first != NULL)
		return;
	/* The tree of watches is never shared, so a removal copies no nodes and cannot fail. */
	kv_item_drop(&kv->mem, tree_remove(&kv->mem, &kv->watches, kv_item_key(g->item)));
	kv_mem_free(&kv->mem, g, sizeof(*g));
}

/* ---- Waking watches */

void kv_watch_record_change(struct kv *kv, enum watch_change kind, struct span key)
{
	if (kv->watch_count == 0)
		return;
	le_add8(&kv->changed, (uint8_t)kind);
	le_add16(&kv->changed, (uint16_t)key.len);
	buf_add(&kv->changed, key.p, key.len);
}

void kv_watch_record_prefix_delete(struct kv *kv, const struct tree *of, struct span prefix)
{
	if (kv->watch_count == 0)
		return;
	kv_watch_record_change(kv, CHANGE_PREFIX, prefix);
	buf_add(&kv->changed, of, sizeof(*of));
}

/*
 * Reports and removes the watches of a group that are waiting for changes since an index before
 * `index`.
 */
static void wake_group(struct kv *kv, struct watch_group *g, uint64_t index, struct buf *due)
{
	struct kv_watch *next;

	for (struct kv_watch *w = g->first; w != NULL; w = next) {
		next = w->next;
		if (w->since >= index)
			continue;
		buf_add(due, &w->cookie, sizeof(w->cookie));
		kv_watch_remove(kv, w);
	}
}

static void wake_exact_watches(struct kv *kv, char kind, struct span key, struct buf *due)
{
	char bytes[1 + KV_KEY_MAX];
	struct kv_item *it = tree_find(&kv->watches, watch_group_key(bytes, kind, key));

	if (it != NULL)
		wake_group(kv, watch_group_of_item(it), kv->s.applied, due);
}

static size_t common_length(struct span a, struct span b)
{
	size_t n = 0;

	while (n < a.len && n < b.len && a.p[n] == b.p[n])
		n++;
	return n;
}

static void wake_enclosing_prefixes(struct kv *kv, struct span key, struct buf *due)
{
	char bytes[1 + KV_KEY_MAX];
	struct span at = watch_group_key(bytes, GROUP_PREFIX, key);

	while (at.len > 0) {
		struct kv_item *it = tree_floor(&kv->watches, at);
		size_t common;

		if (it == NULL)
			break;
		common = common_length(kv_item_key(it), at);
		if (common < it->key_len) {
			/*
			 * This group is not a prefix of the key.  No group longer than the common
			 * part can be a prefix either, so continue with that part.
			 */
			at.len = common;
			continue;
		}
		/*
		 * Continue with shorter prefixes.  The kind letter alone stands for the empty
		 * prefix.
		 */
		at.len = common - 1;
		wake_group(kv, watch_group_of_item(it), kv->s.applied, due);
	}
}

/*
 * Wakes the groups of this kind whose keys start with `prefix` and that match a deleted key in
 * `deleted`.
 */
static void wake_groups_under_prefix(struct kv *kv, char kind, const struct tree *deleted,
                                     struct span prefix, struct buf *due)
{
	char bytes[1 + KV_KEY_MAX];
	char at_bytes[1 + KV_KEY_MAX];
	struct span first = watch_group_key(bytes, kind, prefix);
	struct tree_iter i;
	struct kv_item *it;

	tree_seek(&i, &kv->watches, first);
	while ((it = tree_next(&i)) != NULL && span_has_prefix(kv_item_key(it), first)) {
		struct span at = {at_bytes, it->key_len};
		struct span key = {at_bytes + 1, at.len - 1};

		memcpy(at_bytes, kv_item_key(it).p, at.len);
		if (kind == GROUP_KEY ? tree_find(deleted, key) == NULL
		                      : tree_prefix_max_index(deleted, key) == 0)
			continue;
		wake_group(kv, watch_group_of_item(it), kv->s.applied, due);
		/*
		 * Waking may have removed the group, so seek again.  If the group still exists,
		 * skip it.
		 */
		tree_seek(&i, &kv->watches, at);
		if (tree_find(&kv->watches, at) != NULL)
			(void)tree_next(&i);
	}
}

static void wake_for_deleted_prefix(struct kv *kv, const struct tree *deleted, struct span prefix,
                                    struct buf *due)
{
	wake_groups_under_prefix(kv, GROUP_KEY, deleted, prefix, due);
	wake_groups_under_prefix(kv, GROUP_PREFIX, deleted, prefix, due);
	wake_enclosing_prefixes(kv, prefix, due);
}

void kv_watch_wake(struct kv *kv, struct buf *due)
{
	struct le_reader r = {kv->changed.data, kv->changed.len, false};

	while (r.left > 0 && kv->watch_count > 0) {
		uint8_t kind = le_read8(&r);
		struct span key = le_read_bytes(&r, le_read16(&r));

		if (kind == CHANGE_SESSION) {
			wake_exact_watches(kv, GROUP_SESSION, key, due);
			wake_exact_watches(kv, GROUP_SESSIONS, (struct span){"", 0}, due);
		} else if (kind == CHANGE_PREFIX) {
			struct tree deleted;

			le_read_into(&r, (unsigned char *)&deleted, sizeof(deleted));
			wake_for_deleted_prefix(kv, &deleted, key, due);
		} else {
			wake_exact_watches(kv, GROUP_KEY, key, due);
			wake_enclosing_prefixes(kv, key, due);
		}
	}
	kv->changed.len = 0;
}

void kv_watch_wake_all(struct kv *kv, struct buf *due)
{
	struct kv_item *it;

	while ((it = tree_first(&kv->watches)) != NULL) {
		struct kv_watch *w = watch_group_of_item(it)->first;

		if (due != NULL)
			buf_add(due, &w->cookie, sizeof(w->cookie));
		kv_watch_remove(kv, w);
	}
}
