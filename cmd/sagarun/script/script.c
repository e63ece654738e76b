/*
 * script: sagas whose steps are added one by one by an ordinary shell script.
 *
 * The definition grows with each new step.  A step that is already done is not run again.  It
 * prints its recorded output instead, so that a restarted script reaches the point where it was
 * interrupted.
 */
#include <stdio.h>
#include <string.h>

#include "base/count.h"
#include "saga/environment.h"
#include "script/channel.h"
#include "script/script.h"

/* From this number of records on, the context of a script is saved in a file between steps. */
#define MANY_RECORDS 40u

/* Versions up to 0.5.0 added this empty step after a step with a long output. */
#define LONG_OUTPUT_STEP "sagarun-long-output"

/* Reads the whole journal from its beginning.  The indexes of the steps may change. */
static void read_whole_journal(struct saga_script *s)
{
	context_file_close(&s->context);
	s->context.dir = -1;
	reread_saga_journal(&s->journal);
}

static void read_script_journal(struct saga_script *s)
{
	struct err e;
	int n = s->step == NULL ? 0 : journal_read_partial(&s->journal, span_str(s->step), &e);

	if (n < 0)
		tool_fail(&e);
	if (n == 0)
		read_whole_journal(s);
}

void script_lock(struct saga_script *s)
{
	s->context = CONTEXT_FILE_NONE;
	s->lock = lock_script_saga(&s->store, s->id);
	journal_init(&s->journal, s->store.log, s->id);
	trust_restrict_journal(&s->store, &s->journal, s->trusts);
	read_script_journal(s);
	if (s->journal.def != NULL && !s->journal.def->script)
		tool_dief(STATUS_CONFLICT, "the saga '%s' was not started by a script", s->id);
	report_saga_records(&s->journal, s->is_verbose, NULL);
}

void script_unlock(struct saga_script *s)
{
	context_file_close(&s->context);
	saga_store_close_lock(s->lock);
	journal_done(&s->journal);
}

void script_open_from_env(struct saga_script *s, bool may_read_pipe)
{
	struct err e;

	channel_require_wrapper();
	s->id = tool_env("SAGA_ID");
	s->trusts = tool_env(SCRIPT_TRUSTS) != NULL;
	channel_await_pipeline(may_read_pipe);
	saga_store_open(&s->store, false);
	if (saga_store_open_private(&s->store, true, &e) < 0)
		tool_fail(&e);
	script_lock(s);
	if (s->journal.def == NULL)
		tool_dief(TOOL_NOINPUT, "there is no saga '%s'", s->id);
	channel_enter(&s->journal);
	if (!s->is_registration)
		channel_require_no_fault();
}

int script_close(struct saga_script *s, int status)
{
	channel_end_turn(status == TOOL_OK ? RUN_OK : RUN_INTERRUPTED);
	script_unlock(s);
	saga_store_done(&s->store);
	buf_done(&s->environment);
	return status;
}

struct span script_get_environment(struct saga_script *s)
{
	if (s->environment.len == 0)
		environment_encrypt_with(&s->environment, &channel_get_registry()->key);
	return buf_span(&s->environment);
}

/*
 * An operator may write concurrently, so the caller must check afterwards whether its records were
 * written or are still appropriate.  They are durable after the runner has finished, or after
 * journal_sync().
 *
 * A script keeps the fencing token of the previous runner, because a process cannot lose a file
 * lock that it holds, and a server refuses the records of a lost lease.
 */
static void try_to_write_records(struct saga_script *s, const struct saga_def *def,
                                 struct saga_record *records, size_t count)
{
	struct err e;
	int n;

	for (size_t i = 0; i < count; i++)
		records[i].token = s->journal.saga->token;
	if (records[0].kind == SAGA_ADDED_STEP)
		records[0].environment = script_get_environment(s);
	n = journal_append_with(&s->journal, def, records, count, &e);
	if (n < 0 || (n == 0 && journal_read(&s->journal, &e) < 0))
		tool_fail(&e);
	if (s->journal.is_outdated)
		read_whole_journal(s);
}

void script_try_to_write(struct saga_script *s, struct saga_record r)
{
	try_to_write_records(s, s->journal.def, &r, 1);
}

static bool reuse_context_file(struct saga_script *s)
{
	s->context.dir = s->store.private_dir;
	snprintf(s->context.name, sizeof(s->context.name), "%s" CONTEXT_SUFFIX, s->id);
	return context_file_reuse(&s->context, &s->journal);
}

void script_try_to_add_done_step(struct saga_script *s, const struct saga_def *def,
                                 struct span text)
{
	struct saga_record records[] = {{.kind = SAGA_ADDED_STEP, .definition = text},
	                                {.kind = SAGA_STARTED, .attempt = 1},
	                                {.kind = SAGA_ENDED, .attempt = 1}};

	/*
	 * The next step would have to read the whole journal if the context file looked outdated.
	 */
	(void)reuse_context_file(s);
	try_to_write_records(s, def, records, COUNT(records));
	context_file_save(&s->context, &s->journal);
}

