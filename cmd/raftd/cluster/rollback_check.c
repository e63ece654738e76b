/*
 * This file detects a node whose data has been rolled back.  A member whose directory is an old
 * copy, or was restored from a backup, cannot always detect that by itself.  So the members
 * remember the latest state of each other that they have seen, and compare it when they connect.
 */
#include <stdio.h>

#include "cluster_impl.h"
#include "members.h"

static void report_cluster_warning(struct cluster *cl, const char *what)
{
	cl->cfg.warned(cl->cfg.ctx, what);
}

static void report_cluster_failure(struct cluster *cl, const struct err *e)
{
	cl->cfg.node.failed(cl->cfg.node.ctx, e);
}

/* ---- Remembering the state of other members */

/* Only committed entries are recorded, because a member may legitimately truncate the others. */
void cluster_record_progress(struct cluster *cl)
{
	struct raft_view v;

	if (cl->node == NULL)
		return;
	raft_get_view(node_raft(cl->node), &v);
	for (uint32_t i = 0; i < v.peer_count; i++) {
		const struct raft_peer *p = &v.peers[i];
		struct seen seen = {.index = p->match < v.commit ? p->match : v.commit};

		if (seen.index > 0)
			peer_history_record(&cl->history, p->id, seen);
	}
	peer_history_save(&cl->history);
}

struct seen cluster_last_seen_state(void *ctx, uint64_t id)
{
	struct cluster *cl = ctx;

	cluster_record_progress(cl);
	return others_get_seen(&cl->history.others, id);
}

/* ---- Checking this node's state */

static void mark_directory_unsure(struct cluster *cl, uint64_t start)
{
	struct datadir *dir = cl->cfg.dir;
	struct err e;

	if (datadir_mark_unsure(dir, start, &e) < 0) {
		(void)err_wrap(&e, "mark the data directory as possibly outdated");
		report_cluster_failure(cl, &e);
		return;
	}
	if (cl->cfg.self->start.start != 0)
		cl->cfg.self->start.start = dir->start;
	report_cluster_warning(
	    cl, "another member has seen a newer state of this node, so its data directory may be "
		"an old copy: this node will not take part in the cluster until it has caught up");
}

void cluster_check_rollback(void *ctx, uint64_t, struct seen seen)
{
	struct cluster *cl = ctx;
	struct seen own = cl->cfg.self->start;
	struct raft_view v;

	if (cl->node == NULL || own.start == 0)
		return;
	raft_get_view(node_raft(cl->node), &v);
	/*
	 * An unsure node is already catching up on missing entries, so do not compare the log
	 * index.
	 */
	own.index = v.may_have_lost_data ? UINT64_MAX : v.last.index;
	if (!seen_is_ahead_of_own(seen, own))
		return;
	mark_directory_unsure(cl, seen.start);
	if (!v.is_querying)
		node_on_data_loss(cl->node);
}

void cluster_sync_unsure_flag(struct cluster *cl, const struct raft_view *v)
{
	struct datadir *dir = cl->cfg.dir;
	struct err e;

	if (v->may_have_lost_data == dir->unsure)
		return;
	if (v->may_have_lost_data) {
		mark_directory_unsure(cl, 0);
	} else if (datadir_mark_sure(dir, &e) < 0) {
		report_cluster_failure(cl, &e);
	} else {
		report_cluster_warning(
		    cl,
		    "caught up: the data directory has every entry that this node acknowledged");
	}
}

void cluster_explain_unsure(struct cluster *cl, const struct raft_view *v, struct buf *to)
{
	buf_add_str(to, "the data directory may be an old copy: this node is waiting for a leader");
	buf_add_str(to, v->waits_for_unknown_members
	                    ? " for ten election timeouts, because the cluster may have members "
	                      "that the copy does not name"
	                    : ", or for replies from all other members");
	for (uint32_t i = 0; i < v->conf->count; i++) {
		const struct raft_member *m = &v->conf->member[i];
		const char *link_error = cluster_peers_link_error(cl->peers, m->id);
		const struct member_info info = members_get_info(m);

		if (m->id == cl->cfg.self->from ||
		    raft_recovery_has_reply_from(node_raft(cl->node), m->id))
			continue;
		buf_printf(to, "; %s at %s: %s", info.name, info.address,
		           link_error == NULL      ? "not connected yet"
		           : link_error[0] == '\0' ? "no reply"
		                                   : link_error);
	}
}

/* ---- Two processes with the same node id */

void cluster_on_duplicate_id(void *ctx, const struct hello *second, const char *address)
{
	struct cluster *cl = ctx;
	char text[ERR_MSG_MAX];
	struct err e;

	if (second == NULL) {
		(void)err_set(&e, CLUSTER_FOREIGN,
		              "another process with the identity of this node is already connected "
		              "to the member at %s; a copied directory cannot be used as a second "
		              "node: empty '%s' and use --join",
		              address, cl->cfg.dir->dir.path.data);
		report_cluster_failure(cl, &e);
		return;
	}
	snprintf(text, sizeof(text),
	         "refused '%s' at %s: it has the identity of the node that is running at %s; a "
	         "copied directory cannot be used as a second node",
	         second->name, second->address, address);
	report_cluster_warning(cl, text);
}
