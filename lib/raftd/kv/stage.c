#include "raftd/kv/stage.h"

#include <string.h>

#include "base/le.h"
#include "raftd/kv/deferred.h"
#include "raftd/kv/removed.h"
#include "raftd/kv/session.h"
#include "raftd/kv/token.h"
#include "raftd/kv/tombstone.h"

static const struct span head_key = {"", 0};

bool kv_stage_get_current(const struct kv *kv, struct kv_stage *ret)
{
	const struct kv_item *it = kv_find(kv, T_STAGE, head_key);

	if (it == NULL || it->value_len != ID_LEN + 8)
		return false;
	memcpy(ret->id, kv_item_value(it).p, ID_LEN);
	ret->piece = le_get64(kv_item_value(it).p + ID_LEN);
	return true;
}

static void remove_stage_record(struct kv *kv)
{
	const struct kv_item *it = kv_find(kv, T_STAGE, head_key);

	if (it == NULL)
		return;
	kv_cancel_expiry(kv, T_DUE_STAGE, it->create, head_key);
	kv_remove(kv, T_STAGE, head_key);
}

static void put_stage_record(struct kv *kv, const struct kv_stage *next)
{
	char bytes[ID_LEN + 8];
	struct kv_item_spec spec = {.key = head_key,
	                            .value = {bytes, sizeof(bytes)},
	                            .create = kv_clock_add(kv->s.clock_ns, KV_STAGE_TTL_NS),
	                            .modify = kv->s.applied};

	memcpy(bytes, next->id, ID_LEN);
	le_put64(bytes + ID_LEN, next->piece);
	remove_stage_record(kv);
	kv_put(kv, T_STAGE, kv_item_new(&kv->mem, &spec));
	kv_schedule_expiry(kv, T_DUE_STAGE, spec.create, head_key);
}

void kv_stage_drop(struct kv *kv)
{
	remove_stage_record(kv);
	tree_drop(&kv->mem, &kv->s.t[T_STAGE]);
	kv->s.t[T_STAGE] = (struct tree){0};
	kv->s.stage_sum = 0;
}

/* Returns true if `stage` names the next piece of the restore in progress. */
static bool is_next_staged_piece(const struct kv *kv, const struct kv_stage *stage)
{
	struct kv_stage at;

	return kv_stage_get_current(kv, &at) && memcmp(at.id, stage->id, ID_LEN) == 0 &&
	       at.piece == stage->piece;
}

uint8_t kv_stage_put(struct kv *kv, const struct kv_command *c)
{
	struct kv_stage next = c->stage;

	if (next.piece == 0)
		kv_stage_drop(kv);
	else if (!is_next_staged_piece(kv, &next))
		return KV_STALE;
	for (unsigned i = 0; i < c->op_count; i++) {
		struct kv_item_spec spec = {.key = c->ops[i].key,
		                            .value = c->ops[i].value,
		                            .create = kv->s.applied,
		                            .modify = kv->s.applied,
		                            .lock = {.flags = c->ops[i].flags}};

		kv_put(kv, T_STAGE, kv_item_new(&kv->mem, &spec));
	}
	next.piece++;
	put_stage_record(kv, &next);
	return KV_OK;
}

/*
 * Ends all sessions except the tokens.  Their lock-delays keep other clients from taking the locks
 * at once.
 */
static void destroy_all_sessions(struct kv *kv)
{
	unsigned char id[ID_LEN] = {0};
	struct kv_session s;

	while (!kv->mem.failed && kv_session_next(kv, id, &s)) {
		memcpy(id, s.spec.id, ID_LEN);
		if (!kv_is_token_id(id))
			kv_session_destroy(kv, id);
	}
}

uint8_t kv_stage_replace(struct kv *kv, const struct kv_stage *stage)
{
	struct kv_state *s = &kv->s;

	if (stage->piece == 0)
		kv_stage_drop(kv);
	else if (!is_next_staged_piece(kv, stage))
		return KV_STALE;
	remove_stage_record(kv);
	kv_removed_note_restore(kv);
	destroy_all_sessions(kv);
	tombstone_drop_all(kv);
	deferred_truncate(kv, &kv->hash_work, 0);
	tree_drop(&kv->mem, &s->t[T_ENTRY]);
	s->t[T_ENTRY] = s->t[T_STAGE];
	s->t[T_STAGE] = (struct tree){0};
	s->hash_sum += s->stage_sum - s->entry_sum;
	s->entry_sum = s->stage_sum;
	s->stage_sum = 0;
	s->table_index = s->applied;
	kv->is_replaced = true;
	return KV_OK;
}
