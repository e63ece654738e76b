/*
 * This file manages the tickets of waiting requests: reads wait for their read round, watches wait
 * for a change, and every ticket has a deadline.  Commands and admin requests are in
 * node_propose.c.
 */
#include <stdlib.h>

#include "base/count.h"
#include "node_impl.h"

/* Check the loop's time budget each time this many tickets have been completed. */
#define BUDGET_CHECK_INTERVAL 16
/*
 * A follower with a full disk acknowledges nothing, so the leader soon stops sending it entries.
 * Its reads then cannot complete, and fail after this time so that the client tries another member.
 */
#define FULL_READ_WAIT_NS     UINT64_C(250000000)

/* ---- Life cycle of a ticket */

struct node_ticket *ticket_new(struct raftd_node *n, enum ticket_kind kind, size_t room,
                               node_done_fn *done, void *arg)
{
	struct node_ticket *t = malloc(sizeof(*t) + room);

	if (t == NULL)
		return NULL;
	*t = (struct node_ticket){.node = n, .kind = kind, .done = done, .arg = arg, .len = room};
	return t;
}

static void ticket_free(struct node_ticket *t)
{
	kv_long_result_drop(t->long_result);
	buf_done(&t->parts);
	free(t);
}

static uint64_t ticket_timeout_ns(const struct node_ticket *t)
{
	const struct raftd_node *n = t->node;

	if (n->leader == 0)
		return NODE_LEADER_WAIT_NS;
	if (t->kind == TICKET_READ && n->is_full && n->leader != n->cfg.id)
		return FULL_READ_WAIT_NS;
	return NODE_REPLY_WAIT_NS;
}

struct node_ticket *ticket_enqueue(struct node_ticket *t)
{
	struct raftd_node *n = t->node;

	t->since_ns = node_now();
	if (!heap_add(&n->timeouts, &t->timeout, t->since_ns + ticket_timeout_ns(t))) {
		ticket_free(t);
		return NULL;
	}
	t->state = TICKET_QUEUED;
	ticket_list_append(ticket_list_of(n, t), t, TICKET_QUEUED);
	if (n->is_removed && t->kind != TICKET_DEFERRED_WORK)
		ticket_mark_ready(t, NODE_NO_LEADER);
	/* Without a leader, no step follows that would set the timer for the ticket's deadline. */
	if (n->leader == 0)
		node_arm_timer(n);
	node_schedule_flush(n);
	return t;
}

void ticket_retry(struct node_ticket *t)
{
	if (t->done == NULL) {
		heap_remove(&t->node->timeouts, &t->timeout);
		ticket_free(t);
		return;
	}
	t->state = TICKET_QUEUED;
	ticket_list_append(ticket_list_of(t->node, t), t, TICKET_QUEUED);
	node_schedule_flush(t->node);
}

/* Records the latency of a successful command or read in the node's histograms. */
static void record_ticket_latency(struct node_ticket *t)
{
	struct raftd_node_stat *s = &t->node->stat;

	if (t->kind == TICKET_COMMAND)
		prometheus_add_time(&s->write_times, node_now() - t->since_ns);
	else if (t->kind == TICKET_READ)
		prometheus_add_time(&s->read_times, node_now() - t->since_ns);
}

void ticket_complete(struct node_ticket *t, enum node_outcome outcome, uint64_t index,
                     struct span result)
{
	if (outcome == NODE_DONE && t->state == TICKET_FORWARDED) {
		int more = result_parts_collect(t, result);

		if (more > 0) {
			ticket_list_append(&t->node->forwarded, t, TICKET_FORWARDED);
			return;
		}
		if (more < 0)
			outcome = NODE_UNKNOWN;
	}
	if (outcome == NODE_DONE)
		record_ticket_latency(t);
	heap_remove(&t->node->timeouts, &t->timeout);
	if (t->done != NULL)
		t->done(t->arg, outcome, index, result);
	ticket_free(t);
}

void ticket_mark_ready(struct node_ticket *t, enum node_outcome outcome)
{
	struct raftd_node *n = t->node;

	if (t->watch != NULL)
		kv_watch_remove(node_kv(n), t->watch);
	t->watch = NULL;
	ticket_list_remove(ticket_list_of(n, t), t);
	heap_remove(&n->timeouts, &t->timeout);
	t->outcome = outcome;
	ticket_list_append(&n->ready, t, TICKET_READY);
	node_schedule_flush(n);
}

void node_cancel(struct raftd_node *n, struct node_ticket *t)
{
	/*
	 * The core or the leader already has the request and will reply, so keep the ticket and
	 * only drop its callback.
	 */
	if ((t->state == TICKET_SUBMITTED && t->kind != TICKET_WATCH) ||
	    t->state == TICKET_FORWARDED) {
		t->done = NULL;
		return;
	}
	if (t->watch != NULL)
		kv_watch_remove(node_kv(n), t->watch);
	ticket_list_remove(ticket_list_of(n, t), t);
	heap_remove(&n->timeouts, &t->timeout);
	ticket_free(t);
}

