/* gc: the verb `gc`, which removes old sagas and their files, unless they are still needed. */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "manage/later_runs.h"
#include "manage/reclaim.h"
#include "manage/sweep.h"
#include "os/clock.h"
#include "script/script.h"
#include "store/catalog.h"
#include "store/failures.h"
#include "store/ops.h"
#include "tool/out.h"
#include "tool/progress.h"
#include "verbs/verbs.h"

#define OLDER_NS (INT64_C(30) * 86400 * CLOCK_NS_PER_SEC)

enum { OPT_OLDER = OPT_LONG, OPT_LOST_STORE };

const struct opt gc_options[] = {
    {OPT_OLDER, "older", "DURATION", NULL, "minimum time since a saga ended; default: 30d"},
    {OPT_LOST_STORE, "lost-store", "DIR", NULL, "assume this consumer's store is permanently lost"},
    {0},
};

/*
 * Maximum sagas that one commit removes.  Each is locked until then, and each lock keeps files
 * open.
 */
#define REMOVALS_MAX 100u
/*
 * Maximum sagas that are read while the first lock of a batch is held, so that a new run of a
 * locked saga need not wait until the rest of a large store is read.
 */
#define LOCKED_MAX   1000u

struct removals {
	struct saga_store *store;
	const char *lost_store; /* Argument of --lost-store, or NULL. */
	struct commit *commit;
	struct saga_lock
	    *locks[REMOVALS_MAX]; /* A job has no lock and no files, so its entry is NULL. */
	char ids[REMOVALS_MAX][SAGA_ID_MAX + 1];
	size_t events[REMOVALS_MAX]; /* The index of each deletion in the commit. */
	size_t count;
	size_t removed;            /* Number of sagas removed in this pass. */
	struct saga_catalog sagas; /* After a pass, only the inner sagas that it has kept. */
	size_t first;              /* Position in the scan of the first saga of this batch. */
	struct buf unfinished;     /* The names of unfinished runs that have undos. */
	uint64_t later_from; /* A run that has ended before this sequence is older than those. */
};

/*
 * Commits the batch of removals.  A saga that has received new records since it was read is kept.
 */
static void remove_sagas(struct removals *r)
{
	struct commit_result result;
	struct event ignored;
	struct err e;

	if (evlog_commit(r->store->log, r->commit, COMMIT_REST, clock_wall_ns(), &result, &e) < 0 ||
	    evlog_sync(r->store->log, result.sequence, &e) < 0)
		tool_fail(&e);
	for (size_t i = 0; i < r->count; i++) {
		const bool is_removed = !commit_get_event(r->commit, r->events[i], &ignored);

		if (is_removed && r->locks[i] != NULL &&
		    delete_saga_files(r->store, r->locks[i], r->ids[i], &e) < 0)
			tool_fail(&e);
		r->removed += is_removed;
		saga_store_close_lock(r->locks[i]);
	}
	commit_clear(r->commit);
	r->count = 0;
}

/*
 * Returns true if a script or a consumer may still need this saga.  The caller holds
 * its lock, so that no new use can begin after this check.
 */
static bool is_saga_still_needed(struct removals *r, const struct saga_journal *j)
{
	enum proc_life life;

	/*
	 * An unfinished run of the same name may be older.  This journal is the evidence that
	 * undoing that run would destroy newer work.
	 */
	if (j->saga->state == SAGA_COMMITTED && j->last_seq > r->later_from &&
	    buf_has_name(&r->unfinished, j->def->name))
		return true;
	if (j->def->script && run_files_find_wrapper(r->store, j->id, &life) &&
	    life != PROC_HAS_ENDED)
		return true;
	return consumer_may_redeliver(r->store, j, r->lost_store);
}

/* Ids such as mail addresses have a dot too, and must not cost a query for each job. */
static bool is_inner_saga(struct removals *r, const struct saga_journal *j)
{
	const char *dot = strrchr(j->id, '.');

	if (dot != NULL && journal_is_job(j) &&
	    !catalog_has_seen(&r->sagas, (struct span){j->id, (size_t)(dot - j->id)}))
		return false;
	return has_outer_saga(r->store->log, j->id);
}

