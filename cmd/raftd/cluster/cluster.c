#include "cluster.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster_impl.h"
#include "members.h"
#include "os/clock.h"

/* ---- Callbacks from the peers and the node */

static void on_cluster_peer_frame(void *ctx, uint64_t from, enum frame_type type,
                                  struct span payload)
{
	struct cluster *cl = ctx;

	if (cl->node != NULL)
		node_receive(cl->node, from, type, payload);
}

static void on_cluster_peer_down(void *ctx, uint64_t id, enum link_loss loss)
{
	struct cluster *cl = ctx;

	if (cl->node == NULL)
		return;
	cluster_record_progress(cl);
	node_on_link_lost(cl->node, id, loss);
}

static void on_cluster_peer_connected(void *ctx, uint64_t id)
{
	struct cluster *cl = ctx;
	const struct hello *hello = cluster_peers_hello(cl->peers, id);

	if (hello != NULL)
		peer_history_record(&cl->history, id, hello->start);
	peer_history_save(&cl->history);
	cluster_schedule_work(cl);
}

static void on_local_node_changed(void *ctx)
{
	struct cluster *cl = ctx;

	cluster_schedule_work(cl);
	cl->cfg.changed(cl->cfg.ctx);
}

/* ---- Opening the node, founding and joining */

/*
 * Opens the local node.  `is_new` is true if the node has just founded or joined the cluster
 * self->cluster.  `boot` lists the initial members of a newly founded cluster, and is NULL
 * otherwise.
 */
static int open_local_node(struct cluster *cl, bool is_new, const struct raft_conf *boot,
                           struct err *e)
{
	struct raftd_node_config *cfg = &cl->cfg.node;
	struct buf note = {0};

	cfg->loop = cl->cfg.loop;
	cfg->dir = cl->cfg.dir->dir.fd;
	cfg->cluster = cl->cfg.self->cluster;
	cfg->id = cl->cfg.self->from;
	cfg->is_new = is_new;
	cfg->unsure = cl->cfg.dir->unsure;
	cfg->boot = boot;
	cfg->peers = cl->peers;
	cfg->changed = on_local_node_changed;
	cfg->changed_ctx = cl;
	cl->node = node_open(cfg, &note, e);
	cfg->boot = NULL;
	if (note.len > 0)
		cl->cfg.recovered(cl->cfg.ctx, &note);
	buf_done(&note);
	if (cl->node == NULL)
		return datadir_add_repair_hint(cl->cfg.dir, e);
	if (!is_new && datadir_record_start(cl->cfg.dir, e) < 0)
		return -1;
	cl->cfg.self->start = (struct seen){cl->cfg.dir->start, cl->cfg.dir->life, 0};
	if (cl->cfg.dir->unsure)
		cl->cfg.warned(cl->cfg.ctx,
		               "the data directory is a copy and may be outdated: this node will "
		               "not take part in the cluster until it has caught up");
	on_local_node_changed(cl);
	return 0;
}

/*
 * Creates the log of a new member, and then records the cluster id in the identity file.  No other
 * node learns of this member before both are on disk.  A node that is killed between the two steps
 * therefore starts again as a new node, and a member without a log must have lost it
 * (raftd/replica/nodedir.h).
 */
static int create_local_node(struct cluster *cl, const struct raft_conf *boot, struct err *e)
{
	if (open_local_node(cl, true, boot, e) < 0)
		return -1;
	return datadir_set_cluster(cl->cfg.dir, cl->cfg.self->cluster, e);
}

static void add_founding_member(struct raft_conf *conf, const struct hello *h)
{
	struct raft_member *m = &conf->member[conf->count++];
	struct buf info = {0};

	*m = (struct raft_member){.id = h->from, .voter = true, .was_voter = true};
	members_put_info(&info, h->address, h->name);
	if (!info.failed) {
		m->info_len = (uint8_t)info.len;
		memcpy(m->info, info.data, info.len);
	}
	buf_done(&info);
}