/* ---- Reads */

struct node_ticket *node_read(struct raftd_node *n, node_done_fn *done, void *arg)
{
	struct node_ticket *t = ticket_new(n, TICKET_READ, 0, done, arg);

	n->stat.reads++;
	return t == NULL ? NULL : ticket_enqueue(t);
}

/* Asks the core to confirm all reads of this loop iteration in a single round. */
static void start_read_round(struct raftd_node *n)
{
	struct raft_event event = {.type = RAFT_REQUEST_READ, .context = ++n->round};
	struct replica_result a = {0};
	struct node_ticket *t;

	while ((t = ticket_list_pop(&n->reads)) != NULL) {
		t->round = n->round;
		ticket_list_append(&n->rounds, t, TICKET_SUBMITTED);
	}
	node_step(n, &event, &a);
	if (a.status == RAFT_OK && !n->failed)
		return;
	/*
	 * The core has rejected the round.  If a limit was reached, the reads fail with NODE_BUSY.
	 * Otherwise they are queued again to wait for the end of the election.
	 */
	if (a.status != RAFT_BUSY)
		tickets_finish_read_round(n, event.context, false);
	while (n->rounds.last != NULL && n->rounds.last->round == event.context)
		ticket_mark_ready(n->rounds.last, NODE_BUSY);
}

void tickets_finish_read_round(struct raftd_node *n, uint64_t round, bool granted)
{
	struct node_ticket *t = n->rounds.first;

	while (t != NULL && t->round < round)
		t = t->next;
	for (struct node_ticket *next; t != NULL && t->round == round; t = next) {
		next = t->next;
		ticket_list_remove(&n->rounds, t);
		if (granted)
			ticket_complete(t, NODE_DONE, 0, (struct span){NULL, 0});
		else
			ticket_retry(t);
	}
}

/* ---- Waiting for the store's deferred work */

struct node_ticket *node_await_deferred_work(struct raftd_node *n, enum kv_pending left,
                                             node_done_fn *done, void *arg)
{
	struct node_ticket *t = ticket_new(n, TICKET_DEFERRED_WORK, 0, done, arg);

	if (t == NULL)
		return NULL;
	t->left = left;
	return ticket_enqueue(t);
}

static void check_deferred_waits(struct raftd_node *n)
{
	enum kv_pending left = kv_pending_work(node_kv(n));

	for (struct node_ticket *next, *t = n->deferred_waits.first; t != NULL; t = next) {
		next = t->next;
		if (left < t->left)
			ticket_mark_ready(t, NODE_DONE);
	}
}

/* ---- Watches */

struct node_ticket *node_watch(struct raftd_node *n, const struct kv_watch_spec *spec,
                               uint64_t wait_ms, node_done_fn *done, void *arg)
{
	struct node_ticket *t = ticket_new(n, TICKET_WATCH, 0, done, arg);
	struct kv_watch_spec own = *spec;
	struct err e;
	int r;

	if (t == NULL)
		return NULL;
	own.cookie = (uint64_t)(uintptr_t)t;
	r = kv_watch_add(node_kv(n), &own, &t->watch, &e);
	if (r < 0 ||
	    !heap_add(&n->timeouts, &t->timeout, node_now() + wait_ms * UINT64_C(1000000))) {
		if (r == 0)
			kv_watch_remove(node_kv(n), t->watch);
		ticket_free(t);
		return NULL;
	}
	ticket_list_append(&n->watches, t, TICKET_SUBMITTED);
	if (r > 0)
		ticket_mark_ready(t, NODE_DONE);
	else
		node_arm_timer(n);
	return t;
}

void node_watch_require_leader(struct node_ticket *t)
{
	t->needs_leader = true;
}

/* The other members may be committing changes, so the clients of watches should move to them. */
static void mark_node_isolated(struct raftd_node *n)
{
	n->isolated_at = 0;
	n->is_isolated = true;
	for (struct node_ticket *next, *t = n->watches.first; t != NULL; t = next) {
		next = t->next;
		if (t->needs_leader)
			ticket_mark_ready(t, NODE_NO_LEADER);
	}
}

void tickets_wake_watches(const struct kv_output *out)
{
	for (size_t i = 0; i < kv_output_triggered_count(out); i++) {
		struct node_ticket *t =
		    (struct node_ticket *)(uintptr_t)kv_output_triggered_watch(out, i);

		t->watch = NULL; /* The store has already removed the watch that it reported. */
		ticket_mark_ready(t, NODE_DONE);
	}
}

/* ---- Work done once per loop iteration */

bool tickets_need_flush(const struct raftd_node *n)
{
	return n->ready.first != NULL ||
	       (n->leader != 0 && n->retry_at == 0 &&
	        (n->proposals.first != NULL ||
	         (n->admin_requests.first != NULL && n->admin_retry_at == 0) ||
	         n->reads.first != NULL));
}

