/* wal: checks the log of a stopped node, and repairs or sets aside a damaged one. */
#include <string.h>

#include "offline_node.h"
#include "raftctl.h"
#include "raftd/replica/rescue.h"
#include "recover.h"
#include "tool/control_chars.h"
#include "tool/report/json_row.h"

static int check_offline_wal(const struct offline_node *p)
{
	const struct wal_config cfg = offline_node_wal_config(p);
	struct wal_report found;
	struct buf line = {0};
	struct buf note = {0};
	struct err e;

	if (wal_check(&cfg, &found, &note, &e) < 0)
		tool_dief(tool_status_of(&e), "%s; see raftctl wal repair", e.msg);
	print_recovery_note(&note);
	json_row_position(&line, "first", found.base.index + 1);
	json_row_position(&line, "last", found.last.index);
	json_row_position(&line, "term", found.term);
	json_row_position(&line, "snapshot", found.snapshot.index);
	json_row_position(&line, "segments", found.segments);
	json_row_position(&line, "torn_bytes", found.torn_bytes);
	json_row_print(&line);
	return TOOL_OK;
}

/* Prints how to rejoin the cluster, with a --join option for each of the other members. */
static void print_rejoin_advice(const struct offline_node *p, const struct raft_conf *conf)
{
	struct buf join = {0};

	for (uint32_t i = 0; i < conf->count; i++) {
		const struct raft_member *m = &conf->member[i];
		const char *end = memchr(m->info, ' ', m->info_len);

		if (m->id != p->dir.node)
			buf_printf(&join, " --join %.*s",
			           (int)(end == NULL ? m->info_len : (size_t)(end - m->info)),
			           m->info);
	}
	buf_add_char(&join, '\0');
	out_check_memory(&join);
	tool_warn("the other members have this node's data: start it again with%s, and it will "
	          "join as a new node and copy the data from them",
	          join.data);
	tool_warn("if other members are damaged too, see raftctl recover first");
	buf_done(&join);
}

/*
 * Replaces the damaged directory of a member of a larger cluster with an empty one.  The unreadable
 * part may contain a vote, or entries that the cluster has acknowledged, so the node must not
 * continue with the rest of its log.  It rejoins as a new node, which a majority of the other
 * members has to accept.
 */
static int replace_with_empty_dir(const struct offline_node *p, const struct raft_conf *conf,
                                  bool yes)
{
	struct dir_swap s;

	dir_swap_begin(&s, p, "damaged", p->dir.node);
	if (yes)
		dir_swap_commit(&s);
	print_rejoin_advice(p, conf);
	if (!yes)
		tool_warn("nothing was changed; use --yes to move the directory aside");
	dir_swap_end(&s, yes);
	return yes ? TOOL_OK : TOOL_NO;
}

[[noreturn]] static void die_members_unreadable(const struct offline_node *p)
{
	tool_dief(STATUS_DAMAGED,
	          "the member list cannot be read either; if the cluster has other members, empty "
	          "'%s' and let the node join again; otherwise restore a backup",
	          p->dir.path);
}

/*
 * Rebuilds an identity file that is missing or does not match the log; `why` describes the
 * mismatch.  The log contains the cluster id and node id, so the identity can be derived from it.
 * A missing log cannot be rebuilt.
 */
static void repair_identity(struct offline_node *p, const struct err *why, bool yes)
{
	const struct wal_config cfg = offline_node_wal_config(p);
	struct err e;

	tool_warn("%s", why->msg);
	if (p->log < 0 || wal_read_owner(&cfg, &p->dir.cluster, &p->dir.node, &e) <= 0)
		die_members_unreadable(p);
	tool_warn("the log belongs to node %016jx in cluster %016jx", (uintmax_t)p->dir.node,
	          (uintmax_t)p->dir.cluster);
	if (!yes) {
		tool_warn(
		    "nothing was changed; use --yes to rewrite the identity file; if this "
		    "directory is a copy of a node that is running elsewhere, empty '%s' instead",
		    p->dir.path);
		return;
	}
	/*
	 * The directory may be an old copy, so record an inode that never matches.  The node then
	 * consults the other members before it votes.
	 */
	p->dir.is_placed = true;
	p->dir.place = (struct inode_id){0};
	if (nodedir_write(&p->dir, &e) < 0)
		tool_fail(&e);
}

static int repair_offline_wal(const struct offline_node *p, bool yes)
{
	const struct wal_config cfg = offline_node_wal_config(p);
	struct wal_report found;
	struct raft_conf conf;
	struct err e;

	if (wal_check(&cfg, &found, NULL, &e) == 0)
		return TOOL_OK;
	if (tool_status_of(&e) != STATUS_DAMAGED)
		tool_fail(&e);
	tool_warn("%s", e.msg);
	if (rescue_read_members(&cfg, &conf, &e) < 0 || conf.count == 0)
		die_members_unreadable(p);
	return conf.count == 1 ? recover_single_node(p, yes)
	                       : replace_with_empty_dir(p, &conf, yes);
}

int raftctl_wal(struct opts *o)
{
	struct offline_node p;
	struct err e;
	bool yes = false;
	bool repairs;
	int status;

	for (int id; (id = opts_next(o)) != -1;) {
		if (id != OPT_YES)
			opts_bad(o, "does not apply to this command");
		yes = true;
	}
	opts_need(o, 2, 2, "check|repair DIR");
	repairs = strcmp(o->operands[0], "repair") == 0;
	refuse_control_chars("the directory name", o->operands[1]);
	if (yes && !repairs)
		tool_usage("--yes applies only to repair: check changes nothing");
	if (!repairs) {
		offline_node_open_or_die(&p, o->operands[1]);
		status = check_offline_wal(&p);
	} else if (offline_node_open(&p, o->operands[1], &e) < 0) {
		repair_identity(&p, &e, yes);
		status = yes ? repair_offline_wal(&p, yes) : TOOL_NO;
	} else {
		status = repair_offline_wal(&p, yes);
	}
	offline_node_close(&p);
	return status;
}
