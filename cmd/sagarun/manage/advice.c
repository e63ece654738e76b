#include "manage/advice.h"

#include <string.h>
#include <unistd.h>

#include "script/undo_env.h"
#include "script/undo_files.h"
#include "store/feed.h"
#include "tool/ci.h"
#include "tool/settings.h"

#define EMPTY_RUN_RECORDS 2 /* A run such as `--recover -- true` only begins and ends. */

/* The search begins at the last step, because an operator's record does not make a run newer. */
bool report_later_run(const struct saga_journal *j, bool needs_steps)
{
	uint64_t last_step = 0;
	struct saga_journal later;
	struct job_feed feed;
	struct job_event ev;
	bool exists = false, is_unfinished = false;
	int ignored;

	for (size_t i = 0; i < j->def->count; i++)
		if (j->saga->steps[i].first_seq > last_step)
			last_step = j->saga->steps[i].first_seq;
	job_feed_open(&feed, j->store, last_step != 0 ? last_step : j->last_seq);
	while (!exists && job_feed_next(&feed, evlog_durable(j->store), &ev)) {
		/* The search for the key saves reading each job. */
		if (ev.is_removal || ev.kind != SAGA_BEGUN ||
		    memmem(ev.frame.data.p, ev.frame.data.len, "x-run", strlen("x-run")) == NULL ||
		    !list_read_saga(&later, j->store, ev.id, &ignored))
			continue;
		is_unfinished =
		    !saga_has_ended(later.saga) && saga_def_has_registrations(later.def);
		exists = (later.saga->state == SAGA_COMMITTED || is_unfinished) &&
		         (!needs_steps || later.next - later.first > EMPTY_RUN_RECORDS) &&
		         strcmp(later.def->name, j->def->name) == 0;
		journal_done(&later);
	}
	job_feed_close(&feed);
	if (exists)
		tool_warn("the later run '%s' %s, so continuing or undoing this run may "
		          "replace its work",
		          ev.id, is_unfinished ? "is unfinished" : "has committed");
	return exists;
}

void check_later_runs(const struct saga_journal *j)
{
	const bool refuses = saga_def_has_registrations(j->def);

	if (j->def->wrapping == SAGA_UNWRAPPED || j->def->wrapping == SAGA_WRAPPED_PARALLEL ||
	    j->saga->state == SAGA_ROLLED_BACK || !(refuses || ci_has_log()))
		return;
	if (report_later_run(j, true) && refuses)
		tool_dief(STATUS_CONFLICT,
		          "'%s' was not changed; undo the later runs first, or, if they are "
		          "independent, give --force to 'sagarun undo' or 'sagarun run'",
		          j->id);
}

void check_run_targets(const struct saga_journal *j)
{
	struct buf names = {0};

	if (j->variables.len == 0 || j->saga->state != SAGA_FORWARD || j->def->count == 0)
		return;
	/* The first record has the checksums as a JSON string. */
	undo_env_list_changes(
	    &names, &(struct saga_step_def){.checksums = j->variables.p + 1, .env = j->def->env},
	    span_str(""));
	if (names.len > 0 && (saga_def_has_registrations(j->def) || ci_has_log()))
		tool_warn("'%s' was started with other values of%.*s, so its work may be split "
		          "between two databases or accounts",
		          j->id, (int)names.len - 1, names.data);
	if (names.len > 0 && saga_def_has_registrations(j->def))
		tool_dief(STATUS_CONFLICT,
		          "'%s' was not continued; set those values, or add --force", j->id);
	buf_done(&names);
}

/*
 * The message only warns, and the step keeps its key.  The registration after the step may not undo
 * that step, and a new key would then make the service do the work twice.
 */
void advise_on_kept_key(const struct saga_journal *j)
{
	for (size_t i = 1; i < j->def->count && ci_has_log(); i++)
		if (j->saga->steps[i - 1].state == SAGA_STEP_DONE &&
		    saga_step_is_registration(&j->def->steps[i])) {
			tool_warn("step '%s' keeps its $SAGA_KEY, because it has no --undo of its "
			          "own; a service that knows the key may ignore the step",
			          j->def->steps[i - 1].name);
			return;
		}
}

static void advise_on_removed_dir(const struct saga_def *def)
{
	for (const struct saga_step_def *d = def->steps; d < def->steps + def->count; d++)
		if (saga_step_is_registration(d) && d->dir != NULL && access(d->dir, F_OK) < 0) {
			tool_warn("the undo '%s' could not run, because the script has removed its "
			          "directory '%s'; register it in another directory",
			          d->name, d->dir);
			return;
		}
}

/*
 * A later run that rolls back this run starts with the same variables as this process.  It can also
 * read the variables that registrations have saved, but only on this host.
 */
void advise_on_recovery(struct saga_store *store, const struct saga_journal *j)
{
	const bool has_other_hosts = evlog_dir_path(store->log) == NULL;
	const char *fleet = settings_get("FLEET");
	struct buf names = {0};

	if (!ci_has_log())
		return;
	for (const struct saga_step_def *d = j->def->steps; d < j->def->steps + j->def->count; d++)
		if (has_other_hosts || !saga_step_is_registration(d))
			undo_env_list_changes(&names, d, span_str(""));
	if (names.len > 0)
		tool_warn("after a crash, %s could not roll back this run, because the script "
		          "changes%.*s; record each with 'sagarun run --env NAME', or, if it is a "
		          "secret, set it before 'sagarun run'",
		          has_other_hosts ? "another host" : "a later run", (int)names.len - 1,
		          names.data);
	if (has_other_hosts && ci_is_job() && undo_files_exist(store, j->id))
		tool_warn("after a crash, another runner would lack the files in $SAGA_UNDO_DIR; "
		          "keep them on the target instead");
	if (!has_other_hosts && ci_is_job() &&
	    (tool_env("DLOCK_HELD_STORE") != NULL || (fleet != NULL && strcmp(fleet, "1") == 0)))
		tool_warn(
		    "locks are on a server, but the saga is only on this runner; with several "
		    "runners, keep sagas in PostgreSQL, or a recovery can undo a newer run");
	advise_on_removed_dir(j->def);
	buf_done(&names);
}
