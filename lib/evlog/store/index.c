/*
 * index: loads the index runs, and looks up streams and ids in the active tables and the runs.
 *
 * The index is a small log-structured merge tree.  The active tables cover the active segment.
 * Each sealed segment gets one run in each family (heads and ids), and adjacent runs are merged
 * over time (maintain.c).  A lookup searches the active tables first and then the runs from newest
 * to oldest.
 *
 * The runs of a family cover the sealed segments without gaps or overlaps.  A crash between a merge
 * and the removal of its inputs leaves both behind, so loading always takes the widest run that
 * begins where the previous one ended, and deletes the runs that it covers.  Missing or damaged
 * runs are rebuilt from the log (fill.c).
 */
#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "evlog/store/index_impl.h"
#include "os/access/untrusted.h"

/* Attempts to load the runs.  Another process may delete a run just before we open it. */
#define LOAD_TRIES 8

void index_drop_family(struct evlog *s, enum run_family family)
{
	for (size_t i = 0; i < s->run_count[family]; i++)
		run_close(&s->runs[family][i]);
	free(s->runs[family]);
	s->runs[family] = NULL;
	s->run_count[family] = 0;
	s->runs_loaded[family] = false;
	if (family == RUN_IDS)
		s->id_loads++;
}

void index_drop(struct evlog *s)
{
	index_drop_family(s, RUN_HEADS);
	index_drop_family(s, RUN_IDS);
}

void index_remove_run(struct evlog *s, enum run_family family, uint64_t first, uint64_t last)
{
	char name[RUN_NAME_MAX];

	run_name(name, family, first, last);
	if (s->writable && !s->no_recover)
		(void)s->io->unlinkat(s->index_dir, name);
}

static int compare_run_ranges(const void *a, const void *b)
{
	const struct run_range *x = a, *y = b;

	if (x->first != y->first)
		return x->first < y->first ? -1 : 1;
	return x->last > y->last ? -1 : x->last < y->last;
}

ssize_t index_list_runs(struct evlog *s, enum run_family family, struct run_range **ret,
                        struct err *e)
{
	struct buf names = {0}, ranges = {0};
	size_t n;

	*ret = NULL;
	/* A store on a read-only medium may have no index directory. */
	if (s->index_dir >= 0 && file_list(&io_os, s->index_dir, &names, e) < 0) {
		buf_done(&names);
		return err_wrap(e, "'index'");
	}
	for (const char *name = NULL; span_next_name(buf_span(&names), &name);) {
		enum run_family f;
		struct run_range r;

		if (run_parse_name(name, &f, &r.first, &r.last) && f == family)
			buf_add(&ranges, &r, sizeof(r));
	}
	buf_done(&names);
	if (buf_ok(&ranges, e) < 0) {
		buf_done(&ranges);
		return -1;
	}
	*ret = (struct run_range *)(void *)ranges.data;
	n = ranges.len / sizeof(**ret);
	if (n > 1)
		qsort(*ret, n, sizeof(**ret), compare_run_ranges);
	return (ssize_t)n;
}

struct run *index_reserve_run(struct evlog *s, enum run_family family, struct err *e)
{
	struct run *v = reallocarray(s->runs[family], s->run_count[family] + 1, sizeof(*v));

	if (v == NULL) {
		err_set(e, ENOMEM, "out of memory");
		return NULL;
	}
	s->runs[family] = v;
	return &v[s->run_count[family]];
}

int index_push_run(struct evlog *s, enum run_family family, struct run_range want, struct err *e)
{
	struct run *run = index_reserve_run(s, family, e);
	char name[RUN_NAME_MAX];

	if (run == NULL)
		return -1;
	run_name(name, family, want.first, want.last);
	if ((s->is_low_memory ? run_open_unmapped : run_open)(run, s->index_dir, name, e) < 0)
		return -1;
	if (run->first != want.first || run->last != want.last) {
		run_close(run);
		return err_set(
		    e, EBADMSG,
		    "'index/%s' covers a different range of sequences than its name says", name);
	}
	s->run_count[family]++;
	return 0;
}

