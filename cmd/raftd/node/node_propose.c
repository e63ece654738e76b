/*
 * This file handles requests that the whole cluster must carry out: commands and admin requests
 * (membership changes and leadership transfers).  The leader passes them to its core, and every
 * other node forwards them to the leader.
 *
 * An admin request is encoded as follows:
 *
 *	membership change    for each change: u8 type, u64 id, u8 promote, u8 length, info
 *	leadership transfer  u64 id of the new leader
 */
#include <string.h>

#include "base/le_buf.h"
#include "node_impl.h"
#include "raftd/kv/lock_check.h"

/* ---- Queueing requests */

static struct node_ticket *enqueue_request_copy(struct raftd_node *n, enum ticket_kind kind,
                                                struct span bytes, node_done_fn *done, void *arg)
{
	struct node_ticket *t = ticket_new(n, kind, bytes.len, done, arg);

	if (t == NULL)
		return NULL;
	if (bytes.len > 0)
		memcpy(t->command, bytes.p, bytes.len);
	return ticket_enqueue(t);
}

struct node_ticket *node_propose(struct raftd_node *n, struct span command, node_done_fn *done,
                                 void *arg)
{
	n->stat.proposals++;
	return enqueue_request_copy(n, TICKET_COMMAND, command, done, arg);
}

bool node_is_current_leader(struct raftd_node *n)
{
	struct raft_view v;

	raft_get_view(node_raft(n), &v);
	return v.role == RAFT_LEADER && v.term == n->applied_term &&
	       v.commit == kv_applied_index(node_kv(n));
}

void node_keep_in_term(struct node_ticket *t)
{
	t->term = t->node->applied_term;
	t->stays_in_term = true;
}

struct node_ticket *node_change_members(struct raftd_node *n, const struct raft_change *changes,
                                        size_t count, node_done_fn *done, void *arg)
{
	struct node_ticket *t = NULL;
	struct buf b = {0};
	struct err e;

	for (size_t i = 0; i < count; i++) {
		le_add8(&b, (uint8_t)changes[i].type);
		le_add64(&b, changes[i].id);
		le_add8(&b, changes[i].promote);
		le_add8(&b, (uint8_t)changes[i].info.len);
		buf_add(&b, changes[i].info.p, changes[i].info.len);
	}
	if (buf_ok(&b, &e) == 0)
		t = enqueue_request_copy(n, TICKET_CHANGE, buf_span(&b), done, arg);
	buf_done(&b);
	return t;
}

struct node_ticket *node_transfer_leadership(struct raftd_node *n, uint64_t to, node_done_fn *done,
                                             void *arg)
{
	char bytes[8];

	le_put64(bytes, to);
	return enqueue_request_copy(n, TICKET_TRANSFER, (struct span){bytes, sizeof(bytes)}, done,
	                            arg);
}

/* ---- Passing requests to the core */

/*
 * How long a leader with a full disk waits for its followers to commit a proposal without it,
 * before it refuses new proposals.
 */
#define FULL_WAIT_NS UINT64_C(500000000)

/*
 * Returns true if new proposals must be refused because the disk is full.  An accepted entry would
 * be written whenever space becomes available, so a clear refusal is better.  A single node refuses
 * at once.  The leader of a larger cluster refuses only if its oldest proposal is still not
 * committed after FULL_WAIT_NS.
 */
static bool is_blocked_by_full_disk(const struct raftd_node *n)
{
	const struct node_ticket *first = n->proposed.first;
	struct raft_view v;

	if (!n->is_full)
		return false;
	raft_get_view(node_raft(n), &v);
	return v.conf->count == 1 || (first != NULL && node_now() - first->since_ns > FULL_WAIT_NS);
}

/*
 * Pauses all proposals for NODE_RETRY_NS, because the core or the leader cannot accept them at the
 * moment.
 */
static void postpone_proposals(struct raftd_node *n)
{
	n->retry_at = node_now() + NODE_RETRY_NS;
	node_arm_timer(n);
}

/*
 * Returns true if the first proposal, which has a lock check (raftd/kv/lock_check.h), may be the
 * next log entry.  Otherwise it has been completed, or postponed until the log is applied.
 */
