#include "gc.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "catalog.h"
#include "job/failures.h"
#include "os/clock.h"
#include "sagarun.h"
#include "sagarun/journal/output.h"
#include "tool/progress.h"

#define OLDER_NS (INT64_C(30) * 86400 * CLOCK_NS_PER_SEC)

#define LOCK_SUFFIX  ".lock"
#define LOCK_PATTERN "dlock1 *"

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
 * Locks are held only for a limited part of the scan, so that a new run of a locked saga need not
 * wait until the rest of a large store is read.
 */
/* Maximum sagas that are read while the first lock of a batch is held. */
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
};

/*
 * Deletes the files of a removed saga.  This includes the lock file, so the fencing tokens of a new
 * saga with this id start at 1 again.
 */
static int delete_saga_files(struct saga_store *p, struct saga_lock *l, const char *id,
                             struct err *e)
{
	if (saga_store_remove_lock(l, e) < 0)
		return -1;
	shell_remove_files(p, id);
	consumer_remove_event(p, id);
	trust_remove_key(p, id);
	return 0;
}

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

bool has_outer_saga(struct saga_store *p, const char *id)
{
	const char *dot = strrchr(id, '.');
	char outer[SAGA_ID_MAX + 1];
	struct saga_journal j;
	struct err e;
	bool has;

	if (dot == NULL)
		return false;
	snprintf(outer, sizeof(outer), "%.*s", (int)(dot - id), id);
	if (journal_init(&j, p->log, outer, &e) < 0)
		tool_fail(&e);
	j.is_brief = true;
	if (journal_read(&j, &e) < 0)
		has = e.code != EVLOG_DELETED;
	else
		has = j.def != NULL && saga_def_find_step(j.def, span_str(dot + 1)) != SAGA_NO_STEP;
	journal_done(&j);
	return has;
}

/*
 * Returns true if a script or a consumer may still need this saga.  The caller holds
 * its lock, so that no new use can begin after this check.
 */
static bool is_saga_still_needed(struct removals *r, const struct saga_journal *j)
{
	struct script_shell shell;

	if (j->def->script && shell_find(r->store, j->id, &shell) && shell.life != PROC_HAS_ENDED)
		return true;
	return consumer_may_redeliver(r->store, j->id, r->lost_store);
}

/* Ids such as mail addresses have a dot too, and must not cost a query for each job. */
static bool is_inner_saga(struct removals *r, const struct saga_journal *j)
{
	const char *dot = strrchr(j->id, '.');

	if (dot != NULL && journal_is_job(j) &&
	    !catalog_has_seen(&r->sagas, (struct span){j->id, (size_t)(dot - j->id)}))
		return false;
	return has_outer_saga(r->store, j->id);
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
	struct removals *r = tool_alloc(1, sizeof(*r));
	int status;

	r->store = p;
	r->lost_store = lost_store;
	r->commit = commit_new();
	if (r->commit == NULL)
		tool_dief(TOOL_OSERR, "out of memory");
	catalog_open(&r->sagas, p, CATALOG_COMPLETE);
	progress_begin("gc", "sagas", 0);
	do
		remove_old_sagas_once(r, before_ns);
	while (r->removed > 0);
	progress_clear();
	status = r->sagas.status;
	catalog_close(&r->sagas);
	commit_free(r->commit);
	free(r);
	return status;
}

/*
 * ---- Leftover files of sagas that no longer exist.  They remain if gc was killed before deleting
 * them, or if the sagas were removed with evlog.
 */

/*
 * Extracts the id from a name of the form PREFIX ID SUFFIX.  Returns false if the name has another
 * form.
 */
static bool extract_saga_id(const char *name, const char *prefix, const char *suffix,
                            char ret[SAGA_ID_MAX + 1])
{
	size_t head = strlen(prefix);
	size_t tail = strlen(suffix);
	size_t len = strlen(name);

	if (len <= head + tail || strncmp(name, prefix, head) != 0 ||
	    strcmp(name + len - tail, suffix) != 0 ||
	    !saga_id_is_valid(name + head, len - head - tail))
		return false;
	snprintf(ret, SAGA_ID_MAX + 1, "%.*s", (int)(len - head - tail), name + head);
	return true;
}

/*
 * Returns 1 if a saga with this id has existed in the store and no longer does, 0 if not, or -1 on
 * error.  A stream keeps its version after it is removed.
 */
static int was_saga_removed(struct saga_store *p, const char *id, struct err *e)
{
	char stream[sizeof(SAGA_STREAM_PREFIX) + SAGA_ID_MAX];
	uint32_t next = 0;
	struct frame f;
	int n;

	snprintf(stream, sizeof(stream), SAGA_STREAM_PREFIX "%s", id);
	n = evlog_stream_head(p->log, span_str(stream), evlog_written(p->log), &f, e);
	if (n > 0 || (n < 0 && e->code != EVLOG_DELETED))
		return n > 0 ? 0 : -1;
	return evlog_next_version(p->log, span_str(stream), &next, e) < 0 ? -1 : next > 0;
}

