#include "net/redis/redis_router.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/container_of.h"
#include "base/count.h"
#include "net/redis/redis_text.h"
#include "os/clock.h"
#include "os/wait.h"

/* For one request, this many searches and redirections follow each other without a pause. */
#define LOOKUPS_MAX   2
#define REDIRECTS_MAX 5

#define FAILOVER_PAUSE_MS 200
/* The pause while a slot is being moved doubles from MOVE_PAUSE_MS up to this many times. */
#define MOVE_DOUBLINGS    5
#define MOVE_PAUSE_MS     3
#define MOVE_WAIT_NS      (2 * CLOCK_NS_PER_SEC)

/*
 * After a failover, the old primary can keep accepting writes for many seconds.  A connection is
 * therefore used only if a Sentinel has named its server this recently, or if no Sentinel replies
 * within CONFIRM_WAIT_MS.
 */
#define CONFIRMED_NS    CLOCK_NS_PER_SEC
#define CONFIRM_WAIT_MS 150

/* The next step for a command.  A round as a whole takes the greatest of its steps. */
enum next_step {
	STEP_FINISHED,
	STEP_SEND,     /* The command did not fit into this round. */
	STEP_REDIRECT, /* Send it to the node that a reply has named. */
	STEP_WAIT,     /* Its slot is being moved. */
	STEP_LOOKUP,   /* Its node is down or is not the primary any more. */
	STEP_FAIL,     /* The request fails with last_error. */
};

/*
 * ---- Querying the seeds for the primaries again while a reply is overdue
 *
 * A primary that hangs, or whose host is cut off, does not close its connections.  Without this
 * search, a request would wait for its whole timeout, even long after the failover has finished.
 */

#define RECHECK_AFTER_MS 250
/* A search that no seed has replied to is started again after this time. */
#define SEARCH_LIMIT_MS  2000
/* The seeds and the nodes are polled in turn, so a node's reply is delayed by up to this time. */
#define POLL_SLICE_MS    5

/* Ends a search that is under way, and schedules the next search. */
static void redis_recheck_reset(struct redis_router *r)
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

/* Continues or starts the search when it is due, and fails the links to replaced nodes. */
static void redis_recheck_advance(struct redis_router *r)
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

/* Works like links_poll() on the nodes, but also returns true when the search may continue. */
static bool redis_recheck_poll(struct redis_router *r, int64_t deadline_ns)
{
	const int64_t wake_ns = r->is_rechecking ? wait_deadline_ms(POLL_SLICE_MS) : r->recheck_ns;
	const int64_t until_ns = wake_ns < deadline_ns ? wake_ns : deadline_ns;

	if (r->is_rechecking)
		(void)links_poll(&r->seed_links.links.all, until_ns);
	return links_poll(&r->nodes.links.all, r->is_rechecking ? 0 : until_ns) ||
	       clock_mono_ns() < deadline_ns;
}

/* ---- Routing */

static struct links_server *owner_link(const struct redis_router *r)
{
	return &r->owner->all.servers[0];
}

static void use_link(struct redis_router *r, size_t i)
{
	r->last_link = i;
	redis_router_show(r, &r->nodes.address[i]);
}

static void distrust_map(struct redis_router *r)
{
	r->is_map_valid = false;
	redis_finder_rotate_seeds(r);
}

/* ---- Sending a round. */

/* Returns the index of the argument that is the command's first key, or 0 if it has no key. */
static size_t find_key(const struct span *args, size_t count)
{
	static const char *const keyless[] = {"CLUSTER", "INFO", "PUBLISH", "SUBSCRIBE"};

	if (span_is(args[0], span_str("EVAL")) || span_is(args[0], span_str("EVAL_RO")))
		return span_is(args[2], span_str("0")) ? 0 : 3;
	for (size_t i = 0; i < COUNT(keyless); i++)
		if (span_is(args[0], span_str(keyless[i])))
			return 0;
	return count > 1 ? 1 : 0;
}

void redis_router_add(struct redis_router *r, unsigned n, const struct span *args, size_t count)
{
	const size_t key = find_key(args, count);

	r->command[n] = (struct routed_command){.end = owner_link(r)->request.len,
	                                        .slot = key > 0 ? redis_slot(args[key])
	                                                        : r->owner->keyless_slot};
}

static void queue_command(struct redis_router *r, unsigned n, size_t link)
{
	struct redis_links *to = &r->nodes.links;
	struct routed_command *c = &r->command[n];
	const size_t start = n > 0 ? r->command[n - 1].end : 0;

	if (c->is_asked)
		redis_links_add(to, link, (struct span[]){span_str("ASKING")}, 1);
	buf_add(links_request_buf(&to->all, link), owner_link(r)->request.data + start,
	        c->end - start);
	redis_router_show(r, &r->nodes.address[link]);
	c->is_sent = true;
	c->link = link;
	c->reply = to->commands[link]++;
}

