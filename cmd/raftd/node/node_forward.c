/*
 * A follower forwards commands and admin requests (membership changes and leadership transfers) to
 * the leader, which replies with the outcome.  The two frames have these payloads:
 *
 *	FRAME_FORWARD        u64 request id, u8 enum ticket_kind, the command or admin request
 *	FRAME_FORWARD_REPLY  u64 request id, u8 enum node_outcome, u64 index, the result
 *
 * If the link in either direction breaks, the outcome of a request is unknown.
 *
 * With the kind COMMAND_IN_TERM, a u64 term precedes the command, and the leader proposes it only
 * in that term.  Once the follower applies an entry of a later term, it has seen all entries of
 * that term that will ever be committed.  If the command is not among them, it is safe to retry.
 */
#include <string.h>

#include "base/le_buf.h"
#include "node_impl.h"

#define COMMAND_IN_TERM    0x81
#define REQUEST_HEADER_LEN 9
#define REPLY_HEADER_LEN   17
#define REMOVAL_NOTICE_ID  (PROBE_NOT_RECEIVING + 1)
/* On the wire, NODE_FULL is NODE_BUSY with this index. */
#define DISK_FULL_INDEX    UINT64_MAX

/* ---- The follower's side */

bool forward_to_leader(struct raftd_node *n, struct node_ticket *t)
{
	const bool has_term = t->kind == TICKET_COMMAND;
	char head[REQUEST_HEADER_LEN + sizeof(uint64_t)];

	le_put64(head, n->request_id + 1);
	head[8] = (char)(has_term ? COMMAND_IN_TERM : t->kind);
	le_put64(head + REQUEST_HEADER_LEN, n->leader_term);
	if (!cluster_peers_send(n->cfg.peers, n->leader, FRAME_FORWARD,
	                        (struct span){head, has_term ? sizeof(head) : REQUEST_HEADER_LEN},
	                        (struct span){t->command, t->len}))
		return false;
	ticket_list_remove(ticket_list_of(n, t), t);
	t->request_id = ++n->request_id;
	t->at = (struct raft_point){0};
	t->leader = n->leader;
	t->term = has_term ? n->leader_term : 0;
	t->applied_before = kv_applied_index(node_kv(n));
	ticket_list_append(&n->forwarded, t, TICKET_FORWARDED);
	return true;
}

static struct node_ticket *find_forwarded_ticket(struct raftd_node *n, uint64_t number)
{
	for (struct node_ticket *t = n->forwarded.first; t != NULL; t = t->next)
		if (t->request_id == number)
			return t;
	return NULL;
}

/* A deposed leader may not know that we were added, so an older configuration is ignored. */
static void handle_removal_notice(struct raftd_node *n, uint64_t conf_index)
{
	struct raft_view v;

	raft_get_view(node_raft(n), &v);
	if (n->is_removed || v.leader != 0 || conf_index < v.conf_index)
		return;
	n->is_removed = true;
	n->cfg.changed(n->cfg.changed_ctx);
}

static void handle_forward_reply(struct raftd_node *n, uint64_t from, struct span payload)
{
	struct le_reader r = {payload.p, payload.len, false};
	uint64_t number = le_read64(&r);
	uint8_t outcome = le_read8(&r);
	uint64_t index = le_read64(&r);
	struct node_ticket *t = find_forwarded_ticket(n, number);

	if (!r.failed && number == REMOVAL_NOTICE_ID)
		handle_removal_notice(n, index);
	/* Ignore a reply that is malformed, or that arrives after its request has timed out. */
	if (r.failed || t == NULL || t->leader != from || outcome > NODE_STOPPED)
		return;
	ticket_list_remove(&n->forwarded, t);
	if (outcome == NODE_BUSY && index == DISK_FULL_INDEX)
		outcome = NODE_FULL;
	if (outcome == NODE_NO_LEADER)
		ticket_retry(t);
	else
		ticket_complete(t, outcome == NODE_STOPPED ? NODE_UNKNOWN : outcome, index,
		                (struct span){r.p, r.left});
}

