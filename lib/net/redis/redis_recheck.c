/*
 * redis_recheck: asks the seeds for the primaries again while a reply is overdue.
 *
 * A primary that hangs, or whose host is cut off, does not close its connections.  Without this
 * search, a request would wait for its whole timeout, even long after the failover has finished.
 */
#include "net/redis/redis_router.h"
#include "os/clock.h"
#include "os/wait.h"

#define RECHECK_AFTER_MS 250
/* A search that no seed has replied to is started again after this time. */
#define SEARCH_LIMIT_MS  2000
/* The seeds and the nodes are polled in turn, so a node's reply is delayed by up to this time. */
#define POLL_SLICE_MS    5

void redis_recheck_reset(struct redis_router *r)
{
	if (r->is_rechecking)
		redis_pool_abandon(&r->seed_links);
	r->is_rechecking = false;
	r->recheck_ns = wait_deadline_ms(RECHECK_AFTER_MS);
}

static void fail_replaced_links(struct redis_router *r)
{
	struct links *all = &r->nodes.links.all;
	struct err cause;

	err_set(&cause, REDIS_REPLACED, "it has not replied, and is not the primary any more");
	for (unsigned n = 0; n < r->owner->commands[0]; n++) {
		const struct routed_command *c = &r->command[n];

		/* The target of an ASK redirection may be a new node, which has no slot yet. */
		if (c->is_sent && !c->is_asked && all->servers[c->link].state == LINK_PENDING &&
		    !redis_slot_map_has_node(&r->map, &r->nodes.address[c->link]))
			links_fail(all, c->link, &cause);
	}
}

void redis_recheck_advance(struct redis_router *r)
{
	enum finder_result result;

	if (!r->is_rechecking && clock_mono_ns() < r->recheck_ns)
		return;
	if (!r->is_rechecking) {
		r->is_rechecking = true;
		r->recheck_ns = wait_deadline_ms(SEARCH_LIMIT_MS);
		redis_finder_begin(r, &r->seed_links);
	}
	result = redis_finder_advance(r);
	/* The finder names a seed that has failed, but messages must name the silent node. */
	for (size_t i = 0; i < r->nodes.links.all.count; i++)
		if (r->nodes.links.all.servers[i].state == LINK_PENDING)
			redis_router_show(r, &r->nodes.address[i]);
	if (result == FINDER_WAITING && clock_mono_ns() < r->recheck_ns)
		return;
	if (result == FINDER_FOUND)
		fail_replaced_links(r);
	/* A seed that is cut off together with the old primary never learns of the failover. */
	if (redis_pool_has_pending(&r->nodes))
		redis_finder_rotate_seeds(r);
	redis_recheck_reset(r);
}

bool redis_recheck_poll(struct redis_router *r, int64_t deadline_ns)
{
	const int64_t wake_ns = r->is_rechecking ? wait_deadline_ms(POLL_SLICE_MS) : r->recheck_ns;
	const int64_t until_ns = wake_ns < deadline_ns ? wake_ns : deadline_ns;

	if (r->is_rechecking)
		(void)links_poll(&r->seed_links.links.all, until_ns);
	return links_poll(&r->nodes.links.all, r->is_rechecking ? 0 : until_ns) ||
	       clock_mono_ns() < deadline_ns;
}
