/*
 * This file does the ongoing work of a member: it keeps links to all other members, and keeps the
 * Raft configuration in line with the nodes that actually exist.
 */
#include <string.h>

#include "cluster_impl.h"
#include "members.h"

static bool is_configured_member(void *ctx, uint64_t id)
{
	const struct cluster *cl = ctx;
	struct raft_view v;

	raft_get_view(node_raft(cl->node), &v);
	return conf_find(v.conf, id) != NULL;
}

static void dial_members(struct cluster *cl, const struct raft_conf *conf)
{
	for (uint32_t i = 0; i < conf->count; i++) {
		const struct raft_member *m = &conf->member[i];

		if (m->id != cl->cfg.self->from)
			cluster_peers_dial(cl->peers, m->id, members_get_info(m).address);
	}
	cluster_peers_prune(cl->peers, is_configured_member);
}

/*
 * ---- Membership changes.  Only one is pending at a time, and its completion schedules the next
 * check.
 */

static void on_maintenance_change_done(void *arg, enum node_outcome outcome, uint64_t, struct span)
{
	struct cluster *cl = arg;

	cl->changing = false;
	if (outcome == NODE_DONE)
		cluster_schedule_work(cl);
	else if (outcome != NODE_STOPPED)
		cluster_schedule_retry(cl);
}

static void propose_maintenance_change(struct cluster *cl, const struct raft_change *changes,
                                       size_t count)
{
	cl->changing =
	    node_change_members(cl->node, changes, count, on_maintenance_change_done, cl) != NULL;
}

/*
 * Returns the unreachable member that has the same address as the joining node, or NULL if there is
 * none.
 */
static const struct raft_member *find_replaced_member(struct cluster *cl,
                                                      const struct raft_conf *conf,
                                                      const struct hello *joiner)
{
	for (uint32_t i = 0; i < conf->count; i++) {
		const struct raft_member *m = &conf->member[i];
		const struct member_info info = members_get_info(m);
		const char *link_error = cluster_peers_link_error(cl->peers, m->id);

		if (m->id != cl->cfg.self->from && strcmp(info.address, joiner->address) == 0 &&
		    link_error != NULL && link_error[0] != '\0')
			return m;
	}
	return NULL;
}

static bool address_is_shared(const struct raft_conf *conf, const struct raft_member *m)
{
	const struct member_info info = members_get_info(m);
	uint32_t count = 0;

	for (uint32_t i = 0; i < conf->count; i++)
		count += strcmp(info.address, members_get_info(&conf->member[i]).address) == 0;
	return count > 1;
}

/*
 * Removes a member whose address now belongs to another member.  A machine that loses power does
 * not close its connections, so its old node may still have seemed reachable when the node with the
 * new disk was added.  The old member is removed once its link has ended and the new node replies
 * at that address.
 */
static void remove_replaced_member(struct cluster *cl, const struct raft_conf *conf)
{
	for (uint32_t i = 0; i < conf->count && !cl->changing; i++) {
		const struct raft_member *m = &conf->member[i];
		const struct raft_change c = {.type = RAFT_REMOVE, .id = m->id};
		const char *link_error = cluster_peers_link_error(cl->peers, m->id);

		if (!address_is_shared(conf, m))
			continue;
		if (link_error != NULL && strcmp(link_error, HELLO_ELSEWHERE) == 0)
			propose_maintenance_change(cl, &c, 1);
		else
			cluster_schedule_retry(cl);
	}
}

static void add_joining_node(struct cluster *cl, const struct raft_conf *conf,
                             const struct hello *joiner, struct span info)
{
	const struct raft_member *replaced = find_replaced_member(cl, conf, joiner);
	struct raft_change changes[2] = {
	    {.type = RAFT_ADD, .id = joiner->from, .promote = true, .info = info}};

	if (replaced != NULL)
		changes[1] = (struct raft_change){.type = RAFT_REMOVE, .id = replaced->id};
	propose_maintenance_change(cl, changes, replaced != NULL ? 2 : 1);
}

/*
 * Corrects the first outdated address or name in the configuration.  Every node does this, because
 * a member that has moved may have reached only a follower.  Duplicate proposals are harmless: the
 * second changes nothing and is refused.
 */
