/*
 * turn: lets the runs of one name take turns.
 *
 * Only the wrapper and its watchdog hold the lock of the turn, so a daemon cannot keep it.  A step
 * that outlives them is found through the journal of its run.
 */
#include <string.h>
#include <unistd.h>

#include "manage/later_runs.h"
#include "manage/report.h"
#include "manage/wrapper.h"
#include "os/clock.h"
#include "os/wait.h"
#include "saga/environment.h"
#include "script/undo_files.h"
#include "store/catalog.h"
#include "tool/ci.h"
#include "tool/out.h"

#define STEP_POLL_MS 100

/* Call this before each wait.  It exits at the deadline. */
static void announce_wait(const struct wrapper_request *r, const char *subject)
{
	static const char *announced;

	if (clock_mono_ns() >= r->deadline_ns)
		tool_dief(TOOL_TEMPFAIL, "%s of '%s' is still running; try again when it has ended",
		          subject, r->name);
	if (announced != subject && r->is_verbose)
		tool_warn("waiting for %s of '%s'", subject, r->name);
	else if (announced != subject && !r->is_quiet)
		explain_no("waiting for %s of '%s'", subject, r->name);
	announced = subject;
}

/* Returns NULL if an ancestor holds the lock. */
static struct saga_lock *take_turn_lock(struct saga_store *p, const struct wrapper_request *r,
                                        struct store_name name, bool is_shared)
{
	struct saga_lock *l = open_turn_lock(p, name.text, is_shared);
	bool is_held = await_turn_lock(l, 0);

	if ((!is_held || is_shared) && is_lock_held_by_ancestor(l)) {
		saga_store_close_lock(l);
		return NULL;
	}
	while (!is_held) {
		announce_wait(r, "another run");
		is_held = await_turn_lock(l, r->deadline_ns);
		if (ci_is_step_cancelled())
			tool_die_by_signal(SIGTERM);
	}
	return l;
}

bool turn_take(struct run_turn *t, struct saga_store *p, const struct wrapper_request *r)
{
	const bool is_parallel = r->wrapping == SAGA_WRAPPED_PARALLEL;

	t->name = take_turn_lock(p, r, join_store_name(TURN_LOCK_PREFIX, r->name), is_parallel);
	t->id =
	    is_parallel ? take_turn_lock(p, r, join_store_name("parallel-", r->id), false) : NULL;
	return t->name != NULL;
}

void turn_release(struct run_turn *t)
{
	if (t->id != NULL)
		(void)saga_store_remove_lock(t->id, &(struct err){0});
	saga_store_close_lock(t->id);
	saga_store_close_lock(t->name);
}

/* ---- Rolling back. */

/* The rollback of a run of format 1 is refused unless the user accepts this process's variables. */
void prepare_undo_environment(struct saga_store *p, struct saga_journal *j, uint64_t own_after)
{
	if (j->saga->state == SAGA_ROLLED_BACK)
		return;
	undo_files_export(p, j->id);
	for (size_t i = 0; i < j->def->count; i++) {
		const struct saga_step_def *d = &j->def->steps[i];

		if (!saga_has_to_undo(j->saga, i) &&
		    (j->saga->steps[i].state != SAGA_STEP_ACTIVE || !saga_command_is_set(&d->undo)))
			continue;
		if (d->dir != NULL && d->dir[0] != '/' && j->dir.data[0] != '\0' &&
		    access(j->dir.data, X_OK) < 0)
			tool_dief(
			    TOOL_CONFIG,
			    "cannot undo '%s': its directory '%s' is missing; create it, and "
			    "try again; 'sagarun run NAME --recover --force' runs the undos in "
			    "the current directory instead",
			    j->id, j->dir.data);
		if (j->steps[i].environment.len > 0)
			continue;
		environment_require_own(j);
		if (saga_step_is_registration(d))
			undo_files_load_variables(p, j, i);
	}
	environment_restore_steps(p, j, own_after);
}

void retry_stuck_steps(struct saga_journal *j, const char *why)
{
	struct saga_record retry = {.kind = SAGA_RULED, .verdict = SAGA_VERDICT_RETRY};

	/* The record is refused for a step that is neither stuck nor pausing. */
	for (; retry.step < (uint16_t)j->def->count; retry.step++) {
		const struct saga_step *st = &j->saga->steps[retry.step];
		const bool is_undecided =
		    j->def->steps[retry.step].once && (st->maybe_done || st->was_cut_short);

		if (st->phase != SAGA_RUN || (st->state == SAGA_STEP_STUCK && !is_undecided))
			(void)try_operator_record(j, retry, why, &(struct err){0});
	}
}

