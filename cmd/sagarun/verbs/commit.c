/* commit: the verbs `pivot` and `commit` of a script. */
#include <stdlib.h>
#include <string.h>

#include "script/channel.h"
#include "script/script.h"
#include "verbs/verbs.h"

enum { OPT_FAILED = OPT_LONG };

const struct opt commit_options[] = {
    {OPT_FAILED, "failed", "STEP", NULL, "accept that this step has failed"},
    {0},
};

static bool has_failed_unexpectedly(const struct saga_journal *j, size_t step)
{
	return j->saga->steps[step].state == SAGA_STEP_FAILED &&
	       j->def->steps[step].necessity != SAGA_OPTIONAL;
}

static void report_rejected_step(const struct saga_script *s, const char *verb)
{
	if (script_run_has_rejected_step(s))
		tool_warn("'%s' has reached its %s, but an earlier 'sagarun step' was rejected and "
		          "did not run its command; see the error above",
		          s->id, verb);
}

/*
 * Warns of failed steps at the pivot.  Without -e the script may have missed a failure, and
 * `commit` will then refuse.
 */
static void report_failed_at_pivot(struct saga_script *s)
{
	const struct saga_journal *j = &s->journal;
	struct script_shell shell;

	if (!shell_find(&s->store, s->id, &shell) || shell.has_errexit)
		return;
	for (size_t i = 0; i < j->def->count; i++)
		if (has_failed_unexpectedly(j, i))
			tool_warn(
			    "'%s' has passed its pivot although step '%s' has failed; it cannot "
			    "be undone, and 'sagarun commit' needs '--failed %s'",
			    s->id, j->def->steps[i].name, j->def->steps[i].name);
}

int sagarun_pivot(struct opts *o)
{
	const struct saga_record r = {
	    .kind = SAGA_ADDED_STEP,
	    .definition = span_str("{\"id\":\"pivot\",\"wait\":{\"for\":0},\"pivot\":true}")};
	struct saga_script s = {.is_verb = true, .own_step = "pivot"};

	channel_join();
	script_open_from_env(&s, parse_saga_store_option(o));
	opts_need(o, 0, 0, NULL);
	if (!s.journal.saga->pivot_done && script_report_omitted_step(&s))
		tool_exit(STATUS_CONFLICT);
	while (saga_def_find_step(s.journal.def, span_str("pivot")) == SAGA_NO_STEP) {
		script_require_open(&s, "pivot");
		script_try_to_write(&s, r);
	}
	if (s.journal.saga->state == SAGA_FORWARD)
		(void)script_continue_saga(&s);
	if (s.journal.saga->state == SAGA_FORWARD && s.journal.saga->pivot_done) {
		report_failed_at_pivot(&s);
		report_rejected_step(&s, "pivot");
	}
	return script_close(&s, s.journal.saga->pivot_done ? TOOL_OK : STATUS_STUCK);
}

static bool is_step_listed(const char *const *names, size_t count, const char *name)
{
	char room[SAGA_NAME_MAX + 1];

	for (size_t i = 0; i < count; i++)
		if (strcmp(saga_name_for_step(room, names[i]), name) == 0)
			return true;
	return false;
}

/*
 * Warns of failed steps that were not listed with --failed.  Even with -e a shell misses the status
 * of a step in a pipeline, in `local`, or after `set +e`.
 */
static void report_failed_steps(const struct saga_script *s, const char *const *named, size_t count)
{
	const struct saga_journal *j = &s->journal;

	for (size_t i = 0; i < j->def->count; i++)
		if (has_failed_unexpectedly(j, i) &&
		    !is_step_listed(named, count, j->def->steps[i].name))
			tool_warn("'%s' is committed although step '%s' has failed; if that is "
			          "intended, use 'sagarun commit --failed %s'",
			          s->id, j->def->steps[i].name, j->def->steps[i].name);
}

/*
 * Refuses to commit if a step has failed, is not listed with --failed, and the shell runs without
 * -e.  The failure may have gone unnoticed then.  With -e the shell would have exited, unless the
 * script tested the status.
 */
static void check_failed_steps(struct saga_script *s, const char *const *named, size_t count)
{
	const struct saga_journal *j = &s->journal;
	char room[SAGA_NAME_MAX + 1];
	struct script_shell shell;

	for (size_t i = 0; i < count; i++)
		if (saga_def_find_step(j->def, span_str(saga_name_for_step(room, named[i]))) ==
		    SAGA_NO_STEP)
			tool_usage("'%s' has no step '%s'", s->id, named[i]);
	if (!shell_find(&s->store, s->id, &shell) || shell.has_errexit)
		return;
	for (size_t i = 0; i < j->def->count; i++)
		if (has_failed_unexpectedly(j, i) &&
		    !is_step_listed(named, count, j->def->steps[i].name))
			tool_dief(TOOL_NO,
			          "step '%s' has failed, and the shell runs without -e; to commit "
			          "anyway, use 'sagarun commit --failed %s'",
			          j->def->steps[i].name, j->def->steps[i].name);
}

int sagarun_commit(struct opts *o)
{
	const char **named = tool_alloc((size_t)o->argc, sizeof(*named));
	const char *store_url = NULL;
	struct saga_script s = {.is_verb = true};
	struct saga_todo todo;
	size_t count = 0;
	struct err e;

	for (int id; (id = opts_next(o)) != -1;)
		if (id == OPT_FAILED)
			named[count++] = o->arg;
		else
			store_url = o->arg;
	opts_need(o, 0, 0, NULL);
	script_open_from_env(&s, store_url);
	if (script_report_omitted_step(&s))
		tool_exit(STATUS_CONFLICT);
	while (s.journal.saga->state != SAGA_COMMITTED) {
		saga_next(s.journal.saga, evlog_clock_ns(s.store.log), &todo);
		if (todo.action != SAGA_OPEN)
			tool_dief(TOOL_NO, "'%s' is %s", s.id, saga_state_name(s.journal.saga));
		check_failed_steps(&s, named, count);
		script_try_to_write(&s,
		                    (struct saga_record){.kind = SAGA_FINISHED, .committed = true});
	}
	if (journal_sync(&s.journal, &e) < 0)
		tool_fail(&e);
	report_failed_steps(&s, named, count);
	report_rejected_step(&s, "commit");
	free(named);
	return script_close(&s, TOOL_OK);
}
