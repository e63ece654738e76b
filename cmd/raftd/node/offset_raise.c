#include "offset_raise.h"

#include "os/clock.h"

/* Each of the two kinds of offset takes two commands; see raftd/kv/offset.h. */
#define STEPS 4

uint64_t offset_raise_now_ms(void)
{
	return (uint64_t)(clock_wall_ns() / 1000000);
}

/*
 * Returns the value that the offset of `kind` must be raised to, or 0 if the current offset is
 * large enough.
 */
static uint64_t required_offset(const struct offset_raise *n, enum kv_offset_kind kind)
{
	const struct kv *kv = node_kv(n->node);
	struct kv_offset has = kv_offset_get(kv);
	uint64_t above = kind == KV_OFFSET_INDEX ? n->above.index : n->above.fence;
	uint64_t offset = kind == KV_OFFSET_INDEX ? has.index : has.fence;

	/*
	 * Every future entry has a greater index than the last entry applied here, even if this
	 * node lags.
	 */
	return above > kv_applied_index(kv) + offset ? above - kv_applied_index(kv) : 0;
}

static void propose_next_offset_step(struct offset_raise *n);

static void on_offset_step_done(void *arg, enum node_outcome outcome, uint64_t, struct span result)
{
	struct offset_raise *n = arg;
	struct kv_result got;
	struct err e;

	n->ticket = NULL;
	/* KV_FORGOTTEN also counts as success: it means that a greater offset is already set. */
	if (outcome == NODE_DONE && (kv_result_get(&got, result, &e) < 0 ||
	                             (got.code != KV_OK && got.code != KV_FORGOTTEN)))
		outcome = NODE_REFUSED;
	if (outcome != NODE_DONE) {
		n->done(n->arg, outcome);
		return;
	}
	n->step++;
	propose_next_offset_step(n);
}

static void propose_offset_command(struct offset_raise *n, enum kv_offset_kind kind,
                                   uint64_t offset)
{
	struct kv_command c;
	struct buf bytes = {0};
	struct err e;

	if (n->step % 2 == 0)
		kv_offset_init_command(&c, kind);
	else
		kv_offset_set_command(&c, kind, offset);
	if (kv_command_put(&bytes, &c, &e) == 0)
		n->ticket = node_propose(n->node, buf_span(&bytes), on_offset_step_done, n);
	buf_done(&bytes);
	if (n->ticket == NULL)
		n->done(n->arg, NODE_BUSY);
}

static void propose_next_offset_step(struct offset_raise *n)
{
	for (; n->step < STEPS; n->step++) {
		enum kv_offset_kind kind = n->step / 2 == 0 ? KV_OFFSET_INDEX : KV_OFFSET_FENCE;
		uint64_t offset = required_offset(n, kind);

		if (offset > 0) {
			propose_offset_command(n, kind, offset);
			return;
		}
	}
	n->done(n->arg, NODE_DONE);
}

void offset_raise_start(struct offset_raise *n)
{
	n->step = 0;
	propose_next_offset_step(n);
}

void offset_raise_cancel(struct offset_raise *n)
{
	if (n->ticket != NULL)
		node_cancel(n->node, n->ticket);
	n->ticket = NULL;
}