enum saga_outcome roll_back_run(struct saga_script *s, const char *why, bool is_interrupted,
                                uint64_t own_after)
{
	prepare_undo_environment(&s->store, &s->journal, own_after);
	try_to_abort_run(&s->journal, why, is_interrupted);
	retry_stuck_steps(&s->journal, why);
	return s->journal.saga->state == SAGA_FORWARD ? SAGA_IS_STUCK : script_continue_saga(s);
}

/* ---- Earlier runs. */

/*
 * On a server, a running step holds the saga's lease.  In a directory it holds only its own lock.
 */
static bool has_surviving_step(struct saga_store *p, struct saga_journal *j)
{
	struct saga_lock *l = NULL;
	struct err e;
	bool has;

	if (lock_saga_for_removal(p, j->id, &l, &e) < 0 || journal_read(j, &e) < 0)
		tool_fail(&e);
	has = l == NULL || attempt_is_any_running(p->dir, j->saga);
	saga_store_close_lock(l);
	return has;
}

void await_surviving_steps(struct saga_store *p, struct saga_journal *j,
                           const struct wrapper_request *r)
{
	while (has_surviving_step(p, j)) {
		announce_wait(r, "a step of an earlier run");
		(void)wait_ready(NULL, 0, wait_deadline_ms(STEP_POLL_MS), &(struct err){0});
	}
}

static void recover_earlier_run(struct saga_script *s, bool forces)
{
	const bool may_be_other_runner = ci_is_job() && evlog_dir_path(s->store.log) == NULL;
	struct saga_journal *j = &s->journal;
	enum saga_outcome outcome;

	script_lock(s);
	if (!forces)
		check_later_runs(j);
	tool_warn("rolling back the unfinished run '%s'", s->id);
	/*
	 * Another CI runner has its checkout in another place.  Elsewhere, the relative paths of an
	 * undo could name unrelated files.
	 */
	if ((forces || may_be_other_runner) && access(j->dir.data, X_OK) < 0) {
		tool_warn("'%s' is missing, so the undos run in the current directory",
		          j->dir.data);
		buf_clear(&j->dir);
		buf_add(&j->dir, ".", sizeof("."));
	}
	outcome = roll_back_run(s, "a later run recovers it", j->saga->failed_step == SAGA_NO_STEP,
	                        NO_OWN_STEPS);
	if (outcome != SAGA_IS_UNDONE)
		tool_exit(report_outcome(&(struct run_report){.store = &s->store, .journal = j},
		                         outcome));
	run_files_remove(&s->store, s->id);
	undo_files_release(&s->store, j);
	script_unlock(s);
}

static void settle_earlier_run(struct saga_script *s, const struct wrapper_request *r,
                               struct saga_journal *j)
{
	const bool is_own = strcmp(j->id, r->id) == 0;
	char job[SAGA_ID_MAX + 1] = "";

	if (!is_own && r->wrapping == SAGA_WRAPPED_PARALLEL && j->def->wrapping == r->wrapping)
		return;
	await_surviving_steps(&s->store, j, r);
	if (saga_has_ended(j->saga) || (is_own && j->saga->pivot_done))
		return;
	/* A run of steps with an id waits for its own command line, and blocks no other run. */
	if (!saga_def_has_registrations(j->def) &&
	    (is_own || j->def->wrapping != SAGA_WRAPPED_WITHOUT_ID))
		return;
	if (!is_own && j->def->wrapping == SAGA_WRAPPED_PARALLEL)
		return;
	/* A job that is retried recovers the run of its earlier attempt, even without --recover. */
	if (j->job.parent[0] != '\0')
		find_enclosing_job(s->store.log, job);
	if (!(is_own || r->recovers || (job[0] != '\0' && strcmp(job, j->job.parent) == 0)) ||
	    j->saga->pivot_done) {
		tool_warn("nothing was started, because the earlier run '%s' is unfinished", j->id);
		advise_on_unfinished_run(&s->store, j);
		tool_exit(STATUS_STUCK);
	}
	s->id = j->id;
	recover_earlier_run(s, r->forces);
}

void settle_earlier_runs(struct saga_script *s, const struct wrapper_request *r)
{
	struct saga_catalog c;

	saga_store_sync(&s->store);
	catalog_open(&c, &s->store, CATALOG_SUMMARY);
	c.skips_queued_jobs = true;
	for (size_t i = 0; i < c.count; i++) {
		const struct catalog_entry *x = catalog_get(&c, i, CATALOG_SAGA);
		struct saga_journal *j = x != NULL && !x->facts.is_job ? catalog_read(&c, i) : NULL;

		if (j != NULL && j->def->wrapping != SAGA_UNWRAPPED &&
		    strcmp(j->def->name, r->name) == 0)
			settle_earlier_run(s, r, j);
	}
	catalog_close(&c);
}