static int compare_raft_members_by_id(const void *a, const void *b)
{
	const struct raft_member *x = a;
	const struct raft_member *y = b;

	return (x->id > y->id) - (x->id < y->id);
}

static void on_initial_fences_raised(void *arg, enum node_outcome outcome)
{
	struct cluster *cl = arg;

	if (outcome == NODE_NO_LEADER || outcome == NODE_UNKNOWN)
		offset_raise_start(&cl->fence_raise);
}

/*
 * Raises the fencing tokens of a new cluster before any client can request a lock.  A resource that
 * has seen the tokens of an earlier cluster would refuse lower tokens.
 */
static void raise_initial_fences(struct cluster *cl)
{
	cl->fence_raise = (struct offset_raise){.node = cl->node,
	                                        .above = {.fence = offset_raise_now_ms()},
	                                        .done = on_initial_fences_raised,
	                                        .arg = cl};
	offset_raise_start(&cl->fence_raise);
}

/* Founds a cluster with a random id, whose voters are this node and all nodes that follow it. */
static int found_new_cluster(struct cluster *cl, struct err *e)
{
	struct hello *self = cl->cfg.self;
	struct raft_conf conf = {.count = 0};

	cl->founded = true;
	add_founding_member(&conf, self);
	for (size_t i = 0; i < RAFT_MEMBERS_MAX && conf.count < RAFT_MEMBERS_MAX; i++)
		if (cl->joining.node[i].call != NULL)
			add_founding_member(&conf, &cl->joining.node[i].hello);
	qsort(conf.member, conf.count, sizeof(conf.member[0]), compare_raft_members_by_id);
	if (datadir_random_id(&self->cluster, e) < 0)
		return -1;
	if (create_local_node(cl, &conf, e) < 0)
		return err_wrap(e, "create a cluster");
	bootstrap_close(cl->bootstrap);
	cl->bootstrap = NULL;
	raise_initial_fences(cl);
	return 0;
}

/* Joins the cluster of `from`, a member that has dialed this node by its id. */
static int join_existing_cluster(struct cluster *cl, const struct hello *from, struct err *e)
{
	cl->cfg.self->cluster = from->cluster;
	cl->sponsor = from->from;
	bootstrap_close(cl->bootstrap);
	cl->bootstrap = NULL;
	joining_nodes_close_all(&cl->joining);
	return create_local_node(cl, NULL, e) < 0 ? err_wrap(e, "join a cluster") : 0;
}

/* ---- Incoming hellos */

/*
 * Records a rejected peer, so that the daemon's log and raftctl doctor can report it.  The
 * rejection may be the only sign that this node has lost its directory, since the peer expected a
 * member at our address.
 */
static void record_rejected_peer(struct cluster *cl, const struct hello *from)
{
	cl->last_rejected =
	    (struct rejected_peer){.hello = *from, .at_ms = uv_now(cl->cfg.loop) + 1};
	cl->cfg.changed(cl->cfg.ctx);
}

/* Handles the hello of a node that does not belong to a cluster yet. */
static void handle_new_node_hello(struct cluster *cl, struct http_call *c, const struct hello *from)
{
	const struct hello *self = cl->cfg.self;
	const char *leader;
	struct raft_view v;

	if (cl->node == NULL) {
		bootstrap_handle_hello(cl->bootstrap, c, from);
		/*
		 * Check later, outside of this request's callback, whether we can found the cluster
		 * now.
		 */
		cluster_schedule_work(cl);
		return;
	}
	raft_get_view(node_raft(cl->node), &v);
	if (v.leader == self->from) {
		joining_nodes_accept(&cl->joining, c, from);
		cluster_schedule_work(cl);
		return;
	}
	leader = v.leader == 0 ? NULL : cluster_peers_address(cl->peers, v.leader);
	hello_refuse(c, self, leader == NULL ? 503 : 409,
	             leader == NULL ? "the cluster has no leader now"
	                            : "this node is not the leader",
	             leader);
}