static const struct redis_address *command_node(const struct redis_router *r, unsigned n)
{
	const struct routed_command *c = &r->command[n];

	return c->is_asked ? &c->asked_node : redis_slot_map_owner(&r->map, c->slot);
}

static bool is_finished(const struct redis_router *r, unsigned n)
{
	return r->owner->replies[0].reply[n] != NULL;
}

static void send_round(struct redis_router *r)
{
	struct redis_links *to = &r->nodes.links;

	r->phase = REDIS_SENDING;
	redis_recheck_reset(r);
	redis_links_clear(&r->nodes.links);
	for (unsigned n = 0; n < r->owner->commands[0]; n++) {
		const struct redis_address *node = is_finished(r, n) ? NULL : command_node(r, n);
		const int link = node != NULL ? redis_pool_link(&r->nodes, node) : -1;

		r->command[n].is_sent = false;
		/* Leave room for ASKING in any case, so that no command overtakes another. */
		if (link >= 0 && to->commands[link] + 2 <= REDIS_LINKS_REPLIES)
			queue_command(r, n, (size_t)link);
	}
	for (size_t i = 0; i < to->all.count; i++)
		if (to->commands[i] > 0)
			redis_links_send(to, i);
}

static void begin_search(struct redis_router *r, int64_t until_ns)
{
	r->phase = REDIS_FINDING;
	r->until_ns = until_ns;
	redis_finder_begin(r,
	                   r->owner->all.url->topology == URL_CLUSTER ? &r->nodes : &r->seed_links);
}

static void begin_round(struct redis_router *r)
{
	if (r->is_map_valid)
		send_round(r);
	else
		begin_search(r, WAIT_FOREVER);
}

/* ---- The results of a round. */

static enum next_step handle_failed_link(struct redis_router *r, size_t i)
{
	const struct links_server *k = &r->nodes.links.all.servers[i];
	const bool is_replaced = k->cause.code == REDIS_REPLACED;

	r->last_error = k->cause;
	if (k->cause.code == EPERM || k->cause.code == EOPNOTSUPP || k->cause.code == ENOMEM)
		return STEP_FAIL;
	r->last_error.code = EAGAIN;
	if (!links_has_sent_request(&r->nodes.links.all, i) ||
	    (r->may_resend && (is_replaced || (k->is_reused && r->lookups == 0))))
		return is_replaced ? STEP_REDIRECT : STEP_LOOKUP; /* A new map could be older. */
	distrust_map(r);
	return STEP_FAIL;
}

static void record_slot_move(struct redis_router *r, unsigned slot)
{
	err_set(&r->last_error, EAGAIN, "slot %u is being moved to another node", slot);
}

static enum next_step follow_redirect(struct redis_router *r, struct routed_command *c,
                                      const struct redis_redirect *to)
{
	record_slot_move(r, to->slot);
	c->is_asked = !to->is_permanent;
	c->asked_node = to->to;
	c->slot = to->slot;
	if (to->is_permanent &&
	    redis_slot_map_assign(&r->map, to->slot, to->slot, &to->to, &r->last_error) < 0)
		return STEP_FAIL;
	return STEP_REDIRECT;
}

/* Returns STEP_FINISHED if the error is the final reply to the command. */
static enum next_step handle_error_reply(struct redis_router *r, struct routed_command *c,
                                         const char *error)
{
	const bool is_cluster = r->owner->all.url->topology == URL_CLUSTER;
	struct redis_redirect redirect;

	c->is_asked = false;
	if (is_cluster && redis_parse_redirect(error, &r->nodes.address[c->link], &redirect))
		return follow_redirect(r, c, &redirect);
	if (strncmp(error, "TRYAGAIN ", strlen("TRYAGAIN ")) == 0) {
		record_slot_move(r, c->slot);
		return STEP_WAIT;
	}
	if (redis_is_failover_error(error)) {
		err_set(&r->last_error, EAGAIN, "%s", error);
		return STEP_LOOKUP;
	}
	if (!is_cluster || redis_classify_error(error) != REDIS_ERROR_CLUSTER)
		return STEP_FINISHED;
	/* A script has lost a key while it ran, so it may have run in part. */
	err_set(&r->last_error, EAGAIN, "a key of slot %u is on another node", c->slot);
	distrust_map(r);
	return STEP_FAIL;
}

static enum next_step handle_command_result(struct redis_router *r, unsigned n)
{
	struct routed_command *c = &r->command[n];
	redisReply **reply = &r->nodes.links.replies[c->link].reply[c->reply];
	enum next_step step = STEP_FINISHED;

