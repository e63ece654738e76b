#include "manage/wrapper.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "base/hash.h"
#include "manage/later_runs.h"
#include "manage/report.h"
#include "manage/restart.h"
#include "os/wait.h"
#include "saga/environment.h"
#include "script/channel.h"
#include "script/redirection.h"
#include "script/undo_files.h"
#include "tool/ci.h"
#include "tool/out.h"
#include "tool/wrap/wrapped.h"

#define CALLER_POLL_MS    20
#define LATE_CALLER_MS    1000
#define OWN_EXIT_MS       1000
#define STALLED_READER_MS 2000

struct saga_wrapper {
	const struct wrapper_request *request;
	struct saga_script script;
	struct run_turn turn;
	struct sig sig;
	uint64_t own_after; /* The end of the log when the command was started. */
	enum run_fault fault;
	struct err why; /* The description of the fault. */
};

/* The arguments of the command may be secrets, so the journal gets only their checksum. */
static void put_wrapped_definition(struct buf *to, const struct wrapper_request *r,
                                   enum saga_wrapping wrapping)
{
	uint32_t checksum = 0;

	for (char *const *word = r->command; *word != NULL; word++)
		checksum = crc32c(checksum, *word, strlen(*word) + 1);
	buf_printf(to,
	           "{\"saga\":\"%s\",\"script\":true,\"x-run\":\"%s\",\"x-command\":\"%08x\","
	           "\"steps\":[]}",
	           r->name, saga_wrapping_words[wrapping], checksum);
	out_check_memory(to);
}

/* A recovery that could never work is refused now, and not after the first crash. */
static void check_recovery_setup(struct saga_store *p, const struct wrapper_request *r)
{
	char job[SAGA_ID_MAX + 1] = "";

	if (r->trusts && tool_env("SAGA_ID") != NULL)
		find_enclosing_job(p->log, job);
	if (r->trusts && (r->recovers || job[0] != '\0'))
		secret_require_if_shared(p, "other runners could not recover this run");
	if (r->recovers && ci_is_job() && evlog_dir_path(p->log) != NULL &&
	    !p->is_named_by_option && tool_env("SAGARUN_STORE") == NULL)
		tool_dief(TOOL_CONFIG,
		          "nothing was started, because --recover would miss the runs of other "
		          "runners; set SHOAL_STORE to a PostgreSQL URL, or, with only one runner, "
		          "SAGARUN_STORE to a directory that outlasts the job");
}

static void begin_new_saga(struct saga_script *s, const struct wrapper_request *r,
                           struct span definition, struct span env, bool keeps_steps)
{
	const bool has_id = r->wrapping != SAGA_WRAPPED_WITHOUT_ID;
	const bool has_event_note = has_id && consumer_save_event(&s->store, s->id);
	struct buf dir = {0}, environment = {0};

	put_current_dir_json(&dir);
	if (keeps_steps && s->journal.environment.len > 0)
		environment_copy(&environment, &s->store, &s->journal);
	else
		environment_encrypt(&environment, &s->store);
	if (has_id && !keeps_steps)
		undo_files_remove(&s->store, s->id); /* An earlier saga may have had this id. */
	begin_own_saga(&s->store, &s->journal,
	               (struct saga_record){.definition = definition,
	                                    .params = span_str("{}"),
	                                    .dir = buf_span(&dir),
	                                    .environment = buf_span(&environment),
	                                    .env = env,
	                                    .has_event_note = has_event_note,
	                                    .keeps_steps = keeps_steps});
	buf_done(&environment);
	buf_done(&dir);
}

/* Exits unless the existing saga has the work of this call. */
static void check_same_run(const struct saga_journal *j, struct span definition, struct span env)
{
	if (!has_same_definition(j, definition))
		tool_dief(STATUS_CONFLICT,
		          "the saga '%s' was started with a different command line; repeat that "
		          "line, or use a new id",
		          j->id);
	/* Another CI runner may repeat an ended run, and so may a consumer in a new release. */
	if (!is_current_dir(j->dir.data) &&
	    (!saga_has_ended(j->saga) || (access(j->dir.data, F_OK) == 0 && !has_consumer())))
		tool_dief(STATUS_CONFLICT,
		          "the saga '%s' was started in '%s'; repeat it there, or use a new id",
		          j->id, j->dir.data);
	check_recorded_variables(j, env);
}