/*
 * Returns true if an unrelated file has the name of the saga's lock file.  Acquiring the lock would
 * overwrite that file.
 */
static bool has_foreign_lock_file(const struct saga_store *p, const char *id)
{
	char name[sizeof(SAGA_STREAM_PREFIX LOCK_SUFFIX) + SAGA_ID_MAX];
	struct stat st;

	snprintf(name, sizeof(name), SAGA_STREAM_PREFIX "%s" LOCK_SUFFIX, id);
	return fstatat(p->dir, name, &st, AT_SYMLINK_NOFOLLOW) == 0 && st.st_size > 0 &&
	       !file_head_matches(p->dir, name, LOCK_PATTERN);
}

/*
 * Deletes a file if it belongs to a removed saga.  Its contents are checked, since a name does not
 * prove that sagarun has created it.  The saga must also have existed in this store: copies of a
 * store share one directory of keys, so it could be running in another copy.
 */
static int delete_if_leftover(struct saga_store *p, int dir, const char *name, bool takes_all,
                              struct err *e)
{
	char id[SAGA_ID_MAX + 1];
	const bool is_output = output_parse_file_name(name, id);
	const bool is_lock = !is_output && dir == p->dir &&
	                     extract_saga_id(name, SAGA_STREAM_PREFIX, LOCK_SUFFIX, id);
	struct saga_lock *l;
	int r;

	if (!is_output && !is_lock && !extract_saga_id(name, "", KEY_FILE_SUFFIX, id))
		return 0;
	/* A job has only outputs.  Locks and keys belong to a job only through its inner sagas. */
	if (!takes_all && !is_output && strchr(id, '.') == NULL)
		return 0;
	r = was_saga_removed(p, id, e);
	if (r <= 0 || has_foreign_lock_file(p, id))
		return r;
	if (is_output ? !file_head_matches(dir, name, OUTPUT_HEADER "*")
	    : is_lock ? !file_head_matches(dir, name, LOCK_PATTERN)
	              : !trust_has_key(p, id))
		return 0;
	if (saga_store_has_lost_leases(p))
		return err_set(e, EVLOG_LEASE_LOST, "lock '%s': the lease has been lost", id);
	/* The lock keeps a new saga with this id from beginning. */
	r = lock_saga_for_removal(p, id, &l, e);
	if (r > 0)
		r = was_saga_removed(p, id, e);
	if (r > 0 && is_output)
		(void)io_os.unlinkat(dir, name);
	if (r > 0)
		r = delete_saga_files(p, l, id, e);
	saga_store_close_lock(l);
	return r;
}

int sweep_saga_files(struct saga_store *p, struct file_sweep *s, int64_t deadline_ns, struct err *e)
{
	int r = 0;

	if (s->names.len == 0) {
		if (saga_store_open_locks(p, false, e) == 0)
			r = file_list(&io_os, p->dir, &s->names, e);
		s->private_at = s->names.len;
		if (r == 0 && saga_store_open_private(p, false, e) == 0 && p->private_dir != p->dir)
			r = file_list(&io_os, p->private_dir, &s->names, e);
	}
	for (; r >= 0 && s->at < s->names.len; s->at += strlen(s->names.data + s->at) + 1) {
		if (clock_mono_ns() >= deadline_ns)
			return 1;
		r = delete_if_leftover(p, s->at < s->private_at ? p->dir : p->private_dir,
		                       s->names.data + s->at, s->takes_all, e);
	}
	buf_done(&s->names);
	*s = (struct file_sweep){0};
	return r < 0 ? -1 : 0;
}

int sagarun_gc(struct opts *o)
{
	int64_t older_ns = OLDER_NS;
	const char *store_url = NULL;
	const char *lost_store = NULL;
	struct saga_store store;
	struct err e;
	int status;

	for (int id; (id = opts_next(o)) != -1;)
		if (id == 's')
			store_url = o->arg;
		else if (id == OPT_LOST_STORE)
			lost_store = o->arg;
		else
			older_ns = opts_duration_ns(o);
	opts_need(o, 0, 0, NULL);
	saga_store_open(&store, store_url, false);
	status = remove_all_old_sagas(&store, evlog_clock_ns(store.log) - older_ns, lost_store);
	if (sweep_saga_files(&store, &(struct file_sweep){.takes_all = true}, INT64_MAX, &e) < 0)
		tool_fail(&e);
	saga_store_done(&store);
	return status;
}