	if (is_finished(r, n))
		return STEP_FINISHED;
	if (!c->is_sent && command_node(r, n) != NULL)
		return STEP_SEND;
	if (!c->is_sent) {
		err_set(&r->last_error, EAGAIN, "no node of the Cluster has slot %u", c->slot);
		return STEP_LOOKUP;
	}
	use_link(r, c->link);
	if (r->nodes.links.all.servers[c->link].state != LINK_REPLIED) {
		c->is_asked = false;
		return handle_failed_link(r, c->link);
	}
	if ((*reply)->type == REDIS_REPLY_ERROR)
		step = handle_error_reply(r, c, (*reply)->str);
	if (step != STEP_FINISHED)
		return step;
	if (redis_check_reply(r->owner, 0, n, *reply, &r->last_error) < 0)
		return STEP_FAIL;
	r->owner->replies[0].reply[n] = *reply;
	*reply = NULL;
	return STEP_FINISHED;
}

static void pause_request(struct redis_router *r, int64_t ms)
{
	r->phase = REDIS_PAUSED;
	r->until_ns = wait_deadline_ms(ms);
}

static void fail_request(struct redis_router *r)
{
	links_fail(&r->owner->all, 0, &r->last_error);
}

static void retry_after_lookup(struct redis_router *r)
{
	distrust_map(r);
	if (r->lookups++ < LOOKUPS_MAX)
		begin_round(r);
	else if (r->owner->waits_for_failover)
		pause_request(r, FAILOVER_PAUSE_MS);
	else
		fail_request(r);
}

static void retry_after_move(struct redis_router *r)
{
	if (!r->owner->waits_for_failover && clock_mono_ns() - r->began_ns > MOVE_WAIT_NS) {
		fail_request(r);
		return;
	}
	pause_request(r, MOVE_PAUSE_MS << r->pauses);
	r->pauses += r->pauses < MOVE_DOUBLINGS;
	r->redirects = 0;
}

static void finish_round(struct redis_router *r)
{
	enum next_step step = STEP_FINISHED;
	struct err worst_error = {0};
	size_t worst_link = r->last_link;

	redis_recheck_reset(r);
	for (unsigned n = 0; n < r->owner->commands[0] && step != STEP_FAIL; n++) {
		const enum next_step needed = handle_command_result(r, n);

		if (needed > step) {
			step = needed;
			worst_error = r->last_error;
			worst_link = r->last_link;
		}
	}
	if (step == STEP_FINISHED) {
		owner_link(r)->state = LINK_REPLIED;
		return;
	}
	r->last_error = worst_error;
	if (r->nodes.address[worst_link].port != 0)
		use_link(r, worst_link);
	if (step == STEP_FAIL)
		fail_request(r);
	else if (step == STEP_LOOKUP)
		retry_after_lookup(r);
	else if (step == STEP_SEND || (step == STEP_REDIRECT && r->redirects++ < REDIRECTS_MAX))
		send_round(r);
	else
		retry_after_move(r);
}

/* ---- The phases. */

/* Returns false if the search is still waiting for replies. */
static bool continue_search(struct redis_router *r)
{
	const enum finder_result result = redis_finder_advance(r);

	/* A recheck is not counted, because its traffic would make a silent node look alive. */
	r->search_bytes = redis_pool_bytes_transferred(&r->seed_links);
	if (result == FINDER_WAITING && clock_mono_ns() < r->until_ns)
		return false;
	if (result == FINDER_WAITING) {
		redis_pool_abandon(r->finder.pool);
		redis_finder_rotate_seeds(r);
	}
	if (result == FINDER_FOUND || r->is_map_valid) {
		r->is_map_valid = true;
		r->found_ns = clock_mono_ns();
		send_round(r);
		return true;
	}
	r->last_error = r->finder.why;
	fail_request(r);
	return true;
}

/* Does everything that is possible without waiting. */
static void advance_request(struct redis_router *r)
{
	struct links_server *k = owner_link(r);

	while (k->state == LINK_PENDING) {
		if (r->phase == REDIS_SENDING && redis_pool_has_pending(&r->nodes))
			redis_recheck_advance(r);
		if (r->phase == REDIS_SENDING && !redis_pool_has_pending(&r->nodes))
			finish_round(r);
		else if (r->phase == REDIS_PAUSED && clock_mono_ns() >= r->until_ns)
			begin_round(r);
		else if (r->phase != REDIS_FINDING || !continue_search(r))
			break;
	}
	k->bytes_transferred = redis_pool_bytes_transferred(&r->nodes) + r->search_bytes;
}