/* The option --parallel may have been added. */
static bool is_same_command_line(const struct saga_journal *j, const struct wrapper_request *r)
{
	struct buf definition = {0};
	bool is_same;

	put_wrapped_definition(&definition, r, j->def->wrapping);
	is_same = has_same_definition(j, buf_span(&definition)) && is_current_dir(j->dir.data);
	buf_done(&definition);
	return is_same;
}

static void begin_wrapped_saga(struct saga_script *s, const struct wrapper_request *r)
{
	struct saga_journal *j = &s->journal;
	const bool is_new = needs_new_saga(j, r->name, r->again || j->was_interrupted);
	/* A run without an id is continued by adding its generated id to the command line. */
	const bool is_adopted = !is_new && j->def->wrapping == SAGA_WRAPPED_WITHOUT_ID &&
	                        r->wrapping == SAGA_WRAPPED_WITH_ID;
	struct buf definition = {0}, env = {0};
	bool keeps_steps = false;

	put_wrapped_definition(&definition, r, is_adopted ? SAGA_WRAPPED_WITHOUT_ID : r->wrapping);
	put_recorded_variables(&env);
	if (is_new && j->def != NULL && !r->forces)
		keeps_steps = restart_keeps_steps(j, is_same_command_line(j, r),
		                                  r->wrapping == SAGA_WRAPPED_PARALLEL);
	if (keeps_steps)
		check_recorded_variables(j, buf_span(&env));
	if (is_new)
		begin_new_saga(s, r, buf_span(&definition), buf_span(&env), keeps_steps);
	saga_store_sync(&s->store);
	check_same_run(j, buf_span(&definition), buf_span(&env));
	if (!is_new && !saga_has_ended(j->saga) && !r->forces)
		check_later_runs(j);
	if ((!is_new || keeps_steps) && j->saga->state == SAGA_FORWARD) {
		environment_restore_saga(&s->store, j);
		environment_report_replaced(j->id);
	}
	buf_done(&definition);
	buf_done(&env);
}

/* ---- The command. */

static void export_run_variables(struct saga_script *s, const struct wrapper_request *r)
{
	set_own_variable("SAGA_ID", s->id);
	set_own_variable("SAGA_STEP", NULL);
	set_own_variable(SCRIPT_TRUSTS, s->trusts ? "yes" : NULL);
	/* A server's URL from the environment may have a password, which the steps need. */
	if (s->store.is_named_by_option || evlog_dir_path(s->store.log) != NULL)
		set_own_variable("SAGARUN_STORE", evlog_path(s->store.log));
	undo_files_create(&s->store, s->id);
	undo_files_export(&s->store, s->id);
	channel_create(s->id, r->is_verbose);
	channel_get_registry()->is_again = r->again;
	channel_get_registry()->is_forced = r->forces;
	channel_get_registry()->has_own_input =
	    s->journal.def->count > 0 && redirection_has_input(NULL);
	secret_get_own_key(&s->store, &channel_get_registry()->key);
}

static void await_command_exit(struct command *c)
{
	struct err e;

	while (c->defers_end ? !c->has_exited : !c->proc.ended) {
		if (command_wait(c, NULL, 0, c->has_exited ? 0 : WAIT_FOREVER, &e) ==
		    COMMAND_FAILED)
			tool_fail(&e);
		if (c->stop_request != 0)
			channel_stop_steps(RUN_INTERRUPTED);
	}
}

static void reap_wrapped_command(struct command *c)
{
	c->defers_end = false;
	await_command_exit(c);
}

/*
 * A shell dies at once, but the programs that it has started must not run beside their undos.  They
 * first get a moment to exit by themselves, so that tee can write the script's last error.
 */
static void stop_plain_commands(struct command *c)
{
	const int64_t stop_ns = wait_deadline_ms(OWN_EXIT_MS);
	struct err e;

	while (!c->proc.ended && proc_has_descendants(&c->proc) && clock_mono_ns() < stop_ns)
		(void)wait_ready(NULL, 0, wait_deadline_ms(CALLER_POLL_MS), &e);
	if (command_stop(c, &e) < 0)
		tool_fail(&e);
}