int index_open_widest_run(struct evlog *s, enum run_family family, const struct run_range *v,
                          size_t n, uint64_t from, struct err *e)
{
	for (size_t i = 0; v != NULL && i < n; i++) {
		if (v[i].first != from)
			continue;
		if (index_push_run(s, family, v[i], e) == 0)
			return 1;
		if (e->code != EBADMSG && e->code != ENOENT)
			return -1;
		if (e->code == EBADMSG)
			index_remove_run(s, family, v[i].first, v[i].last);
	}
	return 0;
}

static void remove_covered_runs(struct evlog *s, enum run_family family, const struct run_range *v,
                                size_t n)
{
	const struct run *r = s->runs[family];

	for (size_t i = 0, k = 0; r != NULL && i < n; i++) {
		while (k < s->run_count[family] && r[k].last < v[i].last)
			k++;
		if (k < s->run_count[family] && v[i].first >= r[k].first &&
		    !(v[i].first == r[k].first && v[i].last == r[k].last))
			index_remove_run(s, family, v[i].first, v[i].last);
	}
}

/*
 * Removes from the list the runs that reach beyond the sealed segments known to this process.
 * Returns the number of remaining runs.
 */
static size_t filter_sealed_runs(const struct evlog *s, struct run_range *v, size_t n)
{
	size_t kept = 0;

	for (size_t i = 0; v != NULL && i < n; i++)
		if (v[i].last < s->log_base)
			v[kept++] = v[i];
	return kept;
}

int index_load_runs(struct evlog *s, enum run_family family, uint64_t *ret_gap, struct err *e)
{
	struct run_range *v = NULL;
	ssize_t all = index_list_runs(s, family, &v, e);
	size_t n = all < 0 ? 0 : filter_sealed_runs(s, v, (size_t)all);
	uint64_t from = 1;
	int r = all < 0 ? -1 : 1;

	index_drop_family(s, family);
	if (r > 0 && n < (size_t)all && ctl_get(&s->ctl->base) != s->log_base)
		r = err_set(e, ESTALE, "the index is newer than this process's view of the log");
	while (r > 0 && from < s->log_base) {
		r = index_open_widest_run(s, family, v, n, from, e);
		if (r > 0)
			from = s->runs[family][s->run_count[family] - 1].last + 1;
	}
	*ret_gap = from;
	if (r > 0 && s->locked)
		remove_covered_runs(s, family, v, n);
	free(v);
	return r;
}

static int load_family(struct evlog *s, enum run_family family, struct err *e)
{
	for (int tries = 0; !s->runs_loaded[family]; tries++) {
		uint64_t gap = 1;
		int r = index_load_runs(s, family, &gap, e);

		if (r == 0)
			r = index_fill_gaps(s, family, gap, e);
		if (r >= 0)
			s->runs_loaded[family] = true;
		else if (e->code != ESTALE || s->locked || s->maintaining || tries == LOAD_TRIES ||
		         store_follow(s, e) < 0)
			return -1;
	}
	return 0;
}

int index_load(struct evlog *s, enum run_family family, struct err *e)
{
	uint32_t gen = ctl_get32(&s->ctl->index_gen);

	if (s->index_gen != gen) {
		index_drop(s);
		s->index_gen = gen;
	}
	/*
	 * Load the runs of heads first, because they assign streams their keys and a run of ids is
	 * rebuilt only when they are present.  Retry if one of them turns out to be damaged
	 * meanwhile.
	 */
	for (int tries = 0; tries < LOAD_TRIES; tries++) {
		if (load_family(s, RUN_HEADS, e) < 0)
			return -1;
		if (family == RUN_HEADS || load_family(s, RUN_IDS, e) == 0)
			return 0;
		if (e->code != EBADMSG)
			return -1;
	}
	return -1;
}