void tickets_flush(struct raftd_node *n)
{
	struct node_ticket *t;

	if (n->leader != 0 && n->retry_at == 0 && !n->failed) {
		propose_queued_requests(n);
		if (n->reads.first != NULL && !n->failed)
			start_read_round(n);
	}
	check_deferred_waits(n);
	/*
	 * Complete only the tickets that are ready now.  Tickets that become ready during the
	 * callbacks wait for the next loop iteration.
	 */
	for (uint64_t left = n->ready.count; left > 0 && (t = ticket_list_pop(&n->ready)) != NULL;
	     left--) {
		ticket_complete(t, t->outcome, 0, (struct span){NULL, 0});
		if (left % BUDGET_CHECK_INTERVAL == 0 && loop_turn_is_over_budget(n->cfg.turn))
			break;
	}
}

/*
 * A leadership transfer is complete when another node is the leader.  If the core has abandoned the
 * transfer, it is retried.
 */
void tickets_check_transfers(struct raftd_node *n, const struct raft_view *v)
{
	struct node_ticket *t;

	if (v->leader == 0 || v->transfer_to != 0)
		return;
	while ((t = ticket_list_pop(&n->transfers)) != NULL)
		if (v->leader != n->cfg.id)
			ticket_complete(t, NODE_DONE, 0, (struct span){NULL, 0});
		else
			ticket_retry(t);
}

/* ---- Deadlines */

void ticket_set_deadline(struct node_ticket *t, uint64_t at_ns)
{
	heap_remove(&t->node->timeouts, &t->timeout);
	/* Cannot fail: the timeout was just removed from this heap, so there is room for it. */
	(void)heap_add(&t->node->timeouts, &t->timeout, at_ns);
}

void tickets_on_leader_lost(struct raftd_node *n)
{
	struct ticket_list *const all[] = {&n->proposals, &n->admin_requests, &n->reads,
	                                   &n->proposed,  &n->transfers,      &n->forwarded,
	                                   &n->rounds};
	uint64_t end = node_now() + NODE_LEADER_WAIT_NS;

	n->isolated_at = end;
	for (size_t i = 0; i < COUNT(all); i++)
		for (struct node_ticket *t = all[i]->first; t != NULL; t = t->next) {
			if (t->timeout.key > end)
				ticket_set_deadline(t, end);
		}
}

static enum node_outcome timeout_outcome(const struct node_ticket *t)
{
	if (t->kind == TICKET_WATCH || t->state == TICKET_FORWARDED || t->state == TICKET_SENDING)
		return NODE_UNKNOWN;
	if (t->state == TICKET_SUBMITTED && t->kind != TICKET_READ)
		return NODE_UNKNOWN;
	if (t->node->is_full && t->node->leader != 0)
		return NODE_FULL;
	/*
	 * The request had no effect.  If there is a leader, the request was held up, as a
	 * membership change is by the previous change.
	 */
	return t->node->leader != 0 ? NODE_BUSY : NODE_NO_LEADER;
}

void tickets_expire(struct raftd_node *n, uint64_t now)
{
	struct heap_node *first;

	if (n->isolated_at != 0 && n->isolated_at <= now)
		mark_node_isolated(n);
	if (n->retry_at != 0 && n->retry_at <= now) {
		n->retry_at = 0;
		node_schedule_flush(n);
	}
	if (n->admin_retry_at != 0 && n->admin_retry_at <= now) {
		n->admin_retry_at = 0;
		node_schedule_flush(n);
	}
	while ((first = heap_first(&n->timeouts)) != NULL && first->key <= now) {
		struct node_ticket *t = (struct node_ticket *)first;

		ticket_mark_ready(t, timeout_outcome(t));
	}
}

static void on_expiry_tick_done(void *arg, enum node_outcome, uint64_t, struct span)
{
	struct raftd_node *n = arg;

	n->tick_pending = false;
}

void node_propose_expiry_tick(struct raftd_node *n, uint64_t now)
{
	if (n->tick_pending || n->leader != n->cfg.id || n->is_full ||
	    kv_next_expiry(node_kv(n)) > raft_clock(node_raft(n), now))
		return;
	n->tick_pending = node_propose(n, (struct span){NULL, 0}, on_expiry_tick_done, n) != NULL;
}

void tickets_stop_all(struct raftd_node *n)
{
	struct ticket_list *const all[] = {&n->proposals,      &n->admin_requests, &n->reads,
	                                   &n->watches,        &n->ready,          &n->proposed,
	                                   &n->transfers,      &n->forwarded,      &n->rounds,
	                                   &n->deferred_waits, &n->sending};
	struct node_ticket *t;

	for (size_t i = 0; i < COUNT(all); i++)
		while ((t = ticket_list_pop(all[i])) != NULL) {
			if (t->watch != NULL)
				kv_watch_remove(node_kv(n), t->watch);
			ticket_complete(t, NODE_STOPPED, 0, (struct span){NULL, 0});
		}
	heap_done(&n->timeouts);
}
