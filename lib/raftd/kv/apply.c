/* apply: decodes a log entry, executes its command and produces its result. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "raftd/kv/deferred.h"
#include "raftd/kv/offset.h"
#include "raftd/kv/once.h"
#include "raftd/kv/removed.h"
#include "raftd/kv/session.h"
#include "raftd/kv/stage.h"
#include "raftd/kv/token.h"
#include "raftd/kv/watch.h"

struct kv *kv_new(void)
{
	struct kv *kv = calloc(1, sizeof(*kv));

	if (kv == NULL)
		return NULL;
	kv->mem.bytes_max = UINT64_MAX;
	kv->removed.mem.bytes_max = KV_REMOVED_BYTES_MAX;
	return kv;
}

void kv_free(struct kv *kv)
{
	if (kv == NULL)
		return;
	kv->mem.frees_later = false;
	kv_removed_forget(kv);
	deferred_truncate(kv, &kv->tombstone_work, 0);
	deferred_truncate(kv, &kv->hash_work, 0);
	kv_watch_wake_all(kv, NULL);
	tree_drop(&kv->mem, &kv->watches);
	kv_state_drop(&kv->mem, &kv->s);
	buf_done(&kv->changed);
	free(kv);
}

void kv_output_clear(struct kv_output *out)
{
	kv_long_result_drop(out->long_result);
	out->long_result = NULL;
	buf_clear(&out->result);
	buf_clear(&out->due);
}

void kv_output_done(struct kv_output *out)
{
	kv_output_clear(out);
	buf_done(&out->result);
	buf_done(&out->due);
}

size_t kv_output_triggered_count(const struct kv_output *out)
{
	return out->due.len / sizeof(uint64_t);
}

uint64_t kv_output_triggered_watch(const struct kv_output *out, size_t i)
{
	uint64_t cookie;

	memcpy(&cookie, out->due.data + i * sizeof(cookie), sizeof(cookie));
	return cookie;
}

/* ---- Executing commands */

static void put_code_only_result(struct buf *result, uint8_t code)
{
	kv_result_put_header(result, &(struct kv_result){.code = code});
}

static void run_single_op(struct kv *kv, const struct kv_op *op, struct buf *result)
{
	struct kv_result head = {.code = kv_op_write(kv, op)};
	struct kv_entry entry;
	bool is_there = kv_get(kv, op->key, &entry);

	if (is_there)
		head.modify = entry.modify;
	if (is_there && op->verb == KV_LOCK && head.code == KV_OK)
		head.fence = entry.fence;
	kv_result_put_header(result, &head);
}

/* Runs a transaction.  On failure, rolls back by restoring the old tree roots. */
static void run_with_rollback(struct kv *kv, const struct kv_command *c, struct kv_output *out)
{
	struct kv_state before = kv_state_retain(&kv->s);
	size_t changed = kv->changed.len;
	size_t old_work_len = kv->tombstone_work.all.len;
	size_t hashes = kv->hash_work.all.len;

	if (kv_txn_run(kv, c, c->has_once ? KV_ONCE_RESULT_MAX : KV_RESULT_MAX, out) != KV_OK) {
		struct kv_state undone = kv->s;

		kv->s = before;
		before = undone;
		kv->changed.len = changed;
		deferred_truncate(kv, &kv->tombstone_work, old_work_len);
		deferred_truncate(kv, &kv->hash_work, hashes);
	}
	kv_state_drop(&kv->mem, &before);
}

static void execute_kv_command(struct kv *kv, const struct kv_command *c, struct kv_output *out)
{
	struct buf *result = &out->result;

	switch (c->type) {
	case KV_ONE:
		run_single_op(kv, &c->ops[0], result);
		return;
	case KV_TXN:
		run_with_rollback(kv, c, out);
		return;
	case KV_SESSION_CREATE:
		put_code_only_result(result, kv_session_create(kv, &c->session));
		return;
	case KV_SESSION_DESTROY:
		kv_session_destroy(kv, c->session.id);
		break;
	case KV_SESSION_RENEW:
		put_code_only_result(result, kv_session_renew(kv, c->session.id));
		return;
	case KV_STAGE:
		put_code_only_result(result, kv_stage_put(kv, c));
		return;
	case KV_REPLACE:
		put_code_only_result(result, kv_stage_replace(kv, &c->stage));
		return;
	default:
		break;
	}
	put_code_only_result(result, KV_OK);
}