/*
 * Returns true if the hello's proof was made for an address other than ours.  A process that has
 * taken over a node's old address could relay such a proof to this node.
 */
static bool is_relayed_proof(const struct hello *self, struct http_call *c,
                             const struct hello *from)
{
	const struct http_call_proof *proof = http_call_proof(c);
	char here[HTTP_CALL_ADDRESS_MAX];

	if (proof == NULL || proof->shown[0] == '\0' || from->at[0] == '\0')
		return false;
	http_call_address(c, here);
	return strcmp(from->at, self->address) != 0 && strcmp(from->at, here) != 0;
}

/* Handles the hello of a node that belongs to a cluster, which need not be ours. */
static void handle_member_hello(struct cluster *cl, struct http_call *c, const struct hello *from)
{
	const struct hello *self = cl->cfg.self;
	struct err e;

	if (from->to == self->from && is_relayed_proof(self, c, from)) {
		/*
		 * The sender has proven its own address, so dial it there.  That link gives it our
		 * current address.
		 */
		if (cl->node != NULL && from->cluster == self->cluster)
			cluster_peers_update(cl->peers, from);
		hello_refuse(c, self, 409, "the node has moved: connect to its --advertise address",
		             NULL);
		return;
	}
	if (cl->node == NULL && from->to == self->from && join_existing_cluster(cl, from, &e) < 0) {
		hello_refuse(c, self, 500, e.msg, NULL);
		cl->cfg.node.failed(cl->cfg.node.ctx, &e);
		return;
	}
	if (from->cluster != self->cluster) {
		/*
		 * Do not report the peer if we have no cluster yet: a new node often has the
		 * address of the member that it replaces.
		 */
		if (self->cluster != 0)
			record_rejected_peer(cl, from);
		hello_refuse(c, self, 409, "the node belongs to another cluster", NULL);
		return;
	}
	if (from->to == self->from) {
		cluster_check_rollback(cl, from->from, from->seen);
		cluster_peers_accept(cl->peers, c, from);
		return;
	}
	/*
	 * The sender wanted another node, or any node.  Its hello still gives us its current
	 * address.
	 */
	cluster_peers_update(cl->peers, from);
	hello_refuse(c, self, 409, HELLO_ELSEWHERE, NULL);
}

/*
 * Refuses a node that uses a different cluster name.  This happens when nodes of two clusters are
 * given each other's addresses.
 */
static void refuse_other_cluster_name(struct cluster *cl, struct http_call *c,
                                      const struct hello *from)
{
	char why[2 * HELLO_NAME_MAX + 40];

	record_rejected_peer(cl, from);
	snprintf(why, sizeof(why), "its cluster is called '%s', not '%s'",
	         cl->cfg.self->cluster_name, from->cluster_name);
	hello_refuse(c, cl->cfg.self, 409, why, NULL);
}

/*
 * Returns true if `id` is another member of our cluster.  Until the configuration arrives, we know
 * only the node that we follow during bootstrap, or the node that added us.
 */
static bool is_known_cluster_peer(const struct cluster *cl, uint64_t id)
{
	struct raft_view v;

	if (id == cl->cfg.self->from)
		return false;
	if (cl->node == NULL)
		return cl->bootstrap != NULL && bootstrap_follows(cl->bootstrap, id);
	raft_get_view(node_raft(cl->node), &v);
	return v.conf->count == 0 ? id == cl->sponsor : conf_find(v.conf, id) != NULL;
}