void redis_router_send(struct redis_router *r)
{
	struct redis_links *l = r->owner;
	struct links_server *k = owner_link(r);
	const bool uses_sentinels = l->all.url->topology == URL_SENTINEL;

	if (k->state != LINK_IDLE)
		return;
	k->state = LINK_PENDING;
	k->sent = k->request.len;
	for (l->replies[0].count = 0; l->replies[0].count < l->commands[0]; l->replies[0].count++)
		l->replies[0].reply[l->replies[0].count] = NULL;
	r->began_ns = clock_mono_ns();
	r->lookups = r->redirects = r->pauses = 0;
	r->may_resend = !l->all.is_single && !l->all.never_reconnects;
	if (buf_ok(&k->request, &r->last_error) < 0) {
		fail_request(r);
		return;
	}
	/* The specification requires asking the Sentinels before each new connection. */
	redis_links_clear(&r->nodes.links);
	if (uses_sentinels && !links_is_connected(&r->nodes.links.all, r->last_link))
		r->is_map_valid = false;
	if (uses_sentinels && r->is_map_valid && r->began_ns - r->found_ns > CONFIRMED_NS)
		begin_search(r, wait_deadline_ms(CONFIRM_WAIT_MS));
	else
		begin_round(r);
	advance_request(r);
}

static struct redis_router *router_of(struct links *all)
{
	return container_of(all, struct redis_links, all)->router;
}

static bool poll_router(struct links *all, int64_t deadline_ns)
{
	struct redis_router *r = router_of(all);
	int64_t wake_ns = r->phase == REDIS_SENDING ? WAIT_FOREVER : r->until_ns;
	bool has_progress = false;

	if (owner_link(r)->state != LINK_PENDING)
		return false;
	if (r->phase == REDIS_FINDING && r->finder.next_ns < wake_ns)
		wake_ns = r->finder.next_ns;
	if (wake_ns < deadline_ns)
		deadline_ns = wake_ns;
	if (r->phase == REDIS_PAUSED)
		wait_pause(deadline_ns);
	else if (r->phase == REDIS_SENDING)
		has_progress = redis_recheck_poll(r, deadline_ns);
	else
		has_progress = links_poll(&r->finder.pool->links.all, deadline_ns);
	has_progress |= clock_mono_ns() >= wake_ns;
	advance_request(r);
	return has_progress;
}

/* A server that has not replied in time may have been replaced, so the seeds are asked again. */
static void abandon_request(struct redis_router *r)
{
	redis_pool_abandon(&r->nodes);
	redis_pool_abandon(&r->seed_links);
	distrust_map(r);
}

void redis_router_time_out(struct redis_router *r, struct err *e)
{
	const struct links *all = &r->nodes.links.all;

	*e = r->last_error;
	if (r->phase == REDIS_FINDING && r->lookups == 0)
		redis_finder_time_out(r, e);
	for (size_t i = 0; r->phase == REDIS_SENDING && r->pauses == 0 && i < all->count; i++) {
		if (all->servers[i].state != LINK_PENDING)
			continue;
		use_link(r, i);
		err_set(e, EAGAIN, "no reply in time%s", links_timeout_detail(all, i));
	}
	abandon_request(r);
}

/* ---- Opening and closing. */

static void end_routed_request(struct links *all, size_t i)
{
	if (all->servers[i].state == LINK_PENDING)
		abandon_request(router_of(all));
	redis_free_replies(all, i);
}

static const struct links_kind routed_kind = {
    .free_replies = end_routed_request,
    .reset = redis_free_replies,
    .poll = poll_router,
};

int redis_router_open(struct redis_links *l, struct err *e)
{
	struct redis_router *r = calloc(1, sizeof(*r));

	if (r == NULL)
		return err_set(e, ENOMEM, "out of memory");
	r->owner = l;
	r->seeds = l->seeds != NULL ? l->seeds : &r->own_seeds;
	r->shown.name = r->shown_name;
	l->router = r;
	l->all.kind = &routed_kind;
	l->all.count = 1;
	l->all.servers[0].host = &r->shown;
	redis_pool_init(&r->nodes, l);
	r->nodes.has_login = true;
	if (redis_finder_open(r, e) < 0 ||
	    redis_add_login(&r->nodes.links, l->all.url, l->settings.database, e) < 0)
		return -1;
	if (l->all.url->topology == URL_SENTINEL)
		redis_add_role_check(&r->nodes.links);
	redis_router_show(r, &r->seeds->at[0]);
	return 0;
}

void redis_router_close(struct redis_links *l)
{
	if (l->router == NULL)
		return;
	redis_links_close(&l->router->nodes.links);
	redis_links_close(&l->router->seed_links.links);
	redis_slot_map_done(&l->router->map);
	free(l->router);
	l->router = NULL;
}