/*
 * A step that the command has left in the background still belongs to the run, even if it has not
 * begun yet.  A service looks the same, and outlasts this wait.
 */
static void await_background_steps(struct saga_wrapper *w, struct command *c)
{
	int64_t end_ns = wait_deadline_ms(LATE_CALLER_MS);
	struct proc all = c->proc;

	all.mark = channel_get_registry()->mark_of_all;
	while (c->stop_request == 0) {
		if (channel_has_callers())
			end_ns = wait_deadline_ms(LATE_CALLER_MS);
		else if (clock_mono_ns() >= end_ns || !proc_has_descendants(&all))
			break;
		(void)wait_readable(w->sig.fd, wait_deadline_ms(CALLER_POLL_MS), &(struct err){0});
		c->stop_request = sig_next_termination(&w->sig);
	}
}

/* The command stays unreaped if it has registered an undo, so that its processes can be stopped. */
static void await_wrapped_command(struct saga_wrapper *w, struct command *c)
{
	c->defers_end = true;
	await_command_exit(c);
	if (c->proc.code == 0)
		await_background_steps(w, c);
	if (!channel_has_registrations())
		reap_wrapped_command(c);
	if (c->proc.code == 0)
		wrapped_await_cancellation(c);
	if (c->stop_request != 0 || c->proc.signal != 0)
		err_set(&w->why, EINTR, "the command was interrupted by %s",
		        sig_name(c->stop_request != 0 ? c->stop_request : c->proc.signal));
	else if (c->proc.code != 0)
		err_set(&w->why, ECANCELED, "the command exited with status %d", c->proc.code);
	if (c->stop_request != 0 || command_was_killed(c))
		channel_stop_steps(RUN_INTERRUPTED);
	else if (c->proc.code != 0)
		channel_stop_steps(RUN_FAILED);
	/* After a signal, a reader that has stalled must not block the rollback. */
	for (int fd = STDOUT_FILENO; c->stop_request != 0 && fd <= STDERR_FILENO; fd++)
		if (!wait_until_writable(fd, wait_deadline_ms(STALLED_READER_MS)))
			(void)detached_drop_stream(fd);
}

/* The saga is unlocked meanwhile, because each step locks it. */
static void run_command_of_saga(struct saga_wrapper *w)
{
	struct saga_script *s = &w->script;
	struct command c = wrapped_command(w->request->command, &w->sig);
	struct err e;

	script_prepare_replay(s);
	retry_stuck_steps(&s->journal, "the command runs again");
	export_run_variables(s, w->request);
	w->own_after = evlog_written(s->store.log);
	c.keeps_ctrl_c = true;
	c.spec.env = s->journal.def->env;
	c.spec.mark = channel_get_registry()->mark;
	c.spec.spares_daemons = true;
	c.spec.watchdog_fds[0] = saga_store_lock_fd(w->turn.name);
	c.spec.watchdog_fds[1] = saga_store_lock_fd(w->turn.id);
	c.spec.lease_fd = evlog_lease_fd(s->store.log);
	if (command_start(&c, &w->why) < 0) {
		/* A run with an id keeps its earlier steps until the program is available again. */
		w->fault = RUN_INTERRUPTED;
		command_done(&c);
		return;
	}
	script_unlock(s);
	await_wrapped_command(w, &c);
	/*
	 * Stop the script's processes before taking the saga's lock, because they need that lock to
	 * register their last undos.
	 */
	if (c.proc.code != 0 || c.stop_request != 0)
		stop_plain_commands(&c);
	if (saga_store_has_lost_leases(&s->store))
		tool_dief(TOOL_TEMPFAIL,
		          "'%s' was stopped and is unfinished, because its turn could not be "
		          "renewed; run it again when the server is reachable",
		          s->id);
	if (evlog_connect(s->store.log, true, &e) < 0)
		tool_fail(&e);
	script_lock(s);
	w->fault = channel_get_fault();
	if (w->fault != RUN_OK || s->journal.saga->state != SAGA_FORWARD)
		stop_plain_commands(&c);
	reap_wrapped_command(&c);
	command_done(&c);
}

/* ---- The end. */

