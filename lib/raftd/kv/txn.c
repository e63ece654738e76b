/*
 * txn: executes the operations of a transaction, including its reads.
 *
 * Each operation sees the effects of the operations before it, and all failures are reported.  The
 * caller keeps the old state and rolls back to it if the transaction fails.
 */
#include <string.h>

#include "raftd/kv/state.h"

struct txn_run {
	struct kv *kv;
	struct buf *out;
	size_t max;
	struct kv_result head;
	struct buf errors;
	struct kv_read_ranges ranges;
	uint64_t range_bytes; /* Size that `ranges` would have if they were encoded. */
	bool is_too_large;
};

static void add_txn_result_entry(struct txn_run *r, const struct kv_entry *entry, unsigned op)
{
	kv_result_put_entry(r->out, entry, (uint8_t)op);
	r->head.entry_count++;
	r->is_too_large = r->is_too_large || r->out->len + r->range_bytes > r->max;
}

static bool should_defer_read(const struct txn_run *r, uint64_t size)
{
	return r->kv->defers && size > 0 && r->out->len + size > KV_SHORT_RESULT_MAX;
}

/*
 * Adds a range of keys to the result.  The computed size must equal the encoded size exactly,
 * because all nodes of all versions must agree on whether the transaction fails with KV_TOO_LARGE.
 */
static void add_txn_result_range(struct txn_run *r, struct tree_range range, unsigned op)
{
	const struct tree *keys = &r->kv->s.t[T_ENTRY];
	uint64_t count = range.end - range.begin;
	uint64_t size = count * KV_RESULT_ENTRY_FIXED + tree_range_bytes(keys, range);
	struct kv_entry entry;
	struct tree_iter i;

	r->is_too_large = r->out->len + r->range_bytes + size > r->max;
	if (r->is_too_large)
		return;
	if (should_defer_read(r, size)) {
		r->ranges.all[r->ranges.count++] = (struct kv_read_range){
		    tree_retain(keys), range, r->head.entry_count, (uint8_t)op};
		r->range_bytes += size;
		r->head.entry_count += (uint32_t)count;
		return;
	}
	for (tree_seek_rank(&i, keys, range.begin); count > 0; count--) {
		kv_entry_from_item(tree_next(&i), &entry);
		add_txn_result_entry(r, &entry, op);
	}
}

static uint8_t run_txn_get(struct txn_run *r, const struct kv_op *op, unsigned n)
{
	struct kv_entry entry = {.key = op->key, .value = {"", 0}, .has_value = true};

	if (!kv_get(r->kv, op->key, &entry) && op->verb == KV_GET)
		return KV_ABSENT;
	if (should_defer_read(r, entry.value.len)) {
		uint64_t rank = tree_prefix_range(&r->kv->s.t[T_ENTRY], op->key).begin;

		add_txn_result_range(r, (struct tree_range){rank, rank + 1}, n);
	} else {
		add_txn_result_entry(r, &entry, n);
	}
	return KV_OK;
}

/*
 * Runs a check operation.  Stores the key's actual index or holder in *error, for the error
 * message.
 */
static uint8_t run_txn_check(struct txn_run *r, const struct kv_op *op, struct kv_op_error *error)
{
	struct kv_entry entry;
	bool is_there = kv_get(r->kv, op->key, &entry);

	if (op->verb == KV_CHECK_NOT_EXISTS)
		return is_there ? KV_PRESENT : KV_OK;
	if (!is_there)
		return KV_ABSENT;
	if (op->verb == KV_CHECK_INDEX) {
		error->actual_index = entry.modify;
		return entry.modify == op->index ? KV_OK : KV_STALE;
	}
	memcpy(error->actual_session, entry.session, ID_LEN);
	return memcmp(entry.session, op->session, ID_LEN) == 0 ? KV_OK : KV_OTHER_SESSION;
}

/*
 * Runs a write operation.  As in Consul, the result includes the entry without its value, or
 * nothing for a deletion.
 */
static uint8_t run_txn_write(struct txn_run *r, const struct kv_op *op, unsigned n)
{
	uint8_t code = kv_op_write(r->kv, op);
	struct kv_entry entry;

	if (code != KV_OK || op->verb == KV_DELETE || op->verb == KV_DELETE_CAS ||
	    op->verb == KV_DELETE_TREE || !kv_get(r->kv, op->key, &entry))
		return code;
	entry.has_value = false;
	entry.value = (struct span){"", 0};
	add_txn_result_entry(r, &entry, n);
	return KV_OK;
}

static void run_txn_op(struct txn_run *r, const struct kv_op *op, unsigned n)
{
	struct kv_op_error error = {.op = (uint8_t)n};

	if (!kv_verb_is_read_only(op->verb))
		error.code = run_txn_write(r, op, n);
	else if (op->verb == KV_GET || op->verb == KV_GET_OR_EMPTY)
		error.code = run_txn_get(r, op, n);
	else if (op->verb == KV_GET_TREE)
		add_txn_result_range(r, tree_prefix_range(&r->kv->s.t[T_ENTRY], op->key), n);
	else
		error.code = run_txn_check(r, op, &error);
	if (error.code == KV_OK)
		return;
	kv_result_put_error(&r->errors, &error);
	r->head.error_count++;
}

static void make_result_long(struct txn_run *r, struct kv_output *out)
{
	struct err e;

	out->long_result = kv_long_result_new(&out->result, &e);
	if (out->long_result != NULL)
		kv_long_result_take_ranges(out->long_result, &r->ranges);
	else
		out->result.failed = true;
}

uint8_t kv_txn_run(struct kv *kv, const struct kv_command *c, size_t result_max,
                   struct kv_output *out)
{
	struct buf *result = &out->result;
	struct txn_run r = {.kv = kv, .out = result, .max = result_max, .ranges.mem = &kv->mem};

	kv_result_put_header(result, &r.head);
	for (unsigned i = 0; i < c->op_count && !r.is_too_large; i++)
		run_txn_op(&r, &c->ops[i], i);
	if (r.is_too_large)
		r.head = (struct kv_result){.code = KV_TOO_LARGE};
	else if (r.head.error_count > 0)
		r.head.code = KV_TXN_FAILED;
	if (r.head.code != KV_OK) {
		r.head.entry_count = 0;
		result->len = 0;
		kv_result_put_header(result, &r.head);
	}
	if (r.head.code == KV_TXN_FAILED)
		buf_add(result, r.errors.data, r.errors.len);
	kv_result_set_header(result, 0, &r.head);
	result->failed = result->failed || r.errors.failed;
	if (r.head.code == KV_OK && r.ranges.count > 0)
		make_result_long(&r, out);
	kv_read_ranges_drop(&r.ranges);
	buf_done(&r.errors);
	return r.head.code;
}
