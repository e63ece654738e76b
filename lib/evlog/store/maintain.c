/*
 * maintain: merges small index runs into larger ones (size-tiered merging).  The process that
 * rolled a segment does this, outside the writer lock.
 */
#include <errno.h>

#include "evlog/store/index_impl.h"
#include "evlog/write/append.h"

/* A merge starts when this many adjacent runs are in the same size class or a smaller one. */
#define MERGE_COUNT   4
#define MERGE_MOST    32 /* Most runs that are merged at once. */
/*
 * Unit of the size classes, in entries.  Class 0 holds fewer than four units, and each further
 * class four times as many.
 */
#define CLASS_ENTRIES 4096

static unsigned run_size_class(const struct run *r)
{
	unsigned c = 0;

	for (uint64_t n = r->entries / CLASS_ENTRIES; n >= 4; n /= 4)
		c++;
	return c;
}

/*
 * Returns how many of the newest runs are in the same size class as the newest run, or in a smaller
 * class.
 */
static size_t count_mergeable_runs(const struct run *runs, size_t n)
{
	size_t k = 0;

	while (k < n && k < MERGE_MOST &&
	       run_size_class(&runs[n - 1 - k]) <= run_size_class(&runs[n - 1]))
		k++;
	return k;
}

/*
 * Replaces the k newest runs by the run that was merged from them, on disk and in the list of
 * loaded runs.
 */
static int replace_merged_runs(struct evlog *s, enum run_family family, size_t k, struct err *e)
{
	struct run *old = &s->runs[family][s->run_count[family] - k];
	struct run_range whole = {old[0].first, old[k - 1].last};
	uint32_t gen;

	for (size_t i = 0; i < k; i++) {
		index_remove_run(s, family, old[i].first, old[i].last);
		run_close(&old[i]);
	}
	s->run_count[family] -= k;
	if (family == RUN_IDS)
		s->id_loads++;
	gen = __atomic_add_fetch(&s->ctl->index_gen, 1, __ATOMIC_ACQ_REL);
	/* No other process has changed the index, so our loaded runs are still current. */
	if (gen == s->index_gen + 1)
		s->index_gen = gen;
	if (index_push_run(s, family, whole, e) == 0)
		return 0;
	index_drop_family(s, family);
	return -1;
}

int index_merge_newest(struct evlog *s, enum run_family family, bool durable, struct err *e)
{
	size_t k;
	int merged = 0;

	while ((k = count_mergeable_runs(s->runs[family], s->run_count[family])) >= MERGE_COUNT) {
		const struct run *from = &s->runs[family][s->run_count[family] - k];

		if (run_merge(s->io, s->index_dir, s->mode, family, from, k, durable, e) < 0 ||
		    replace_merged_runs(s, family, k, e) < 0)
			return -1;
		merged = 1;
	}
	return merged;
}

static int merge_family(struct evlog *s, enum run_family family, struct err *e)
{
	/*
	 * ESTALE means that another process has rolled a segment meanwhile.  That process will do
	 * the merge.
	 */
	if (index_load(s, family, e) < 0)
		return e->code == ESTALE ? 0 : -1;
	if (index_merge_newest(s, family, true, e) >= 0)
		return 0;
	if (e->code == EBADMSG)
		index_drop_family(s, family);
	return -1;
}

int evlog_maintain_index(struct evlog *s, struct err *e)
{
	int r;

	if (!s->merge_due)
		return 0;
	r = file_try_lock(s->lock, LOCK_MAINTAIN, FILE_LOCK_EXCLUSIVE, e);
	if (r <= 0)
		return r;
	s->merge_due = false;
	s->maintaining = true;
	r = merge_family(s, RUN_HEADS, e);
	if (r == 0)
		r = merge_family(s, RUN_IDS, e);
	s->maintaining = false;
	file_unlock(s->lock, LOCK_MAINTAIN);
	return r;
}
