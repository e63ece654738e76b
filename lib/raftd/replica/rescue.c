#include "raftd/replica/rescue.h"

#include <errno.h>

#include "raftd/kv/offset.h"
#include "raftd/replica/replica_impl.h"

#define PIECE ((size_t)256 << 10)

struct rescue_state {
	struct rescue *r;
	struct wal_recovered recovered;
	struct kv *kv;
	struct kv_output out;
	uint64_t clock_ns;
	struct raft_point at; /* The position at which the new log ends. */
};

static struct snapfile_place snapfile_place_of_wal(const struct wal_config *cfg)
{
	return (struct snapfile_place){cfg->io, cfg->dir, cfg->cluster, cfg->mode};
}

/* ---- Reading the old state */

static int rescue_load_snapshot(struct rescue_state *g, struct err *e)
{
	struct snapfile_place place = snapfile_place_of_wal(&g->r->from);

	if (g->recovered.snapshot.at.index == 0)
		return 0;
	if (replica_snap_restore(&place, g->recovered.snapshot.at, g->kv, e) < 0)
		return -1;
	g->clock_ns = g->recovered.snapshot.clock_ns;
	g->r->last = g->recovered.snapshot.at;
	return conf_get(g->recovered.snapshot.conf, &g->r->conf, e);
}

static int rescue_apply_entry(struct rescue_state *g, const struct raft_entry *entry, struct err *e)
{
	struct kv_input in = {.index = entry->index, .clock_ns = entry->clock_ns};

	if (entry->type == RAFT_ENTRY_COMMAND)
		in.command = entry->data;
	if (entry->type == RAFT_ENTRY_CONF && conf_get(entry->data, &g->r->conf, e) < 0)
		return -1;
	if (kv_apply(g->kv, &in, &g->out, e) < 0)
		return err_wrap(e, "apply entry %llu", (unsigned long long)entry->index);
	if (entry->clock_ns > g->clock_ns)
		g->clock_ns = entry->clock_ns;
	g->r->last = (struct raft_point){entry->index, entry->term};
	return 0;
}

static int rescue_replay_old_log(struct rescue_state *g, struct buf *note, struct err *e)
{
	int flawed = wal_salvage(&g->r->from, &g->recovered, note, e);

	if (flawed < 0)
		return -1;
	g->r->damaged = flawed > 0;
	g->r->snapshot = g->recovered.snapshot.at.index;
	if (rescue_load_snapshot(g, e) < 0)
		return -1;
	for (size_t i = 0; i < g->recovered.count; i++)
		if (g->recovered.entries[i].index > g->r->snapshot &&
		    rescue_apply_entry(g, &g->recovered.entries[i], e) < 0)
			return -1;
	if (g->r->last.index == 0 || conf_find(&g->r->conf, g->r->from.node) == NULL)
		return err_set(e, EINVAL, "the log does not list this node as a member");
	return 0;
}

/* ---- Writing the new log */

static int apply_offset_command(struct rescue_state *g, const struct kv_command *c, struct err *e)
{
	struct kv_input in = {.index = g->at.index + 1, .clock_ns = g->clock_ns};
	struct buf bytes = {0};
	int r = kv_command_put(&bytes, c, e);

	in.command = buf_span(&bytes);
	if (r == 0)
		r = kv_apply(g->kv, &in, &g->out, e);
	if (r == 0)
		g->at.index++;
	buf_done(&bytes);
	return r;
}

/*
 * Raises the index offset so that clients see indexes above r->above.  The offset commands are
 * applied as if they were the last entries of the old log.
 */
static int rescue_raise_index_offset(struct rescue_state *g, struct err *e)
{
	struct kv_offset has = kv_offset_get(g->kv);
	struct kv_command c;

	g->at = g->r->last;
	if (g->r->above <= g->at.index + has.index)
		return 0;
	kv_offset_init_command(&c, KV_OFFSET_INDEX);
	if (apply_offset_command(g, &c, e) < 0)
		return -1;
	kv_offset_set_command(&c, KV_OFFSET_INDEX, g->r->above - g->r->last.index);
	return apply_offset_command(g, &c, e);
}

