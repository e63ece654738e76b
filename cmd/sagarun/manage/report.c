#include "manage/report.h"

#include <unistd.h>

#include "base/text.h"
#include "manage/later_runs.h"
#include "saga/environment.h"
#include "sagarun/definition/step_kind.h"
#include "tool/out.h"

static void report_replay(const struct saga_journal *j)
{
	char time[TEXT_TIME_LEN + 1] = "";

	text_put_time(time, j->saga->last_ns);
	tool_warn("'%s' was already committed at %s; no step is run again. To repeat the work, use "
	          "a new id",
	          j->id, time);
}

/*
 * Names the failed steps whose undos did not run.  Such a step may have done half of
 * its work, but its undo could remove something that existed before and made the step fail.
 */
static void put_omitted_undos(struct buf *to, const struct saga *s)
{
	for (size_t i = 0; i < s->def->count; i++)
		if (s->steps[i].state == SAGA_STEP_FAILED &&
		    saga_command_is_set(&s->def->steps[i].undo))
			buf_printf(to, "; the undo of the failed step '%s' did not run",
			           s->def->steps[i].name);
}

/* Reports a saga that was rolled back, and its completed steps that have no undo. */
static void report_undone(const struct run_report *r)
{
	const struct saga *s = r->journal->saga;
	struct buf left = {0}, end = {0};

	if (s->is_dismissed)
		tool_dief(TOOL_NO, "'%s' was dismissed, so it can be neither continued nor undone",
		          r->journal->id);
	for (size_t i = 0; i < s->def->count; i++)
		if (s->steps[i].state == SAGA_STEP_DONE &&
		    !step_needs_no_process(&s->def->steps[i]))
			buf_printf(&left, "%s%s", left.len > 0 ? ", " : "", s->def->steps[i].name);
	if (r->is_old)
		buf_add_str(&end, "; use a new id, or add --again");
	else
		put_omitted_undos(&end, s);
	buf_add_char(&end, '\0');
	out_check_memory(&end);
	if (left.len > 0 && r->undoes)
		tool_warn("'%s': there is no undo for %.*s", r->journal->id, (int)left.len,
		          left.data);
	else if (!r->undoes)
		tool_warn("'%s' %s%s and was rolled back%s%.*s%s", r->journal->id,
		          r->journal->job.is_cancelled ? "was cancelled" : "failed",
		          r->is_old ? " earlier" : "",
		          left.len > 0 ? ", but there is no undo for " : "", (int)left.len,
		          left.len > 0 ? left.data : "", end.data);
	buf_done(&left);
	buf_done(&end);
}

/* Appends the options that another command needs for this saga, as a C string. */
static void put_saga_options(struct buf *to, struct saga_store *p, const char *id)
{
	/* A server's URL from the environment may be a secret. */
	if (evlog_dir_path(p->log) != NULL || p->is_named_by_option) {
		buf_add_str(to, " -s");
		if (!opts_put_word(to, evlog_path(p->log)))
			buf_printf(to, " '%s'", evlog_path(p->log));
	}
	buf_printf(to, "%s%c", trust_is_own_saga(p, id) ? "" : " --trust-store", '\0');
	out_check_memory(to);
}

/* A continued script would repeat its plain commands, which only its registrations can undo. */
static bool is_run_continued(const struct saga *s)
{
	return s->def->wrapping != SAGA_WRAPPED_WITHOUT_ID &&
	       (s->pivot_done || !saga_def_has_registrations(s->def));
}

void advise_on_unfinished_run(struct saga_store *p, const struct saga_journal *j)
{
	const uint16_t stuck = saga_find_stuck_step(j->saga);
	const bool is_superseded =
	    j->def->wrapping == SAGA_WRAPPED_WITH_ID && report_later_run(j, false);
	struct buf options = {0};

	put_saga_options(&options, p, j->id);
	if (stuck != SAGA_NO_STEP && j->saga->steps[stuck].phase == SAGA_RUN &&
	    j->def->steps[stuck].once)
		tool_warn("first find out whether step '%s' has happened: see 'sagarun status %s'",
		          j->def->steps[stuck].name, j->id);
	if (j->def->wrapping == SAGA_UNWRAPPED)
		tool_warn("it cannot be continued, because 'sagarun begin' no longer exists");
	else if (j->saga->state == SAGA_FORWARD && is_run_continued(j->saga))
		tool_warn("to continue it, repeat its command line");
	else if (j->saga->pivot_done)
		tool_warn("it is past its pivot; to continue it, repeat its command line as "
		          "'sagarun run %s -i %s -- COMMAND'",
		          j->def->name, j->id);
	if (!j->saga->pivot_done && !is_run_continued(j->saga) && access(j->dir.data, X_OK) < 0)
		tool_warn("to undo it in the current directory: sagarun run %s%s --recover --force "
		          "-- true",
		          j->def->name, options.data);
	else if (!j->saga->pivot_done && !is_superseded)
		tool_warn("to undo it: sagarun undo %s%s --why unfinished", j->id, options.data);
	tool_warn("to dismiss it and undo nothing: sagarun dismiss %s%s --why repaired", j->id,
	          options.data);
	buf_done(&options);
}

static void report_unfinished(const struct saga_journal *j, bool waits)
{
	const uint16_t step = waits ? saga_find_signal_step(j->saga) : SAGA_NO_STEP;
	const char *signal = step != SAGA_NO_STEP ? j->def->steps[step].run.signal : NULL;

	if (signal != NULL)
		tool_warn("'%s' is waiting for the signal '%s': sagarun signal %s %s", j->id,
		          signal, j->id, signal);
	else if (journal_is_job(j))
		tool_warn("'%s' is a job, which only a worker continues; see 'sagarun status %s'",
		          j->id, j->id);
	else
		tool_warn("'%s' is %s; continue it with 'sagarun resume %s'", j->id,
		          waits ? "waiting" : "suspended", j->id);
}

int report_outcome(const struct run_report *r, enum saga_outcome outcome)
{
	if (!journal_is_job(r->journal) &&
	    (outcome == SAGA_IS_STUCK || (outcome == SAGA_IS_UNDONE && !r->undoes && !r->is_old)))
		environment_report_replaced(r->journal->id);
	if (r->journal->def->script && !saga_has_ended(r->journal->saga)) {
		tool_warn("'%s' is %s", r->journal->id,
		          outcome == SAGA_IS_STUCK ? "stuck" : "unfinished");
		advise_on_unfinished_run(r->store, r->journal);
		return outcome == SAGA_IS_STUCK ? STATUS_STUCK : STATUS_SUSPENDED;
	}
	switch (outcome) {
	case SAGA_IS_COMMITTED:
		if (r->is_old && !r->quiet)
			report_replay(r->journal);
		return TOOL_OK;
	case SAGA_IS_UNDONE:
		report_undone(r);
		return TOOL_NO;
	case SAGA_IS_STUCK:
		tool_warn("'%s' is stuck and needs an operator: see 'sagarun status %s'",
		          r->journal->id, r->journal->id);
		return STATUS_STUCK;
	case SAGA_IS_TAKEN:
		tool_warn("'%s' was taken over by another sagarun", r->journal->id);
		return TOOL_TEMPFAIL;
	case SAGA_IS_WAITING:
	case SAGA_IS_SUSPENDED:
	case SAGA_IS_OPEN: /* This outcome and the next occur only for scripts. */
	case SAGA_IS_OUTDATED:
		break;
	}
	if (!r->quiet)
		report_unfinished(r->journal, outcome == SAGA_IS_WAITING);
	return STATUS_SUSPENDED;
}