/* Returns true if the saga is kept because its outer saga exists. */
static bool queue_saga_removal(struct removals *r, const struct saga_journal *j, size_t number)
{
	struct saga_lock *l = NULL;
	bool is_needed;
	struct err e;

	if (!journal_is_job(j) && lock_saga_for_removal(r->store, j->id, &l, &e) < 0)
		tool_fail(&e);
	if (l == NULL && !journal_is_job(j))
		return false;
	is_needed = is_saga_still_needed(r, j);
	if (is_needed || is_inner_saga(r, j)) {
		saga_store_close_lock(l);
		return !is_needed;
	}
	if (r->sagas.is_open_failure && failure_record_removal(j, r->commit, &e) < 0)
		tool_fail(&e);
	r->events[r->count] = commit_count(r->commit);
	if (journal_add_removal(j, r->commit, &e) < 0)
		tool_fail(&e);
	if (r->count == 0)
		r->first = number;
	r->locks[r->count] = l;
	memcpy(r->ids[r->count++], j->id, sizeof(j->id));
	if (r->count == REMOVALS_MAX)
		remove_sagas(r);
	return false;
}

/* The catalog is sorted by last records, so an unfinished run may follow a run that began later. */
static void list_unfinished_names(struct removals *r)
{
	for (size_t i = 0; i < r->sagas.count; i++) {
		struct catalog_entry *x = catalog_get(&r->sagas, i, CATALOG_SAGA);
		const struct saga_journal *j;

		if (x == NULL || x->facts.has_ended || x->facts.is_job)
			continue;
		j = catalog_read(&r->sagas, i);
		if (j != NULL && could_replace_later_runs(j)) {
			buf_add(&r->unfinished, j->def->name, strlen(j->def->name) + 1);
			r->later_from = MIN(r->later_from, find_search_start(j));
		}
		x->facts.count = 0;
	}
	out_check_memory(&r->unfinished);
}

static void remove_old_sagas_once(struct removals *r, int64_t before_ns)
{
	r->removed = 0;
	for (size_t i = 0; i < r->sagas.count; i++) {
		const struct saga_journal *j = catalog_read(&r->sagas, i);

		progress_step(i + 1);
		if (r->count > 0 && i - r->first >= LOCKED_MAX)
			remove_sagas(r);
		if (j == NULL || !saga_has_ended(j->saga) || j->saga->last_ns >= before_ns ||
		    !queue_saga_removal(r, j, i))
			r->sagas.entries[i]->facts.count = 0;
	}
	if (r->count > 0)
		remove_sagas(r);
}

/* Outer sagas are removed first, so an interrupted gc leaves no outer saga incomplete. */
static int remove_all_old_sagas(struct saga_store *p, int64_t before_ns, const char *lost_store)
{
	struct removals r = {.store = p,
	                     .lost_store = lost_store,
	                     .commit = new_store_commit(),
	                     .later_from = UINT64_MAX};

	catalog_open(&r.sagas, p, CATALOG_COMPLETE);
	list_unfinished_names(&r);
	progress_begin("gc", "sagas", 0);
	do
		remove_old_sagas_once(&r, before_ns);
	while (r.removed > 0);
	progress_clear();
	catalog_close(&r.sagas);
	commit_free(r.commit);
	buf_done(&r.unfinished);
	return r.sagas.status;
}

int sagarun_gc(struct opts *o)
{
	int64_t older_ns = OLDER_NS;
	const char *lost_store = NULL;
	struct saga_store store;
	struct err e;
	int status;

	for (int id; (id = next_verb_option(o)) != -1;)
		if (id == OPT_LOST_STORE)
			lost_store = o->arg;
		else
			older_ns = opts_removal_age_ns(o);
	opts_need(o, 0, 0, NULL);
	saga_store_open(&store, false);
	status = remove_all_old_sagas(&store, evlog_clock_ns(store.log) - older_ns, lost_store);
	if (sweep_saga_files(&store, &(struct file_sweep){.takes_all = true}, INT64_MAX, &e) < 0 ||
	    reclaim_store_space(&store, UINT64_MAX, false, &e) < 0)
		tool_fail(&e);
	saga_store_done(&store);
	return status;
}
