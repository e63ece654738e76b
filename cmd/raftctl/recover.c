#include "recover.h"

#include <fcntl.h>

#include "os/file.h"
#include "os/rand.h"
#include "raftctl.h"
#include "raftd/replica/rescue.h"

const struct opt recover_options[] = {
    {OPT_YES, "yes", NULL, NULL, "make the change; otherwise only print what would be lost"},
    {0},
};

struct recovery {
	struct dir_swap swap;
	struct offline_node fresh;
	struct rescue rescue;
};

static int create_recovered_dir(struct recovery *r, struct err *e)
{
	struct offline_node *f = &r->fresh;

	*f =
	    (struct offline_node){.dir = {.path = r->swap.path.data, .node = r->swap.old->dir.node},
	                          .lock = -1,
	                          .log = -1};
	f->dir.fd = file_open_dir(&io_os, AT_FDCWD, f->dir.path, e);
	if (f->dir.fd < 0)
		return -1;
	if (io_os.mkdirat(f->dir.fd, NODEDIR_LOG, 0700) < 0)
		return err_sys(e, "create directory '%s/%s'", f->dir.path, NODEDIR_LOG);
	f->log = file_open_dir(&io_os, f->dir.fd, NODEDIR_LOG, e);
	if (f->log < 0 || rand_bytes(&f->dir.cluster, sizeof(f->dir.cluster), e) < 0)
		return -1;
	f->dir.cluster |= 1; /* Make the id nonzero, because 0 means "no cluster". */
	return 0;
}

static int build_recovered_node(struct recovery *r, struct err *e)
{
	struct buf note = {0};
	int done;

	if (create_recovered_dir(r, e) < 0)
		return -1;
	r->rescue.from = offline_node_wal_config(r->swap.old);
	r->rescue.to = offline_node_wal_config(&r->fresh);
	r->rescue.to.must_exist = false;
	if (rand_bytes(&r->rescue.to.salt, sizeof(r->rescue.to.salt), e) < 0)
		return -1;
	r->rescue.above = (uint64_t)(clock_wall_ns() / CLOCK_NS_PER_MS);
	done = rescue_run(&r->rescue, &note, e);
	print_recovery_note(&note);
	if (done < 0 || nodedir_write(&r->fresh.dir, e) < 0)
		return -1;
	return file_sync_parent(&io_os, r->fresh.dir.path, e);
}

static void report_recovery_loss(const struct recovery *r)
{
	const struct rescue *s = &r->rescue;
	bool alone = s->conf.count == 1;

	tool_warn("the recovered store has %ju %s, as of entry %ju", (uintmax_t)s->keys,
	          s->keys == 1 ? "key" : "keys", (uintmax_t)s->last.index);
	if (s->damaged)
		tool_warn("anything in this node's log after that entry is lost");
	if (!alone)
		tool_warn(
		    "writes that the other members acknowledged after that entry are lost; writes "
		    "after entry %ju may be present although they were never acknowledged",
		    (uintmax_t)s->snapshot);
	for (uint32_t i = 0; i < s->conf.count; i++)
		if (s->conf.member[i].id != r->swap.old->dir.node)
			tool_warn(
			    "dropped member: %.*s; do not start it again with its old directory",
			    (int)s->conf.member[i].info_len, s->conf.member[i].info);
}

int recover_single_node(const struct offline_node *old, bool yes)
{
	struct recovery r = {.fresh = {.lock = -1, .log = -1}};
	struct err e;

	dir_swap_begin(&r.swap, old, "lost", old->dir.cluster);
	if (build_recovered_node(&r, &e) < 0) {
		dir_swap_end(&r.swap, false);
		tool_fail(&e);
	}
	report_recovery_loss(&r);
	if (yes)
		dir_swap_commit(&r.swap);
	else
		tool_warn("nothing was changed; use --yes to make the change");
	offline_node_close(&r.fresh);
	dir_swap_end(&r.swap, yes);
	return yes ? TOOL_OK : TOOL_NO;
}

int raftctl_recover(struct opts *o)
{
	struct offline_node old;
	bool yes = false;
	int status;

	for (int id; (id = opts_next(o)) != -1;) {
		if (id != OPT_YES)
			opts_bad(o, "does not apply to this command");
		yes = true;
	}
	opts_need(o, 1, 1, "DIR");
	offline_node_open_or_die(&old, o->operands[0]);
	status = recover_single_node(&old, yes);
	offline_node_close(&old);
	return status;
}
