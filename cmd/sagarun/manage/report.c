#include "manage/report.h"

#include "base/text.h"
#include "sagarun/step/step.h"
#include "script/script.h"

void report_replay(const struct saga_journal *j)
{
	char time[TEXT_TIME_LEN + 1] = "";

	text_put_time(time, j->saga->last_ns);
	tool_warn("'%s' was already committed at %s; no step is run again. To repeat the work, use "
	          "a new id",
	          j->id, time);
}

/* Reports an open saga, which cannot be resumed because only its script knows the next step. */
static void report_open_saga(const struct run_report *r)
{
	struct script_shell shell;

	if (r->quiet)
		return;
	if (shell_find(r->store, r->journal->id, &shell) && shell.life == PROC_LIVES)
		tool_warn("'%s' is open: its script is still running", r->journal->id);
	else if (!saga_can_roll_back(r->journal->saga))
		tool_warn("'%s' is open: run its script again", r->journal->id);
	else
		tool_warn("'%s' is open: run its script again, or roll back with 'sagarun undo %s "
		          "--why TEXT'",
		          r->journal->id, r->journal->id);
}

/*
 * Reports the signal that the saga is waiting for.  Returns false if it is not waiting for a
 * signal.
 */
static bool report_awaited_signal(const struct run_report *r)
{
	const struct saga *s = r->journal->saga;
	uint16_t step = saga_find_signal_step(s);

	if (step == SAGA_NO_STEP)
		return false;
	tool_warn("'%s' is waiting for the signal '%s': sagarun signal %s %s", r->journal->id,
	          s->def->steps[step].run.signal, r->journal->id, s->def->steps[step].run.signal);
	return true;
}

/* Reports a saga that was rolled back, and its completed steps that have no undo. */
static void report_undone(const struct run_report *r)
{
	const struct saga *s = r->journal->saga;
	struct buf left = {0};

	for (size_t i = 0; i < s->def->count; i++)
		if (s->steps[i].state == SAGA_STEP_DONE &&
		    !step_needs_no_process(&s->def->steps[i]))
			buf_printf(&left, "%s%s", left.len > 0 ? ", " : "", s->def->steps[i].name);
	if (left.len > 0 && r->undoes)
		tool_warn("'%s': there is no undo for %.*s", r->journal->id, (int)left.len,
		          left.data);
	else if (!r->undoes)
		tool_warn("'%s' %s%s and was rolled back%s%.*s%s", r->journal->id,
		          r->journal->job.is_cancelled ? "was cancelled" : "failed",
		          r->is_old ? " earlier" : "",
		          left.len > 0 ? ", but there is no undo for " : "", (int)left.len,
		          left.len > 0 ? left.data : "", r->is_old ? "; use a new id" : "");
	buf_done(&left);
}

int report_outcome(const struct run_report *r, enum saga_outcome outcome)
{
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
	case SAGA_IS_OPEN:
		report_open_saga(r);
		return STATUS_SUSPENDED;
	case SAGA_IS_WAITING:
	case SAGA_IS_SUSPENDED:
	case SAGA_IS_OUTDATED: /* Cannot happen here, since only scripts read part of a journal. */
		break;
	}
	if (r->quiet || (outcome == SAGA_IS_WAITING && report_awaited_signal(r)))
		return STATUS_SUSPENDED;
	if (journal_is_job(r->journal))
		tool_warn("'%s' is a job, which only a worker continues; see 'sagarun status %s'",
		          r->journal->id, r->journal->id);
	else
		tool_warn("'%s' is %s; continue it with 'sagarun resume %s'", r->journal->id,
		          outcome == SAGA_IS_WAITING ? "waiting" : "suspended", r->journal->id);
	return STATUS_SUSPENDED;
}