void forward_on_link_lost(struct raftd_node *n, uint64_t id)
{
	struct node_ticket *next;

	for (struct node_ticket *t = n->forwarded.first; t != NULL; t = next) {
		next = t->next;
		if (t->leader == id)
			ticket_mark_ready(t, NODE_UNKNOWN);
	}
}

/* A compacted entry, or an equal command from another client, also counts as a possible match. */
static bool may_be_committed(const struct node_ticket *t, uint64_t end_index)
{
	for (uint64_t i = t->applied_before + 1; i < end_index; i++) {
		const struct raft_entry *entry = raft_entry(node_raft(t->node), i);

		if (entry == NULL || span_is(entry->data, (struct span){t->command, t->len}))
			return true;
	}
	return false;
}

void forward_on_entry_applied(struct raftd_node *n, const struct raft_entry *entry)
{
	if (entry->term == n->applied_term)
		return;
	n->applied_term = entry->term;
	for (struct node_ticket *next, *t = n->forwarded.first; t != NULL; t = next) {
		next = t->next;
		if (t->term == 0 || t->term >= entry->term || may_be_committed(t, entry->index))
			continue;
		ticket_list_remove(&n->forwarded, t);
		ticket_retry(t);
	}
}

/* ---- The leader's side */

static void send_forward_reply(void *arg, enum node_outcome outcome, uint64_t index,
                               struct span result)
{
	const struct node_ticket *t = arg;
	char head[REPLY_HEADER_LEN];

	le_put64(head, t->request_id);
	head[8] = (char)(outcome == NODE_FULL ? NODE_BUSY : outcome);
	le_put64(head + 9, outcome == NODE_FULL ? DISK_FULL_INDEX : index);
	/*
	 * A failure to send is ignored: the follower notices the broken link and treats the outcome
	 * as unknown.
	 */
	(void)cluster_peers_send(t->node->cfg.peers, t->origin, FRAME_FORWARD_REPLY,
	                         (struct span){head, sizeof(head)}, result);
}

static void handle_forwarded_request(struct raftd_node *n, uint64_t from, struct span payload)
{
	struct le_reader r = {payload.p, payload.len, false};
	uint64_t number = le_read64(&r);
	uint8_t kind = le_read8(&r);
	uint64_t term = 0;
	struct node_ticket *t;

	if (kind == COMMAND_IN_TERM) {
		kind = TICKET_COMMAND;
		term = le_read64(&r);
	}
	if (r.failed || kind < TICKET_COMMAND || kind > TICKET_TRANSFER)
		return;
	t = ticket_new(n, kind, r.left, send_forward_reply, NULL);
	if (t == NULL)
		return;
	if (r.left > 0)
		memcpy(t->command, r.p, r.left);
	t->arg = t;
	t->origin = from;
	t->term = term;
	t->request_id = number;
	(void)ticket_enqueue(t);
}

/*
 * Replies to a probe from a node that is no longer a member, with the index of the configuration.
 * Such a node gets no more entries, so it cannot learn of its removal from the log.
 */
static void notify_removed_member(struct raftd_node *n, uint64_t from)
{
	struct node_ticket probe = {.node = n, .origin = from, .request_id = REMOVAL_NOTICE_ID};
	struct raft_view v;

	raft_get_view(node_raft(n), &v);
	if (v.role == RAFT_LEADER && v.conf_index <= v.commit && conf_find(v.conf, from) == NULL)
		send_forward_reply(&probe, NODE_REFUSED, v.conf_index, (struct span){NULL, 0});
}

/* ---- Incoming frames */

void node_receive(struct raftd_node *n, uint64_t from, enum frame_type type, struct span payload)
{
	switch (type) {
	case FRAME_RAFT:
		node_receive_raft_message(n, payload);
		break;
	case FRAME_FORWARD:
		if (frame_is_probe(type, payload))
			notify_removed_member(n, from);
		else
			handle_forwarded_request(n, from, payload);
		break;
	case FRAME_FORWARD_REPLY:
		handle_forward_reply(n, from, payload);
		break;
	case FRAME_END:
		break;
	}
}