/*
 * Deletes a run that failed its checksum, and unloads its family.  The caller then reloads the runs
 * and repeats the lookup.
 */
static void drop_bad_run(struct evlog *s, enum run_family family, const struct run *bad)
{
	struct run_range r = {bad->first, bad->last};

	index_drop_family(s, family);
	index_remove_run(s, family, r.first, r.last);
}

int index_runs_head(struct evlog *s, uint64_t key, uint64_t *seq, struct err *e)
{
	for (size_t i = s->run_count[RUN_HEADS]; i-- > 0;) {
		uint64_t at = RUN_FIRST;
		int r = run_next(&s->runs[RUN_HEADS][i], key, &at, seq, e);

		if (r < 0)
			drop_bad_run(s, RUN_HEADS, &s->runs[RUN_HEADS][i]);
		if (r != 0)
			return r;
	}
	*seq = 0;
	return 0;
}

int index_head(struct evlog *s, uint64_t key, uint64_t *seq, struct err *e)
{
	int r;

	*seq = active_head(&s->active, key);
	if (*seq != 0)
		return 1;
	for (int tries = 0; tries < LOAD_TRIES; tries++) {
		if (index_load(s, RUN_HEADS, e) < 0)
			return -1;
		r = index_runs_head(s, key, seq, e);
		if (r >= 0 || e->code != EBADMSG)
			return r;
	}
	return -1;
}

/*
 * Finds the next sequence under an id key in the loaded runs, newest run first.  Returns 1 if
 * found, 0 if there are no more, or -1 on error.
 */
static int runs_next_id(struct evlog *s, uint64_t key, struct id_cursor *c, uint64_t *seq,
                        struct err *e)
{
	const struct run *runs = s->runs[RUN_IDS];
	size_t n = s->run_count[RUN_IDS];

	for (; runs != NULL && c->run <= n; c->run++, c->run_at = RUN_FIRST) {
		int r = run_next(&runs[n - c->run], key, &c->run_at, seq, e);

		if (r < 0 && e->code == EBADMSG)
			drop_bad_run(s, RUN_IDS, &runs[n - c->run]);
		if (r != 0)
			return r;
	}
	return 0;
}

int index_next_id(struct evlog *s, uint64_t key, struct id_cursor *c, uint64_t *seq, struct err *e)
{
	if (c->run == 0) {
		*seq = active_next_id(&s->active, key, &c->active_at);
		if (*seq != 0)
			return 1;
		c->run = 1;
		c->run_at = RUN_FIRST;
	}
	for (int tries = 0; tries < LOAD_TRIES; tries++) {
		int r;

		if (index_load(s, RUN_IDS, e) < 0)
			return -1;
		/*
		 * The runs were reloaded after a merge or damage, so the cursor's run number is
		 * outdated.  Start again at the newest run.
		 */
		if (c->loads != s->id_loads) {
			c->loads = s->id_loads;
			c->run = 1;
			c->run_at = RUN_FIRST;
		}
		r = runs_next_id(s, key, c, seq, e);
		if (r >= 0 || e->code != EBADMSG)
			return r;
	}
	return err_set(e, EIO, "the index of ids cannot be read");
}

void index_prefetch(struct evlog *s, enum run_family family, uint64_t key)
{
	if (family == RUN_HEADS)
		active_prefetch(&s->active, key);
	else
		active_prefetch_id(&s->active, key);
	for (size_t i = 0; i < s->run_count[family]; i++)
		run_prefetch(&s->runs[family][i], key);
}

/*
 * Writes the active tables out as an offsets file and one run per family, when their segment has
 * been sealed.
 */
int index_seal(struct evlog *s, uint64_t last, struct err *e)
{
	const struct active *a = &s->active;

	if (segment_write_offsets(s, a->base, a->offset, (size_t)(last - a->base + 1), 0, 0, e) < 0)
		return -1;
	if (index_write_run(s, RUN_HEADS, a, last, e) < 0)
		return -1;
	return index_write_run(s, RUN_IDS, a, last, e);
}
