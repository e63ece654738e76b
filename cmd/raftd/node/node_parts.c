/*
 * The leader sends the long result of a forwarded transaction in parts, so that neither its loop
 * nor the link is occupied for long.  Each part takes the place of the result in a reply:
 *
 *	u8 enum part_type, u32 offset, the bytes of the encoded result from that offset
 */
#include "base/le_buf.h"
#include "node_impl.h"

/* These values differ from KV_RESULT_VERSION, with which a whole result begins. */
enum part_type { PART_MORE = 0x80, PART_LAST = 0x81 };

#define PART_HEADER_LEN 5

/* A result uses at most half of a gigabit link, so that Raft's messages are not queued after it. */
#define PART_BYTES       (64u << 10)
#define PART_INTERVAL_NS UINT64_C(1000000)

struct kv_long_result *node_long_result(const struct node_ticket *t)
{
	return t->long_result;
}

void result_parts_send_next(struct node_ticket *t)
{
	struct buf part = {0};
	struct err e;
	int more;

	/* On a slow link the parts would fill the queue, and other frames would be dropped. */
	if (cluster_peers_is_congested(t->node->cfg.peers, t->origin)) {
		ticket_list_append(&t->node->sending, t, TICKET_SENDING);
		return;
	}
	le_add8(&part, PART_MORE);
	le_add32(&part, t->parts_sent);
	more = kv_long_result_encode(t->long_result, &part, PART_BYTES, &e);
	if (more < 0) {
		ticket_complete(t, NODE_UNKNOWN, 0, (struct span){NULL, 0});
	} else if (more == 0) {
		part.data[0] = (char)PART_LAST;
		ticket_complete(t, NODE_DONE, t->at.index, buf_span(&part));
	} else {
		/* The callback of a request from another node only sends a reply. */
		t->done(t->arg, NODE_DONE, t->at.index, buf_span(&part));
		t->parts_sent += (uint32_t)(part.len - PART_HEADER_LEN);
		ticket_list_append(&t->node->sending, t, TICKET_SENDING);
	}
	buf_done(&part);
}

void result_parts_send_due(struct raftd_node *n, uint64_t now)
{
	if (now < n->next_part_ns)
		return;
	n->next_part_ns = now + PART_INTERVAL_NS;
	for (uint64_t left = n->sending.count; left > 0; left--) {
		result_parts_send_next(ticket_list_pop(&n->sending));
		if (loop_turn_is_over_budget(n->cfg.turn))
			break;
	}
}

int result_parts_collect(struct node_ticket *t, struct span result)
{
	struct le_reader r = {result.p, result.len, false};
	uint8_t type = le_read8(&r);
	uint32_t offset = le_read32(&r);
	struct err e;

	if (type != PART_MORE && type != PART_LAST)
		return 0;
	if (r.failed || offset != t->parts.len || offset + r.left > KV_RESULT_MAX)
		return -1;
	buf_add(&t->parts, r.p, r.left);
	if (type == PART_MORE)
		return 1;
	t->long_result = kv_long_result_new(&t->parts, &e);
	return t->long_result != NULL ? 0 : -1;
}