static bool admit_checked_command(struct raftd_node *n, const struct kv_command *c)
{
	struct buf result = {0};
	struct raft_view v;

	raft_get_view(node_raft(n), &v);
	if (v.last.index != kv_applied_index(node_kv(n))) {
		postpone_proposals(n);
		return false;
	}
	if (!kv_lock_check_fails(node_kv(n), c, &result))
		return true;
	ticket_complete(ticket_list_pop(&n->proposals), result.failed ? NODE_BUSY : NODE_DONE,
	                v.last.index, buf_span(&result));
	buf_done(&result);
	return false;
}

static void propose_batch(struct raftd_node *n)
{
	struct span data[NODE_BATCH_MAX];
	struct raft_event event = {.type = RAFT_PROPOSE, .data = data};
	struct replica_result a = {0};
	struct node_ticket *t, *next;
	struct kv_command c;

	for (t = n->proposals.first; t != NULL && event.count < NODE_BATCH_MAX; t = next) {
		next = t->next;
		/* The follower may already have retried a command that it sent in another term. */
		if (t->origin != 0 && t->term != 0 && t->term != n->leader_term)
			ticket_mark_ready(t, NODE_NO_LEADER);
		else if (t->stays_in_term && t->term != n->leader_term)
			ticket_mark_ready(t, NODE_TERM_ENDED);
		else if (kv_lock_check_decode(&c, (struct span){t->command, t->len}) &&
		         (event.count > 0 || !admit_checked_command(n, &c)))
			break;
		else
			data[event.count++] = (struct span){t->command, t->len};
	}
	if (event.count == 0)
		return;
	node_step(n, &event, &a);
	if (n->failed)
		return;
	if (a.status == RAFT_BUSY) {
		for (size_t i = 0; i < event.count; i++)
			ticket_mark_ready(n->proposals.first, NODE_BUSY);
		return;
	}
	if (a.status != RAFT_OK) {
		postpone_proposals(n);
		return;
	}
	for (size_t i = 0; i < event.count && (t = ticket_list_pop(&n->proposals)) != NULL; i++) {
		t->at = (struct raft_point){a.first.index + i, a.first.term};
		ticket_list_insert_by_index(&n->proposed, t);
	}
}

static bool decode_member_changes(struct span bytes, struct raft_change to[RAFT_MEMBERS_MAX],
                                  size_t *ret_count)
{
	struct le_reader r = {bytes.p, bytes.len, false};

	for (*ret_count = 0; r.left > 0 && !r.failed; ++*ret_count) {
		struct raft_change *c = &to[*ret_count];

		if (*ret_count == RAFT_MEMBERS_MAX)
			return false;
		c->type = le_read8(&r);
		c->id = le_read64(&r);
		c->promote = le_read8(&r) != 0;
		c->info = le_read_bytes(&r, le_read8(&r));
		if (c->type < RAFT_ADD || c->type > RAFT_SET_INFO || c->info.len > RAFT_INFO_MAX)
			return false;
	}
	return le_is_done(&r) && *ret_count > 0;
}

static void refuse_admin_request(struct node_ticket *t, const char *why)
{
	ticket_list_remove(&t->node->admin_requests, t);
	ticket_complete(t, NODE_REFUSED, 0, span_str(why));
}

/* Returns true if the change may start.  Otherwise it has been refused or postponed. */
static bool admit_member_change(struct raftd_node *n, struct node_ticket *t,
                                const struct raft_event *change)
{
	const enum quorum_check check = quorum_check_change(n, t, change);

	if (check == QUORUM_LOST) {
		refuse_admin_request(t, NODE_NO_MAJORITY);
	} else if (check == QUORUM_PENDING) {
		n->admin_retry_at = node_now() + NODE_RETRY_NS;
		node_arm_timer(n);
	}
	return check == QUORUM_KEPT;
}

/*
 * Passes one membership change or leadership transfer to the core.  If the core cannot accept the
 * request yet, it stays at the head of its queue.
 */