void cluster_handle_hello(struct cluster *cl, struct http_call *c)
{
	struct hello from;
	struct err e;
	bool is_hello = hello_parse_request(http_call_request(c), &from, &e) == 0;
	const struct peer_auth_caller caller = {.id = is_hello ? from.from : 0,
	                                        .address = is_hello ? from.address : "unknown",
	                                        .is_known = is_hello &&
	                                                    is_known_cluster_peer(cl, from.from),
	                                        .now_ms = uv_now(cl->cfg.loop)};

	/*
	 * Authenticate first, so that a rejected caller learns no node id that it could use to pose
	 * as a member.
	 */
	if (!peer_auth_admit(cl->cfg.auth, c, &caller))
		return;
	if (!is_hello)
		hello_refuse(c, cl->cfg.self, 400, e.msg, NULL);
	else if (hello_cluster_names_differ(cl->cfg.self, &from))
		refuse_other_cluster_name(cl, c, &from);
	else if (cl->node == NULL && cl->bootstrap == NULL)
		hello_refuse(c, cl->cfg.self, 503, "this node is stopping", NULL);
	else if (from.cluster == 0)
		handle_new_node_hello(cl, c, &from);
	else
		handle_member_hello(cl, c, &from);
}

int cluster_join_address(struct cluster *cl, struct span address, struct err *e)
{
	if (cl->bootstrap == NULL)
		return err_set(e, EEXIST,
		               "this node belongs to a cluster already: to add it, restart it with "
		               "an empty directory");
	return bootstrap_dial_address(cl->bootstrap, address, e);
}

/* ---- Timers */

static void on_maintenance_timer(uv_timer_t *timer)
{
	struct cluster *cl = timer->data;
	struct err e;

	if (cl->node == NULL && cl->bootstrap != NULL && bootstrap_may_found(cl->bootstrap) &&
	    found_new_cluster(cl, &e) < 0) {
		cl->cfg.node.failed(cl->cfg.node.ctx, &e);
		return;
	}
	if (cl->node != NULL)
		cluster_maintain(cl);
}

static void on_progress_timer(uv_timer_t *timer)
{
	cluster_record_progress(timer->data);
}

static void on_probe_timer(uv_timer_t *timer)
{
	cluster_peers_probe(cluster_get_peers(timer->data));
}

static void on_join_log_timer(uv_timer_t *timer)
{
	struct cluster *cl = timer->data;
	struct buf text = {0};

	buf_add_str(&text, "this node has not joined its cluster yet: ");
	cluster_explain_no_leader(cl, &text);
	buf_add_char(&text, '\0');
	if (!text.failed && !span_is(buf_span(&text), buf_span(&cl->join_warning)))
		cl->cfg.warned(cl->cfg.ctx, text.data);
	buf_done(&cl->join_warning);
	cl->join_warning = text;
}

void cluster_schedule_work(struct cluster *cl)
{
	uv_timer_start(&cl->work_timer, on_maintenance_timer, 0, 0);
}

void cluster_schedule_retry(struct cluster *cl)
{
	uv_timer_start(&cl->work_timer, on_maintenance_timer, CLUSTER_RETRY_MS, 0);
}

/* ---- Opening and closing */

static void on_foreign_cluster_found(void *ctx, const char *address)
{
	struct cluster *cl = ctx;
	struct err e;

	(void)err_set(&e, CLUSTER_FOREIGN,
	              "join %s: that node belongs to another cluster; '%s' belongs to %016" PRIx64,
	              address, cl->cfg.dir->dir.path.data, cl->cfg.self->cluster);
	cl->cfg.node.failed(cl->cfg.node.ctx, &e);
}

