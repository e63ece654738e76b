/*
 * api_read: runs linearizable and stale reads, which block if the query has an index.
 *
 *	node_read(), unless stale  ->  node_watch(), with an index  ->  node_read(), if consistent
 *
 * After blocking, a read with the default consistency returns this node's current state.  That is
 * linearizable: the first node_read() confirmed an earlier state, so the current state was the
 * cluster's state at some moment after the request arrived.  A ?consistent read confirms the
 * leadership again, so that a partitioned leader reports an error instead of "no change".
 *
 * A read that needs the index of a prefix, or of a key that may have been deleted, uses
 * node_await_deferred_work() if the store has not computed these indexes yet.
 */
#include <stdlib.h>

#include "api_access.h"
#include "api_route.h"
#include "os/clock.h"

static void free_api_read(struct api_wait *w)
{
	buf_done(&((struct api_read *)(void *)w)->room);
	free(w);
}

void *api_read_new(const struct api_request *r, size_t size)
{
	struct api_read *read = api_wait_new(r, size);

	if (read == NULL)
		return NULL;
	read->wait.free = free_api_read;
	read->query = r->query;
	return read;
}

static void on_read_step_done(void *arg, enum node_outcome outcome, uint64_t, struct span)
{
	struct api_read *r = arg;

	r->wait.ticket = NULL;
	if (outcome == NODE_DONE)
		r->resume(r);
	else
		api_reply_outcome(api_wait_end(&r->wait), outcome);
}

/*
 * Returns false if the store's indexes are up to date.  After a large deletion they lag for a
 * moment; the function then returns true and calls resume() when they are ready.
 */
static bool wait_for_store_indexes(struct api_read *r, void (*resume)(struct api_read *r))
{
	struct raftd_node *node = r->wait.api->node;
	enum kv_pending needs = r->needs != KV_PENDING_NOTHING ? r->needs : KV_PENDING_INDEXES;

	if (kv_pending_work(node_kv(node)) < needs)
		return false;
	r->resume = resume;
	api_wait_for(&r->wait, node_await_deferred_work(node, needs, on_read_step_done, r));
	return true;
}

static void finish_api_read(struct api_read *r)
{
	if (api_refuse_read(r))
		return;
	if (r->watch.kind != KV_WATCH_PREFIX || !wait_for_store_indexes(r, finish_api_read))
		r->reply(r);
}

/* Calls resume() after a leader has confirmed that the local state is current. */
static void confirm_api_read(struct api_read *r, void (*resume)(struct api_read *r))
{
	r->resume = resume;
	api_wait_for(&r->wait, node_read(r->wait.api->node, on_read_step_done, r));
}

/* Continues a blocking query after the watched index has changed or the wait time has elapsed. */
static void on_read_watch_done(void *arg, enum node_outcome outcome, uint64_t, struct span)
{
	struct api_read *r = arg;

	r->wait.ticket = NULL;
	if (outcome != NODE_DONE && outcome != NODE_UNKNOWN)
		api_reply_outcome(api_wait_end(&r->wait), outcome);
	else if (r->query.consistent)
		confirm_api_read(r, finish_api_read);
	else
		finish_api_read(r);
}

/*
 * Returns the query's wait time plus a jitter of up to one sixteenth, so that clients that arrived
 * together do not all time out together.  The low digits of the clock are random enough for this.
 */
static uint64_t jittered_wait_ms(const struct consul_query *q)
{
	uint64_t ns = q->wait_ns + (uint64_t)clock_boot_ns() % (q->wait_ns / 16 + 1);

	return (ns + CLOCK_NS_PER_MS - 1) / CLOCK_NS_PER_MS;
}

static void start_read_watch(struct api_read *r)
{
	struct node_ticket *t;

	if (api_refuse_read(r) || wait_for_store_indexes(r, start_read_watch))
		return;
	r->watch.since = api_blocking_index(r->wait.api, &r->query);
	t = node_watch(r->wait.api->node, &r->watch, jittered_wait_ms(&r->query),
	               on_read_watch_done, r);
	if (t != NULL && !r->query.stale)
		node_watch_require_leader(t);
	api_wait_for(&r->wait, t);
}

/*
 * Returns true if the query allows a stale read and the last contact with the leader is recent
 * enough for it.  A node that has not caught up would report existing keys as missing.
 */
static bool allows_stale_read(const struct api_read *r)
{
	const struct consul_query *q = &r->query;
	const struct raftd_node *node = r->wait.api->node;

	return q->stale && node_has_caught_up(node) &&
	       (q->max_stale_ns == 0 ||
	        node_last_contact_ms(node) <= q->max_stale_ns / CLOCK_NS_PER_MS);
}

void api_read_begin(struct api_read *r)
{
	r->resume = r->query.index > 0 ? start_read_watch : finish_api_read;
	if (allows_stale_read(r))
		r->resume(r);
	else
		confirm_api_read(r, r->resume);
}