static void submit_admin_request(struct raftd_node *n, struct node_ticket *t)
{
	struct raft_change changes[RAFT_MEMBERS_MAX];
	struct raft_event event = {.type = RAFT_CHANGE, .changes = changes};
	struct replica_result a = {0};

	if (t->kind == TICKET_TRANSFER && t->len == 8) {
		event.type = RAFT_TRANSFER;
		event.node = le_get64(t->command);
		if (event.node == n->cfg.id && n->transfers.first == NULL) {
			ticket_mark_ready(t, NODE_DONE);
			return;
		}
	} else if (t->kind != TICKET_CHANGE ||
	           !decode_member_changes((struct span){t->command, t->len}, changes,
	                                  &event.count)) {
		refuse_admin_request(t, "invalid membership change or leadership transfer request");
		return;
	} else if (!admit_member_change(n, t, &event)) {
		return;
	}
	node_step(n, &event, &a);
	if (n->failed)
		return;
	if (a.status == RAFT_INVALID || a.status == RAFT_BEHIND) {
		refuse_admin_request(t, a.status == RAFT_BEHIND ? "the node has not caught up yet"
		                                                : a.why);
	} else if (a.status != RAFT_OK) {
		postpone_proposals(n);
	} else {
		ticket_list_remove(&n->admin_requests, t);
		t->at = a.first;
		if (t->kind == TICKET_TRANSFER)
			ticket_list_append(&n->transfers, t, TICKET_SUBMITTED);
		else
			ticket_list_insert_by_index(&n->proposed, t);
	}
}

/*
 * Forwards all requests in `list` to the leader.  A request from another node that mistook us for
 * the leader is not forwarded a second time; it ends with NODE_NO_LEADER.
 */
static void forward_all_to_leader(struct raftd_node *n, struct ticket_list *list)
{
	struct node_ticket *next;

	for (struct node_ticket *t = list->first; t != NULL; t = next) {
		next = t->next;
		if (t->origin != 0)
			ticket_mark_ready(t, NODE_NO_LEADER);
		else if (t->stays_in_term)
			ticket_mark_ready(t, NODE_TERM_ENDED);
		else if (!forward_to_leader(n, t)) {
			postpone_proposals(n);
			return;
		}
	}
}

void propose_queued_requests(struct raftd_node *n)
{
	/* A change that arrived during an election would expire before its quorum check ends. */
	for (struct node_ticket *t = n->admin_requests.first; t != NULL; t = t->next)
		if (t->kind == TICKET_CHANGE)
			ticket_set_deadline(t, t->since_ns + NODE_REPLY_WAIT_NS);
	if (n->leader == n->cfg.id) {
		while (n->proposals.first != NULL && is_blocked_by_full_disk(n))
			ticket_mark_ready(n->proposals.first, NODE_FULL);
		while (n->proposals.first != NULL && n->retry_at == 0 && !n->failed)
			propose_batch(n);
		while (n->admin_requests.first != NULL && n->retry_at == 0 &&
		       n->admin_retry_at == 0 && !n->failed)
			submit_admin_request(n, n->admin_requests.first);
	} else {
		forward_all_to_leader(n, &n->proposals);
		forward_all_to_leader(n, &n->admin_requests);
	}
}

/* ---- Results from the core */

static void deliver_command_result(struct node_ticket *t, const struct kv_output *out)
{
	t->long_result = kv_long_result_retain(out->long_result);
	if (t->long_result != NULL && t->origin != 0)
		result_parts_send_next(t);
	else
		ticket_complete(t, NODE_DONE, t->at.index, buf_span(&out->result));
}

void propose_on_entry_applied(struct raftd_node *n, const struct raft_entry *entry,
                              const struct kv_output *out)
{
	struct node_ticket *t;

	while ((t = n->proposed.first) != NULL && t->at.index <= entry->index) {
		(void)ticket_list_pop(&n->proposed);
		if (t->at.index == entry->index && t->at.term == entry->term)
			deliver_command_result(t, out);
		else
			/*
			 * Another entry was committed at this index, so the proposed entry never
			 * will be, and it is safe to retry.
			 */
			ticket_retry(t);
	}
}

/*
 * A snapshot does not show whether the entries that it replaces are those that this node proposed,
 * so their outcome is unknown.
 */
void propose_on_snapshot_installed(struct raftd_node *n, struct raft_point at)
{
	while (n->proposed.first != NULL && n->proposed.first->at.index <= at.index)
		ticket_mark_ready(n->proposed.first, NODE_UNKNOWN);
}