static int start_or_bootstrap_node(struct cluster *cl, struct err *e)
{
	const struct cluster_config *cfg = &cl->cfg;
	const struct cluster_peers_config peers = {.loop = cfg->loop,
	                                           .self = cfg->self,
	                                           .election_ms =
	                                               cfg->node.election_ns / CLOCK_NS_PER_MS,
	                                           .receive = on_cluster_peer_frame,
	                                           .down = on_cluster_peer_down,
	                                           .connected = on_cluster_peer_connected,
	                                           .seen = cluster_last_seen_state,
	                                           .was_seen = cluster_check_rollback,
	                                           .duplicate_id = cluster_on_duplicate_id,
	                                           .ctx = cl};

	cl->peers = cluster_peers_new(&peers, e);
	if (cl->peers == NULL)
		return -1;
	if (cfg->self->cluster != 0) {
		if (open_local_node(cl, false, NULL, e) < 0)
			return -1;
		return join_checks_begin(&cl->join_checks, cfg->loop, cfg->join, cfg->join_count,
		                         e);
	}
	if (cfg->self->expect == 1)
		return found_new_cluster(cl, e);
	cl->bootstrap =
	    bootstrap_open(cfg->loop, cfg->self, &cl->joining, cfg->join, cfg->join_count, e);
	return cl->bootstrap == NULL ? -1 : 0;
}

struct cluster *cluster_open(const struct cluster_config *cfg, struct err *e)
{
	struct cluster *cl = calloc(1, sizeof(*cl));

	if (cl == NULL)
		return err_set(e, ENOMEM, "out of memory"), NULL;
	cl->cfg = *cfg;
	cl->joining.self = cfg->self;
	cl->join_checks =
	    (struct join_checks){.self = cfg->self, .foreign = on_foreign_cluster_found, .ctx = cl};
	(void)uv_timer_init(cfg->loop, &cl->work_timer);
	(void)uv_timer_init(cfg->loop, &cl->progress_timer);
	(void)uv_timer_init(cfg->loop, &cl->probe_timer);
	(void)uv_timer_init(cfg->loop, &cl->join_log_timer);
	cl->work_timer.data = cl->progress_timer.data = cl->probe_timer.data = cl;
	cl->join_log_timer.data = cl;
	cl->handles = 4;
	uv_timer_start(&cl->join_log_timer, on_join_log_timer, CLUSTER_JOIN_LOG_MS,
	               CLUSTER_JOIN_LOG_MS);
	uv_timer_start(&cl->probe_timer, on_probe_timer, PROBE_INTERVAL_MS, PROBE_INTERVAL_MS);
	uv_timer_start(&cl->progress_timer, on_progress_timer, CLUSTER_PROGRESS_MS,
	               CLUSTER_PROGRESS_MS);
	uv_unref((uv_handle_t *)&cl->progress_timer);
	peer_history_open(&cl->history, cfg->loop, cfg->dir->dir.fd);
	if (start_or_bootstrap_node(cl, e) == 0)
		return cl;
	cluster_close(cl);
	return NULL;
}

static void on_cluster_handle_closed(uv_handle_t *h)
{
	struct cluster *cl = h->data;

	if (--cl->handles == 0)
		free(cl);
}

void cluster_close(struct cluster *cl)
{
	join_checks_end(&cl->join_checks);
	bootstrap_close(cl->bootstrap);
	joining_nodes_close_all(&cl->joining);
	if (cl->node != NULL) {
		cluster_record_progress(cl);
		node_close(cl->node);
	}
	cluster_peers_close(cl->peers);
	peer_history_close(&cl->history);
	buf_done(&cl->join_warning);
	uv_close((uv_handle_t *)&cl->join_log_timer, on_cluster_handle_closed);
	uv_close((uv_handle_t *)&cl->probe_timer, on_cluster_handle_closed);
	uv_close((uv_handle_t *)&cl->work_timer, on_cluster_handle_closed);
	uv_close((uv_handle_t *)&cl->progress_timer, on_cluster_handle_closed);
}

void cluster_reconnect(struct cluster *cl)
{
	cluster_peers_reconnect(cl->peers);
}

struct raftd_node *cluster_node(const struct cluster *cl)
{
	return cl->node;
}

bool cluster_is_new(const struct cluster *cl)
{
	return cl->founded;
}

const struct rejected_peer *cluster_last_rejected(const struct cluster *cl)
{
	return &cl->last_rejected;
}

struct cluster_peers *cluster_get_peers(const struct cluster *cl)
{
	return cl->peers;
}
