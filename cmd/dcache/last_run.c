/*
 * last_run: saves hashes of the key's parts and files, from which `dcache why` finds what has
 * changed.  A short secret could be guessed from its hash, so they stay in a private store.
 */
#include "base/le.h"
#include "cache_key.h"
#include "os/clock.h"

#define NOTE_TTL_NS (CLOCK_NS_PER_SEC * 86400 * 7)
#define NOTE_LEN    16 /* Bytes that are saved for each part: the hashes of its name and value. */

/*
 * Executes `op` in the user's private cache (open_private_cache()).  If that cache is unavailable,
 * leaves `op` unchanged and returns 0.
 */
static int execute_privately(struct cache *c, struct cache_op *op, int64_t timeout_ns,
                             struct err *e)
{
	struct cache *own = open_private_cache(c, op->verb == CACHE_SET);
	const int r =
	    own != NULL ? own->store->values(own, op, 1, clock_mono_ns() + timeout_ns, e) : 0;

	if (own != c)
		cache_close(own);
	return r;
}

static void save_private_note(struct cache *c, const char *kind, const char *id,
                              const struct buf *note)
{
	char text[OWN_KEY_SIZE];
	struct cache_op op = {.verb = CACHE_SET,
	                      .key = format_own_key(text, kind, id),
	                      .value = buf_span(note),
	                      .ttl_ns = NOTE_TTL_NS};
	struct err ignored;

	if (!note->failed && note->len > 0)
		(void)execute_privately(c, &op, BUDGET_NS, &ignored);
}

void cache_key_save_parts(const struct cache_key *k, struct cache *c)
{
	struct buf note = {0};

	for (size_t i = 0; i < k->part_count; i++) {
		char hashes[NOTE_LEN];

		le_put64(hashes, k->parts[i].name_hash);
		le_put64(hashes + 8, k->parts[i].value_hash);
		buf_add(&note, hashes, sizeof(hashes));
	}
	save_private_note(c, "why", k->command_id, &note);
	save_private_note(c, "sources", k->command_id, &k->sources.records);
	buf_done(&note);
}

void cache_key_load_last_sources(struct cache_key *k)
{
	char text[OWN_KEY_SIZE];
	struct cache_op op = {.verb = CACHE_GET,
	                      .key = format_own_key(text, "sources", k->command_id)};
	struct err ignored;

	(void)execute_privately(NULL, &op, BUDGET_NS, &ignored);
	k->last_sources.records = op.value_got;
	source_table_index(&k->last_sources);
}

/*
 * Looks up a part in the saved hashes.  Returns true and stores the hash of its earlier value in
 * *ret if it is found.
 */
static bool find_saved_part(const struct cache_key_part *part, const struct buf *note,
                            uint64_t *ret)
{
	for (size_t at = 0; at + NOTE_LEN <= note->len; at += NOTE_LEN)
		if (le_get64(note->data + at) == part->name_hash) {
			*ret = le_get64(note->data + at + 8);
			return true;
		}
	return false;
}

int cache_key_compare_parts(const struct cache_key *k, struct cache *c, bool *differs,
                            size_t *ret_more)
{
	char text[OWN_KEY_SIZE];
	struct cache_op op = {.verb = CACHE_GET, .key = format_own_key(text, "why", k->command_id)};
	struct err e;

	if (execute_privately(c, &op, STORE_TIMEOUT_NS, &e) < 0)
		tool_fail(&e);
	*ret_more = op.value_got.len / NOTE_LEN;
	for (size_t i = 0; op.result == 1 && i < k->part_count; i++) {
		uint64_t hash = 0;
		bool was_there = find_saved_part(&k->parts[i], &op.value_got, &hash);

		differs[i] = !was_there || hash != k->parts[i].value_hash;
		/* The count could go below 0 if the same --env is given twice. */
		*ret_more -= was_there && *ret_more > 0;
	}
	buf_done(&op.value_got);
	return op.result == 1;
}