static int write_state_to_snapfile(const struct rescue_state *g, struct snapfile_writer *to,
                                   struct err *e)
{
	struct kv_snapshot *from = kv_snapshot_begin(g->kv);
	struct buf piece = {0};
	char *p = buf_reserve(&piece, PIECE);
	uint64_t at = 0;
	int64_t n = -1;

	if (from == NULL || p == NULL)
		err_set(e, ENOMEM, "out of memory");
	else
		while ((n = kv_snapshot_read(from, p, PIECE, e)) > 0 &&
		       snapfile_write(to, at, p, (size_t)n, e) == 0)
			at += (uint64_t)n;
	if (from != NULL)
		kv_snapshot_end(from);
	buf_done(&piece);
	return n == 0 ? 0 : -1;
}

static int write_snapshot(const struct rescue_state *g, struct err *e)
{
	struct snapfile_place place = snapfile_place_of_wal(&g->r->to);
	struct raft_conf alone = {.count = 1};
	struct snapfile_meta meta = {.at = g->at, .clock_ns = g->clock_ns};
	struct snapfile_writer *w = NULL;
	struct buf conf = {0};
	int r = -1;

	alone.member[0] = *conf_find(&g->r->conf, g->r->from.node);
	alone.member[0].voter = alone.member[0].was_voter = true;
	alone.member[0].promote = alone.member[0].leaving = false;
	conf_put(&conf, &alone);
	meta.conf = buf_span(&conf);
	if (buf_ok(&conf, e) == 0)
		w = snapfile_begin(&place, &meta, e);
	if (w != NULL && write_state_to_snapfile(g, w, e) == 0)
		r = snapfile_commit(w, NULL, e);
	snapfile_writer_close(w, false);
	buf_done(&conf);
	return r;
}

static int rescue_write_new_log(const struct rescue_state *g, struct err *e)
{
	struct wal_recovered none;
	struct wal *w = wal_open(&g->r->to, &none, NULL, e);
	int r;

	if (w == NULL)
		return -1;
	wal_recovered_done(&none);
	r = write_snapshot(g, e);
	if (r == 0) {
		wal_set_hard_state(w, g->recovered.term, 0);
		wal_reset(w, g->at);
		r = wal_write_and_sync(w, e);
	}
	wal_close(w);
	return r;
}

int rescue_read_members(const struct wal_config *from, struct raft_conf *ret, struct err *e)
{
	struct wal_recovered recovered;
	int r = wal_salvage(from, &recovered, NULL, e);

	*ret = (struct raft_conf){.count = 0};
	if (r >= 0)
		r = recovered.snapshot.conf.len == 0 ? 0
		                                     : conf_get(recovered.snapshot.conf, ret, e);
	for (size_t i = 0; r >= 0 && i < recovered.count; i++)
		if (recovered.entries[i].type == RAFT_ENTRY_CONF)
			r = conf_get(recovered.entries[i].data, ret, e);
	wal_recovered_done(&recovered);
	return r < 0 ? -1 : 0;
}

int rescue_run(struct rescue *r, struct buf *note, struct err *e)
{
	struct rescue_state g = {.r = r, .kv = kv_new()};
	struct kv_stat stat;
	int result = -1;

	r->conf = (struct raft_conf){.count = 0};
	r->last = (struct raft_point){0, 0};
	if (g.kv == NULL)
		err_set(e, ENOMEM, "out of memory");
	else if (rescue_replay_old_log(&g, note, e) == 0 && rescue_raise_index_offset(&g, e) == 0)
		result = rescue_write_new_log(&g, e);
	if (result == 0) {
		kv_get_stat(g.kv, &stat);
		r->keys = stat.keys;
	}
	wal_recovered_done(&g.recovered);
	kv_output_done(&g.out);
	kv_free(g.kv);
	return result;
}
