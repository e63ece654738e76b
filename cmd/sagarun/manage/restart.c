#include "manage/restart.h"

#include <string.h>

#include "manage/later_runs.h"
#include "sagarun/definition/step_kind.h"
#include "tool/out.h"

/* The work of a dismissed run was not undone, so it counts like that of a committed run. */
bool needs_new_saga(const struct saga_journal *j, const char *name, bool again)
{
	return j->def == NULL ||
	       (again && j->saga->state == SAGA_ROLLED_BACK && !j->saga->is_dismissed &&
	        !journal_is_job(j) && strcmp(j->def->name, name) == 0);
}

static bool has_remaining_work(const struct saga *s, size_t step)
{
	return s->steps[step].state == SAGA_STEP_DONE &&
	       !step_needs_no_process(&s->def->steps[step]);
}

/*
 * A definition shows all undos at once, so a step without an undo is meant to be repeatable unless
 * it has `once`.  In a script, a later registration may have undone the step.
 */
bool restart_keeps_steps(const struct saga_journal *j, bool is_same_work, bool is_parallel)
{
	const char *remaining = NULL, *unrepeatable = NULL;
	bool has_undone = false;

	for (size_t i = 0; j->def != NULL && i < j->def->count; i++) {
		const struct saga_step_def *d = &j->def->steps[i];

		has_undone |= j->saga->steps[i].state == SAGA_STEP_UNDONE;
		if (has_remaining_work(j->saga, i))
			remaining = d->name;
		if (has_remaining_work(j->saga, i) && (j->def->script || d->once))
			unrepeatable = d->name;
	}
	if (has_undone && unrepeatable != NULL)
		tool_dief(
		    STATUS_CONFLICT,
		    "'%s' was not started again, because its step '%s' has no undo, and would "
		    "run twice; add --force to repeat it%s",
		    j->id, unrepeatable,
		    j->def->script ? ", and mark repeatable steps with --undo :" : "");
	if (!has_undone && remaining != NULL && !is_same_work)
		tool_dief(
		    STATUS_CONFLICT,
		    "'%s' was not started again, because its completed step '%s' ran with other "
		    "commands, parameters or directories; repeat those, or add --force to run "
		    "all steps again",
		    j->id, remaining);
	if (has_undone || remaining == NULL)
		return false;
	if (!is_parallel && report_later_run(j, true))
		tool_dief(STATUS_CONFLICT,
		          "'%s' was not started again; to keep its completed steps if the runs are "
		          "independent, add --parallel; to run all steps again, add --force",
		          j->id);
	return true;
}

static bool is_same_command(const struct saga_command *a, const struct saga_command *b)
{
	struct buf first = {0}, second = {0};
	bool is_same;

	if (a->kind != b->kind || a->kind->describe == NULL)
		return a->kind == b->kind;
	a->kind->describe(&first, a);
	b->kind->describe(&second, b);
	out_check_memory(&first);
	out_check_memory(&second);
	is_same = span_is(buf_span(&first), buf_span(&second));
	buf_done(&first);
	buf_done(&second);
	return is_same;
}

bool restart_has_same_steps(const struct saga_journal *j, const struct saga_def *def)
{
	for (size_t i = 0; i < j->def->count; i++) {
		const struct saga_step_def *d = &j->def->steps[i];
		const uint16_t other = saga_def_find_step(def, span_str(d->name));

		if (j->saga->steps[i].state == SAGA_STEP_DONE &&
		    (other == SAGA_NO_STEP || !is_same_command(&d->run, &def->steps[other].run)))
			return false;
	}
	return true;
}