static void execute_exactly_once(struct kv *kv, const struct kv_command *c, struct span p,
                                 struct kv_output *out)
{
	struct buf *result = &out->result;

	kv_offset_record_raise(kv, &c->once);
	if (kv_once_check_duplicate(kv, &c->once, p, result))
		return;
	execute_kv_command(kv, c, out);
	if (!result->failed)
		kv_once_store_result(kv, &c->once, p, buf_span(result));
}

/*
 * Does deferred work after a log entry.  If deferring is enabled, does only an amount proportional
 * to the work that the entry added, plus a little more, and otherwise all of it.
 */
static void run_deferred_after_apply(struct kv *kv, size_t old_work_len)
{
	struct err ignored; /* kv_apply() checks for allocation failures itself. */
	size_t added = kv->tombstone_work.all.len > old_work_len
	                   ? kv->tombstone_work.all.len - old_work_len
	                   : 0;

	if (kv_pending_work(kv) != KV_PENDING_NOTHING)
		(void)kv_run_deferred(kv, kv->defers ? 64 + added / 4 : SIZE_MAX, &ignored);
}

int kv_apply(struct kv *kv, const struct kv_input *in, struct kv_output *out, struct err *e)
{
	struct kv_command c;
	bool is_command;
	size_t old_work_len = kv->tombstone_work.all.len;

	kv_output_clear(out);
	if (kv->is_broken)
		return err_set(
		    e, ENOMEM,
		    "apply: the state is incomplete after an earlier out-of-memory error");
	if (in->index <= kv->s.applied)
		return err_set(e, EINVAL,
		               "apply: index %llu is not greater than the last applied index %llu",
		               (unsigned long long)in->index, (unsigned long long)kv->s.applied);
	is_command = kv_command_get(&c, in->command, e) == 0;
	if (!is_command && e->code == ENOTSUP)
		return -1;
	kv->s.applied = in->index;
	if (in->clock_ns > kv->s.clock_ns)
		kv->s.clock_ns = in->clock_ns;
	kv->delete_budget = IMMEDIATE_WORK_MAX;
	kv_expire(kv);
	kv_removed_expire(kv);
	if (!is_command)
		put_code_only_result(&out->result, KV_BAD_COMMAND);
	else if (c.has_once)
		execute_exactly_once(kv, &c, in->command, out);
	else
		execute_kv_command(kv, &c, out);
	/* The watches of a removed token have to end, and any watch may return early. */
	if (kv->is_replaced ||
	    (is_command && c.type == KV_SESSION_DESTROY && kv_is_token_id(c.session.id)))
		kv_watch_wake_all(kv, &out->due);
	kv->is_replaced = false;
	kv_watch_wake(kv, &out->due);
	run_deferred_after_apply(kv, old_work_len);
	kv->is_broken =
	    kv->mem.failed || kv->changed.failed || out->result.failed || out->due.failed;
	return kv->is_broken ? err_set(e, ENOMEM, "apply: out of memory") : 0;
}

int kv_query(struct kv *kv, const struct kv_command *c, struct kv_output *out, struct err *e)
{
	bool only_reads = c->type == KV_TXN && !c->has_once;

	for (unsigned i = 0; i < c->op_count; i++)
		only_reads = only_reads && kv_verb_is_read_only(c->ops[i].verb);
	if (!only_reads)
		return err_set(e, EINVAL, "query: not a read-only transaction");
	kv_output_clear(out);
	(void)kv_txn_run(kv, c, KV_RESULT_MAX, out);
	return buf_ok(&out->result, e);
}