static void update_outdated_member_info(struct cluster *cl, const struct raft_conf *conf)
{
	bool differs = false;

	for (uint32_t i = 0; i < conf->count && !cl->changing && !differs; i++) {
		const struct raft_member *m = &conf->member[i];
		const struct hello *hello = m->id == cl->cfg.self->from
		                                ? cl->cfg.self
		                                : cluster_peers_hello(cl->peers, m->id);
		struct raft_change c = {.type = RAFT_SET_INFO, .id = m->id};
		struct buf info = {0};

		if (hello == NULL)
			continue;
		members_put_info(&info, hello->address, hello->name);
		c.info = buf_span(&info);
		differs = !info.failed && !span_is(c.info, (struct span){m->info, m->info_len});
		if (differs)
			propose_maintenance_change(cl, &c, 1);
		buf_done(&info);
	}
}

static void add_next_joining_node(struct cluster *cl, const struct raft_conf *conf)
{
	for (size_t i = 0; i < RAFT_MEMBERS_MAX && !cl->changing; i++) {
		const struct joining_node *g = &cl->joining.node[i];
		struct buf info = {0};

		if (g->call == NULL || conf_find(conf, g->hello.from) != NULL)
			continue;
		members_put_info(&info, g->hello.address, g->hello.name);
		if (!info.failed)
			add_joining_node(cl, conf, &g->hello, buf_span(&info));
		buf_done(&info);
	}
}

void cluster_maintain(struct cluster *cl)
{
	struct raft_view v;

	raft_get_view(node_raft(cl->node), &v);
	cluster_sync_unsure_flag(cl, &v);
	dial_members(cl, v.conf);
	if (v.leader != 0) {
		uv_timer_stop(&cl->join_log_timer);
		update_outdated_member_info(cl, v.conf);
	}
	if (v.leader == cl->cfg.self->from) {
		add_next_joining_node(cl, v.conf);
		remove_replaced_member(cl, v.conf);
	} else if (joining_nodes_count(&cl->joining) > 0) {
		/*
		 * We are not the leader, so disconnect the joining nodes.  They retry and are
		 * redirected to the leader.
		 */
		joining_nodes_close_all(&cl->joining);
	}
}

void cluster_explain_no_leader(struct cluster *cl, struct buf *to)
{
	struct raft_view v;
	size_t voters = 0;
	size_t reached = 0;

	if (cl->node == NULL) {
		if (cl->bootstrap != NULL)
			bootstrap_explain(cl->bootstrap, to);
		return;
	}
	raft_get_view(node_raft(cl->node), &v);
	if (v.leader != 0 && conf_find(v.conf, v.leader) != NULL)
		return;
	if (v.is_querying) {
		cluster_explain_unsure(cl, &v, to);
		return;
	}
	for (uint32_t i = 0; i < v.conf->count; i++) {
		const char *link_error = cluster_peers_link_error(cl->peers, v.conf->member[i].id);

		voters += v.conf->member[i].voter;
		reached +=
		    v.conf->member[i].voter && (v.conf->member[i].id == cl->cfg.self->from ||
		                                (link_error != NULL && link_error[0] == '\0'));
	}
	if (v.conf->count == 0)
		buf_add_str(to,
		            "this node was added to a cluster and is waiting for the member list");
	else if (conf_find(v.conf, cl->cfg.self->from) == NULL || node_is_removed(cl->node))
		buf_add_str(to, "this node was removed from the cluster");
	else if (reached <= voters / 2)
		buf_printf(to, "%zu of %zu voters reachable, need %zu", reached, voters,
		           voters / 2 + 1);
	else
		buf_add_str(to, "an election is under way");
	if (node_disk_full_error(cl->node) != NULL)
		buf_printf(to, "; the disk of %s is full", cl->cfg.self->name);
	for (uint32_t i = 0; i < v.conf->count && reached <= voters / 2; i++) {
		const char *link_error = cluster_peers_link_error(cl->peers, v.conf->member[i].id);
		const struct member_info info = members_get_info(&v.conf->member[i]);

		if (link_error != NULL && link_error[0] != '\0')
			buf_printf(to, "; %s at %s: %s", info.name, info.address, link_error);
	}
}