/* Returns SAGA_IS_OPEN if the saga is left for the next run with this id. */
static enum saga_outcome end_wrapped_saga(struct saga_wrapper *w)
{
	const struct saga_record commit = {.kind = SAGA_FINISHED, .committed = true};
	struct saga_script *s = &w->script;
	const struct saga *saga = s->journal.saga;
	const bool is_continued = w->request->wrapping != SAGA_WRAPPED_WITHOUT_ID &&
	                          (saga->pivot_done || !saga_def_has_registrations(saga->def));

	if (saga->failed_step != SAGA_NO_STEP)
		w->fault = RUN_FAILED;
	if (w->fault == RUN_OK && script_report_omitted_step(s))
		w->fault = RUN_CHANGED;
	if (w->fault == RUN_OK && saga_find_stuck_step(saga) != SAGA_NO_STEP)
		return SAGA_IS_STUCK;
	while (w->fault == RUN_OK && saga->state == SAGA_FORWARD)
		script_try_to_write(s, commit);
	if (saga->state == SAGA_COMMITTED)
		return script_continue_saga(s);
	if (saga->state == SAGA_FORWARD && is_continued && w->fault != RUN_FAILED &&
	    find_parent_job_state(&s->journal) != SAGA_ROLLING_BACK)
		return saga_find_stuck_step(saga) != SAGA_NO_STEP ? SAGA_IS_STUCK : SAGA_IS_OPEN;
	/*
	 * A closed terminal and CI runners send a second signal, which must not end the rollback.
	 */
	(void)sig_next_termination(&w->sig);
	s->ignores_first_stop = !is_continued;
	if (!saga->pivot_done)
		return roll_back_run(s, w->why.msg, w->fault == RUN_INTERRUPTED, w->own_after);
	script_try_to_write(
	    s, (struct saga_record){.kind = SAGA_SIGNALLED, .name = span_str(SAGA_COMMAND_FAILED)});
	saga_store_sync(&s->store);
	return SAGA_IS_STUCK;
}

int run_wrapped_command(const struct wrapper_request *r)
{
	struct saga_wrapper w = {.request = r,
	                         .own_after = NO_OWN_STEPS,
	                         .script = {.trusts = r->trusts, .is_verbose = r->is_verbose}};
	struct saga_script *s = &w.script;
	struct run_report report = {
	    .store = &s->store, .journal = &s->journal, .quiet = r->is_quiet};
	enum saga_outcome outcome;
	struct err e;
	int status;

	wrapped_ignore_write_signals();
	tool_propagate_ctrl_c();
	saga_store_open(&s->store, true);
	check_recovery_setup(&s->store, r);
	saga_store_require_format(&s->store);
	if (!turn_take(&w.turn, &s->store, r))
		tool_dief(
		    TOOL_USAGE,
		    "this is already a run of '%s', which would wait for itself; use another name",
		    r->name);
	settle_earlier_runs(s, r);
	s->id = r->id;
	script_lock(s);
	if (command_open_signals(&w.sig, &e) < 0)
		tool_fail(&e);
	s->mask = &w.sig.before;
	begin_wrapped_saga(s, r);
	run_files_note_wrapper(&s->store, s->id);
	report.is_old = saga_has_ended(s->journal.saga);
	err_set(&w.why, ECANCELED, "a step has not succeeded");
	if (s->journal.saga->state == SAGA_FORWARD)
		run_command_of_saga(&w);
	outcome = end_wrapped_saga(&w);
	undo_files_release(&s->store, &s->journal);
	if (s->journal.saga->state == SAGA_FORWARD && w.fault != RUN_CHANGED)
		tool_warn("%s", w.why.msg);
	status = report_outcome(&report, outcome);
	/* Any other saga keeps its files, so that `resume --due` reports it. */
	if (saga_has_ended(s->journal.saga) || outcome == SAGA_IS_STUCK)
		run_files_remove(&s->store, s->id);
	if (s->journal.saga->state == SAGA_FORWARD && w.fault == RUN_CHANGED)
		status = STATUS_CONFLICT;
	/* The same command line starts an interrupted run again, so a consumer keeps the event. */
	if (outcome == SAGA_IS_UNDONE && s->journal.was_interrupted && has_consumer())
		status = STATUS_SUSPENDED;
	else
		status =
		    outcome_for_consumer(report.is_old ? NULL : s->journal.saga, outcome, status);
	script_unlock(s);
	turn_release(&w.turn);
	saga_store_done(&s->store);
	return status;
}