/* If `own_step` is not NULL, no other step is started. */
static enum saga_outcome run_script_saga(struct saga_script *s, const char *own_step)
{
	enum saga_outcome outcome;

	for (;; read_whole_journal(s)) {
		s->journal.saga->is_driven_by_script = own_step != NULL;
		if (own_step != NULL)
			s->journal.saga->own_step =
			    saga_def_find_step(s->journal.def, span_str(own_step));
		outcome = runner_continue_saga(
		    &s->journal, &s->store,
		    (struct runner_task){.token = s->journal.saga->token,
		                         .max_wait_ns = INT64_MAX,
		                         .context = &s->context,
		                         .input = s->input,
		                         .mask = s->mask,
		                         .ignores_first_stop = s->ignores_first_stop,
		                         .ret_was_stopped = &s->was_stopped});
		if (outcome != SAGA_IS_OUTDATED)
			break;
	}
	s->journal.saga->is_driven_by_script = false;
	if (s->context.dir >= 0)
		context_file_save(&s->context, &s->journal);
	return outcome;
}

enum saga_outcome script_continue_saga(struct saga_script *s)
{
	return run_script_saga(s, s->own_step);
}

/* Returns a step other than own_step that is neither settled nor stuck, or SAGA_NO_STEP. */
static uint16_t find_unfinished_step(const struct saga_script *s)
{
	const struct saga *saga = s->journal.saga;

	for (size_t i = 0; saga->state == SAGA_FORWARD && i < saga->def->count; i++)
		if (!saga_step_is_settled(saga, i) && saga->steps[i].state != SAGA_STEP_STUCK &&
		    (s->own_step == NULL || strcmp(saga->def->steps[i].name, s->own_step) != 0))
			return (uint16_t)i;
	return SAGA_NO_STEP;
}

void script_await_steps(struct saga_script *s)
{
	const uint16_t empty = saga_def_find_step(s->journal.def, span_str(LONG_OUTPUT_STEP));
	struct saga_todo todo;

	/* No script calls this step, so it would prevent the commit if a crash has left it open. */
	if (empty != SAGA_NO_STEP && s->journal.saga->state == SAGA_FORWARD &&
	    !saga_step_is_settled(s->journal.saga, empty))
		(void)run_script_saga(s, LONG_OUTPUT_STEP);
	saga_next(s->journal.saga, evlog_clock_ns(s->store.log), &todo);
	if (todo.active > 0 && s->journal.saga->state == SAGA_FORWARD)
		(void)run_script_saga(s, "");
}

bool script_report_omitted_step(struct saga_script *s)
{
	const char *name;
	uint16_t step;

	script_await_steps(s);
	step = find_unfinished_step(s);
	if (step == SAGA_NO_STEP)
		return false;
	name = s->journal.def->steps[step].name;
	tool_warn("step '%s' was interrupted, and the script has not repeated it; to continue "
	          "without it, use 'sagarun skip %s %s --why TEXT' and run the script again",
	          name, s->id, name);
	return true;
}

/*
 * The outputs of all steps are checked before the script continues.  If a lost output failed only
 * its own step, the next command of that pipeline would run with an empty input, and a redirection
 * would already have emptied its file.
 */
void script_prepare_replay(struct saga_script *s)
{
	struct output_ref place = {.journal = &s->journal};
	struct err e;

	if (saga_store_open_private(&s->store, true, &e) < 0)
		tool_fail(&e);
	place.dir = s->store.private_path.data;
	for (; place.step < s->journal.def->count; place.step++)
		if (output_check(&place, &e) < 0)
			tool_dief(TOOL_IOERR,
			          "'%s' cannot be replayed: %s; restore the file to '%s', or use a "
			          "new id",
			          s->id, e.msg, place.dir);
	if (s->journal.def->count > 0)
		tool_warn("'%s' continues an earlier run; its completed steps are not run again",
		          s->id);
}

/*
 * A long script reuses the context file that the previous step has saved.  If that file is missing
 * or outdated, the whole journal is read to rebuild it.
 */
void script_load_outputs(struct saga_script *s)
{
	if (!s->journal.is_partial && s->journal.next < MANY_RECORDS)
		return;
	if (reuse_context_file(s) || !s->journal.is_partial)
		return;
	read_whole_journal(s);
	s->context.dir = s->store.private_dir;
}

void script_require_open(const struct saga_script *s, const char *name)
{
	if (s->journal.saga->state != SAGA_FORWARD)
		tool_dief(TOOL_NO, "cannot run step '%s', because '%s' is %s", name, s->id,
		          saga_state_name(s->journal.saga));
	if (s->journal.saga->failed_step != SAGA_NO_STEP)
		tool_dief(TOOL_NO,
		          "'%s' accepts no further steps, because an earlier step has failed",
		          s->id);
}

void script_require_room(const struct saga_script *s)
{
	if (s->journal.def->count == SAGA_STEPS_MAX)
		tool_dief(TOOL_DATA, "'%s' has %u steps, which is the limit", s->id,
		          SAGA_STEPS_MAX);
}
