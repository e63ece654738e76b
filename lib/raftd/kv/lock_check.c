#include "raftd/kv/lock_check.h"

#include <string.h>

#include "base/le.h"
#include "raftd/kv/state.h"

#define LOCK_KEYS  "dlock/" /* This must match dlock/raftd. */
#define STAGE_MARK "lock"

void kv_lock_check_attach(struct kv_stage *stage, uint64_t index)
{
	memcpy(stage->id, STAGE_MARK, strlen(STAGE_MARK));
	le_put64((char *)stage->id + 8, index);
}

bool kv_lock_check_decode(struct kv_command *c, struct span command)
{
	struct err ignored;

	if (kv_command_get(c, command, &ignored) < 0)
		return false;
	if (c->type == KV_REPLACE)
		return memcmp(c->stage.id, STAGE_MARK, strlen(STAGE_MARK)) == 0;
	return c->type == KV_TXN && c->op_count == 2 && c->ops[0].verb == KV_DELETE_TREE &&
	       c->ops[0].key.len == 0 && c->ops[1].verb == KV_DELETE_CAS &&
	       span_is(c->ops[1].key, span_str(LOCK_KEYS));
}

static bool has_lock_acquired_after(const struct kv *kv, uint64_t index)
{
	struct kv_entry entry;
	struct tree_iter i;

	/* An index from before another restore is translated to a number beyond the log. */
	if (index > kv->s.applied)
		index = 0;
	tree_seek(&i, &kv->s.t[T_HELD], (struct span){"", 0});
	for (const struct kv_item *held; (held = tree_next(&i)) != NULL;) {
		const struct span key = {kv_item_key(held).p + ID_LEN,
		                         held->key_len - (size_t)ID_LEN};

		if (span_has_prefix(key, span_str(LOCK_KEYS)) && kv_get(kv, key, &entry) &&
		    entry.fence > index)
			return true;
	}
	return false;
}

bool kv_lock_check_fails(const struct kv *kv, const struct kv_command *c, struct buf *result)
{
	const bool is_txn = c->type == KV_TXN;
	const uint64_t index = is_txn ? c->ops[1].index : le_get64((const char *)c->stage.id + 8);
	const struct span client = {(const char *)c->once.client, ID_LEN};

	/* The retry of a command that has run changes nothing, and must get the stored result. */
	if ((c->has_once && kv_find(kv, T_CLIENT, client)) || !has_lock_acquired_after(kv, index))
		return false;
	kv_result_put_header(result, &(struct kv_result){.code = is_txn ? KV_TXN_FAILED : KV_HELD,
	                                                 .error_count = is_txn});
	if (is_txn)
		kv_result_put_error(result, &(struct kv_op_error){.op = 1, .code = KV_STALE});
	return true;
}
