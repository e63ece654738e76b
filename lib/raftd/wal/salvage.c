/* salvage: reads the intact part of a damaged log. */

#include "raftd/wal/wal_impl.h"

/*
 * Returns true if the state can be rebuilt from its beginning, which needs either a snapshot or
 * entries that start at index 1.
 */
static bool has_snapshot_or_first_entry(const struct wal_scan *v, const struct wal *w)
{
	return v->snapshot.at.index > 0 || (w->base.index == 0 && w->last.index > 0);
}

/*
 * Returns true if the log contains the snapshot's last position, so that its entries continue the
 * snapshot.
 */
static bool log_continues_snapshot(const struct wal_scan *v, const struct wal *w)
{
	struct raft_point at = v->snapshot.at;

	if (at.index > w->last.index || at.index < w->base.index)
		return false;
	if (at.index == w->base.index)
		return at.index == 0 || at.term == w->base.term;
	return replay_term_at(&v->replay, at.index) == at.term;
}

static int fill_salvage_result(struct wal_scan *v, struct wal *w, struct wal_recovered *ret,
                               struct err *e)
{
	uint64_t term;

	if (!log_continues_snapshot(v, w)) {
		replay_clear(&v->replay);
		w->base = w->last = v->snapshot.at;
	}
	term = w->last.term > v->snapshot.at.term ? w->last.term : v->snapshot.at.term;
	ret->term = w->term > term ? w->term : term;
	ret->base = w->base;
	ret->snapshot = v->snapshot;
	return replay_finish(&v->replay, buf_span(&v->conf), ret, e);
}

int wal_salvage(const struct wal_config *cfg, struct wal_recovered *ret, struct buf *note,
                struct err *e)
{
	struct wal *w = wal_new(cfg, e);
	struct wal_scan v = {0};
	bool flawed = false;
	int r;

	*ret = (struct wal_recovered){0};
	if (w == NULL)
		return -1;
	r = wal_scan_segments(&v, w, e);
	if (r < 0 && e->code == WAL_DAMAGED) {
		flawed = true;
		if (note != NULL)
			buf_printf(note, "%s\n", e->msg);
		r = 0;
	}
	if (r == 0)
		r = wal_scan_snapshots(&v, w, note, e);
	flawed |= v.skipped_snapshot.index > 0;
	if (r == 0 && flawed && !has_snapshot_or_first_entry(&v, w))
		r = err_set(e, WAL_DAMAGED,
		            "neither a snapshot nor the first entry of the log can be read");
	if (r == 0)
		r = fill_salvage_result(&v, w, ret, e);
	wal_scan_done(&v);
	wal_abandon(w);
	return r < 0 ? -1 : flawed;
}
