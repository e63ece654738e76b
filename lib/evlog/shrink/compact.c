/*
 * compact: runs the steps of a compaction.
 *
 * It first plans which events to remove (compact_plan.c), then lets the backend remove them, and
 * finally cleans up their copies outside the log (compact_copies.c).
 */
#include "evlog/shrink/compact_impl.h"

static int report_held(const struct compact_held *held, const struct compact_hooks *hooks,
                       struct err *e)
{
	return hooks->held != NULL && held->events > 0 ? hooks->held(held, hooks->arg, e) : 0;
}

/*
 * Masks parked records and removes other copies of removed events.  Unreadable bytes in lost/ are
 * reported only by a compaction that erases a stream, not by every compaction.
 */
static int remove_copies(struct compact_plan *p, struct err *e)
{
	struct compact_hooks hooks = {.arg = p->hooks->arg};

	if (p->hooks->is_own != NULL)
		return compact_own_copies(p->s, e);
	for (size_t i = 0; i < p->count; i++)
		if (p->cuts[i].is_erased)
			hooks.unreadable = p->hooks->unreadable;
	return compact_mask_parked(p, e) < 0 ? -1 : compact_copies(p->s, &hooks, e);
}

static int run_compaction(struct compact_plan *p, bool dry_run, struct compact_total *total,
                          struct err *e)
{
	int r = compact_plan_make(p, e);

	for (size_t i = 0; r == 0 && i < p->holder_count; i++)
		r = report_held(&p->holders[i].held, p->hooks, e);
	if (r < 0 || report_held(&p->for_parking, p->hooks, e) < 0 ||
	    compaction_of(p->s)->remove(p, dry_run, total, e) < 0)
		return -1;
	return dry_run ? 0 : remove_copies(p, e);
}

int evlog_compact(struct evlog *s, bool dry_run, bool force, const struct compact_hooks *hooks,
                  struct compact_total *ret, struct err *e)
{
	const struct compact_backend *steps = compaction_of(s);
	struct compact_plan p = {.s = s, .hooks = hooks, .force = force};
	int r;

	*ret = (struct compact_total){0};
	if (steps->begin(s, dry_run, e) < 0)
		return -1;
	r = run_compaction(&p, dry_run, ret, e);
	compact_plan_done(&p);
	if (!dry_run && steps->unlock != NULL)
		steps->unlock(s);
	return r < 0 || dry_run ? r : evlog_maintain_index(s, e);
}
