#include "sagarun/run/run.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/array_grow.h"
#include "base/json/json_out.h"
#include "os/clock.h"
#include "os/proc/proc.h"
#include "os/wait.h"
#include "sagarun/step/missing.h"
#include "sagarun/step/when.h"

/*
 * Interval at which to check for records of other writers, such as an operator.  In a directory the
 * check needs no system call.
 */
#define POLL_INTERVAL_NS CLOCK_NS_PER_SEC

/* ---- Attempts. */

static const struct saga_step *runner_step_state(const struct saga_loop *r, uint16_t step)
{
	return &r->journal->saga->steps[step];
}

/*
 * Makes room for another attempt.  The number of steps is not a bound: a supervisor writes the end
 * of its attempt before it exits, so a retry of the step can start while that supervisor is still
 * listed.
 */
static int reserve_attempt(struct saga_loop *r, struct err *e)
{
	const size_t capacity = r->capacity * 2 + 1;
	bool failed = false;

	if (r->count < r->capacity)
		return 0;
	r->attempts = array_grow(r->attempts, r->capacity, capacity, sizeof(*r->attempts), &failed);
	r->fds = array_grow(r->fds, 0, capacity + 1, sizeof(*r->fds), &failed);
	if (failed)
		return err_set(e, ENOMEM, "out of memory");
	r->capacity = capacity;
	return 0;
}

/* Returns true if the attempt that was started by the record at `seq` has no recorded end yet. */
static bool is_attempt_unfinished(const struct saga_loop *r, uint16_t step, uint64_t seq)
{
	return runner_step_state(r, step)->state == SAGA_STEP_ACTIVE &&
	       runner_step_state(r, step)->seq == seq;
}

/*
 * Makes sure that the end of an attempt that no longer runs is recorded.  Its supervisor may have
 * just written the end.  If not, the supervisor was killed, and this function writes the end with
 * the reason `why`.
 */
static int ensure_attempt_ended(struct saga_loop *r, uint16_t step, uint64_t seq,
                                enum saga_end_reason why, struct err *e)
{
	const struct saga_step *st = runner_step_state(r, step);
	struct saga_record end = {.kind = SAGA_ENDED, .token = r->token, .step = step, .why = why};

	if (journal_read(r->journal, e) < 0)
		return -1;
	if (!is_attempt_unfinished(r, step, seq))
		return 0;
	end.phase = st->phase;
	end.attempt = st->attempts[st->phase];
	end.result = saga_classify(&r->journal->def->steps[step], end.phase, why, 0);
	if (journal_end_attempt(r->journal, &end, e) < 0)
		return -1;
	return journal_read(r->journal, e) < 0 ? -1 : 0;
}

static bool is_attempt_tracked(const struct saga_loop *r, uint16_t step)
{
	for (size_t i = 0; i < r->count; i++)
		if (r->attempts[i].step == step &&
		    r->attempts[i].seq == runner_step_state(r, step)->seq)
			return true;
	return false;
}

/*
 * Finds the active attempts that other runners have started.  Waits for those that still run, and
 * records the others as lost, as after a reboot.  Their start records may also become visible while
 * we run.  Returns the number of lost attempts, or -1 on error.
 */
static int adopt_active_attempts(struct saga_loop *r, struct err *e)
{
	const uint16_t count = (uint16_t)r->journal->def->count;
	int dead = 0;

	for (uint16_t i = 0; i < count; i++) {
		int found;

		if (runner_step_state(r, i)->state != SAGA_STEP_ACTIVE || is_attempt_tracked(r, i))
			continue;
		if (reserve_attempt(r, e) < 0)
			return -1;
		found = attempt_find_running(&r->attempts[r->count], &r->place, i, e);
		if (found < 0)
			return -1;
		r->count += (size_t)found;
		dead += found == 0;
		if (found == 0 &&
		    ensure_attempt_ended(r, i, runner_step_state(r, i)->seq, SAGA_LOST, e) < 0)
			return -1;
	}
	return dead;
}

static int start_attempts(struct saga_loop *r, const struct saga_record *records, size_t count,
                          struct err *e)
{
	for (size_t i = 0; i < count; i++) {
		if (records[i].kind != SAGA_STARTED ||
		    runner_step_state(r, records[i].step)->state != SAGA_STEP_ACTIVE)
			continue;
		if (reserve_attempt(r, e) < 0 ||
		    attempt_start(&r->attempts[r->count], &r->place, records[i].step, e) < 0)
			return -1;
		r->count++;
	}
	return 0;
}

/*
 * Checks for a watchdog after one of our supervisors has exited.  If the supervisor was killed, its
 * watchdog may still be stopping the command.  Returns 1 and waits for the watchdog in that case, 0
 * otherwise, or -1 on error.
 */
static int await_attempt_watchdog(struct saga_loop *r, const struct attempt *a, struct err *e)
{
	int found;

	if (journal_read(r->journal, e) < 0)
		return -1;
	if (!is_attempt_unfinished(r, a->step, a->seq))
		return 0;
	found = attempt_find_running(&r->attempts[r->count], &r->place, a->step, e);
	if (found > 0)
		r->attempts[r->count++].ours = true;
	return found;
}

/*
 * Handles the end of attempt i.  If our supervisor died without recording an outcome, the command
 * counts as killed.  In a job it counts as lost, which makes the job stuck instead of rolling back
 * work that may have been done.
 */
static int handle_attempt_exit(struct saga_loop *r, size_t i, struct err *e)
{
	struct attempt a = r->attempts[i];
	const enum saga_end_reason died = journal_is_job(r->journal) ? SAGA_LOST : SAGA_SIGNAL;
	const enum saga_end_reason why = !a.ours ? SAGA_LOST : r->stopping ? SAGA_STOPPED : died;
	const bool is_recordable = attempt_done(&r->attempts[i], &r->place);
	int guarded;

	r->attempts[i] = r->attempts[--r->count];
	/* The step may have succeeded, so it must not count as a failure that causes a rollback. */
	if (!is_recordable && !journal_is_job(r->journal))
		return err_set(e, EIO,
		               "the outcome of step '%s' is unknown; fix the error above, then use "
		               "'sagarun resume %s'",
		               r->journal->def->steps[a.step].name, r->journal->id);
	guarded = attempt_has_supervisor(&a) ? await_attempt_watchdog(r, &a, e) : 0;
	return guarded == 0 ? ensure_attempt_ended(r, a.step, a.seq, why, e) : guarded > 0 ? 0 : -1;
}

/* ---- Waiting. */

static void handle_stop_signals(struct saga_loop *r)
{
	struct sig_received got;
	bool interrupts = false;

	while (sig_next(r->sig, &got) == 1) {
		r->stopping = true;
		interrupts |= r->interrupt_signal == 0 || got.signal == r->interrupt_signal;
	}
	for (size_t i = 0; interrupts && i < r->count; i++)
		attempt_stop(&r->attempts[i]);
}

/*
 * Stops the steps that still run in a job that an operator has cancelled.  A step with `once` may
 * finish, because an unknown outcome would leave the job stuck.
 */
static void stop_cancelled_steps(const struct saga_loop *r)
{
	for (size_t i = 0; r->journal->job.is_cancelled && i < r->count; i++) {
		const uint16_t step = r->attempts[i].step;

		if (runner_step_state(r, step)->phase == SAGA_RUN &&
		    !r->journal->def->steps[step].once)
			attempt_stop(&r->attempts[i]);
	}
}

/* After a lost lease the watchdogs stop the commands, and the next runner records their ends. */
static int check_runner_lease(const struct saga_loop *r, struct err *e)
{
	if (!proc_is_lease_lost(evlog_lease_fd(r->journal->store)))
		return 0;
	return err_set(e, EVLOG_LEASE_LOST,
	               "the lock of '%s' could not be renewed, so its running steps are stopped "
	               "and their outcomes are unknown; %s",
	               r->journal->id,
	               r->journal->worker != NULL ? "a worker will continue it"
	                                          : "resume it when the server is reachable");
}

/*
 * Waits until an attempt ends, a signal arrives, or it is time to poll, and then reads the journal.
 */
static int wait_for_saga_progress(struct saga_loop *r, int64_t wake_ns, struct err *e)
{
	struct pollfd *fds = r->fds;
	int64_t left_ns =
	    wake_ns == INT64_MAX ? POLL_INTERVAL_NS : wake_ns - evlog_clock_ns(r->journal->store);

	if (left_ns > POLL_INTERVAL_NS)
		left_ns = POLL_INTERVAL_NS;
	stop_cancelled_steps(r);
	fds[0] = (struct pollfd){.fd = r->sig->fd, .events = POLLIN};
	for (size_t i = 0; i < r->count; i++)
		fds[i + 1] = (struct pollfd){.fd = attempt_fd(&r->attempts[i]), .events = POLLIN};
	if (wait_ready(fds, r->count + 1, clock_mono_ns() + left_ns, e) < 0)
		return -1;
	if (check_runner_lease(r, e) < 0 || evlog_refresh(r->journal->store, e) < 0 ||
	    check_runner_lease(r, e) < 0)
		return -1;
	if (fds[0].revents != 0)
		handle_stop_signals(r);
	for (size_t i = r->count; i > 0; i--)
		if (fds[i].revents != 0 && handle_attempt_exit(r, i - 1, e) < 0)
			return -1;
	return journal_read(r->journal, e) < 0 ? -1 : 0;
}

/* ---- The loop. */

/*
 * Returns true if an attempt of this runner is still running.  The attempts of other runners can
 * continue without it.
 */
static bool has_own_attempts(const struct saga_loop *r)
{
	for (size_t i = 0; i < r->count; i++)
		if (r->attempts[i].ours)
			return true;
	return false;
}

/*
 * Returns true if the next step needs its script's input and this runner does not have it.  Such a
 * step must not run with an empty input, as it would from cron.
 */
static bool lacks_input(const struct saga_loop *r, const struct saga_todo *todo)
{
	const uint16_t step = saga_find_input_step(r->journal->saga, todo);
	const struct attempt_input *input = r->place.input;

	return step != SAGA_NO_STEP &&
	       (input == NULL || strcmp(input->step, r->journal->def->steps[step].name) != 0);
}

/*
 * Returns true if the runner may write the next records.  A runner that has let its attempts finish
 * after a signal also records that the saga has ended.
 */
static bool may_write_records(const struct saga_loop *r, const struct saga_todo *todo)
{
	return todo->action == SAGA_WRITE &&
	       (!r->stopping ||
	        (r->interrupt_signal != 0 && todo->records[todo->count - 1].kind == SAGA_FINISHED));
}

/* Returns true if this runner has nothing more to do, and stores the reason in *ret. */
static bool should_runner_stop(const struct saga_loop *r, const struct saga_todo *todo,
                               int64_t now_ns, enum saga_outcome *ret)
{
	bool idle = todo->active == 0;

	if (r->journal->is_outdated)
		*ret = SAGA_IS_OUTDATED;
	else if (todo->action == SAGA_OVER)
		*ret =
		    r->journal->saga->state == SAGA_COMMITTED ? SAGA_IS_COMMITTED : SAGA_IS_UNDONE;
	else if (r->journal->saga->token > r->token)
		*ret = SAGA_IS_TAKEN;
	else if (idle && todo->action == SAGA_STUCK)
		*ret = SAGA_IS_STUCK;
	else if ((idle && todo->action == SAGA_OPEN) || lacks_input(r, todo))
		*ret = SAGA_IS_OPEN;
	else if (r->stopping && !has_own_attempts(r) && !may_write_records(r, todo))
		*ret = SAGA_IS_SUSPENDED;
	else if (idle && todo->action == SAGA_WAIT &&
	         (todo->wake_ns - now_ns > r->max_wait_ns ||
	          (r->leaves_stuck_inner &&
	           saga_find_stuck_inner_step(r->journal->saga) != SAGA_NO_STEP)))
		*ret = SAGA_IS_WAITING;
	else
		return false;
	return true;
}

/*
 * Appends the next records and starts their attempts.  The supervisors are forked before the sync,
 * so that they can prepare their commands in the meantime.
 */
static int write_and_start_attempts(struct saga_loop *r, const struct saga_todo *todo,
                                    struct err *e)
{
	struct saga_record records[SAGA_JOBS_MAX + 2];
	struct buf dir = {0};
	int n;

	if (check_runner_lease(r, e) < 0)
		return -1;
	if (journal_is_job(r->journal))
		json_out_string(&dir, r->journal->dir.data, strlen(r->journal->dir.data));
	for (size_t i = 0; i < todo->count; i++) {
		records[i] = todo->records[i];
		records[i].token = r->token;
		if (records[i].kind == SAGA_STARTED && records[i].phase == SAGA_RUN &&
		    saga_command_is_set(&r->journal->def->steps[records[i].step].undo))
			records[i].dir = buf_span(&dir);
	}
	n = buf_ok(&dir, e) < 0 ? -1 : journal_append(r->journal, records, todo->count, e);
	buf_done(&dir);
	if (n == 0)
		return journal_read(r->journal, e) < 0 ? -1 : 0;
	if (n < 0 || start_attempts(r, records, todo->count, e) < 0)
		return -1;
	return journal_sync(r->journal, e);
}

/*
 * Evaluates the `when` of a step.  An error in the program is recorded as a failure of the step,
 * but a missing jq is an error of the runner.
 */
static int evaluate_step_condition(struct saga_loop *r, uint16_t step, struct err *e)
{
	const struct call_context x = attempt_context(&r->place);
	int yes = when_evaluate(r->journal->def->steps[step].when, &x, e);
	struct saga_record failed[2] = {{.kind = SAGA_STARTED, .step = step, .attempt = 1}};
	struct buf message = {0};
	int n;

	if (yes >= 0) {
		r->journal->saga->conditions[step] = yes ? SAGA_WHEN_TRUE : SAGA_WHEN_FALSE;
		return 0;
	}
	if (e->code != EBADMSG)
		return -1;
	json_out_string(&message, e->msg, strlen(e->msg));
	failed[0].token = r->token;
	failed[1] = failed[0];
	failed[1].kind = SAGA_ENDED;
	failed[1].result = SAGA_FAIL;
	failed[1].why = SAGA_NOT_RUN;
	failed[1].message = buf_span(&message);
	n = journal_append_and_sync(r->journal, failed, 2, e);
	buf_done(&message);
	return n < 0 || (n == 0 && journal_read(r->journal, e) < 0) ? -1 : 0;
}

/* Retries the steps that are stuck for lack of a variable which this runner has. */
static int retry_steps_with_variables(struct saga_loop *r, struct err *e)
{
	const uint16_t count = (uint16_t)r->journal->def->count;

	for (uint16_t i = 0; i < count; i++) {
		const struct saga_step *st = runner_step_state(r, i);
		struct call_context x;
		int n;

		if (st->state != SAGA_STEP_STUCK || st->why != SAGA_LOST_VARIABLE)
			continue;
		x = attempt_context(&r->place);
		if (missing_check_command(&x, i, saga_phase_command(&x.def->steps[i], st->phase),
		                          e) < 0)
			continue;
		n = journal_append(
		    r->journal,
		    &(struct saga_record){.kind = SAGA_RULED,
		                          .token = r->token,
		                          .step = i,
		                          .verdict = SAGA_VERDICT_RETRY,
		                          .message = span_str("\"its variables are set\"")},
		    1, e);
		if (n < 0 || (n == 0 && journal_read(r->journal, e) < 0))
			return -1;
	}
	return 0;
}

static bool is_undo_held(const struct saga_loop *r, const struct saga_todo *todo)
{
	const struct saga_record *last;

	if (r->holds_undo == NULL || !may_write_records(r, todo))
		return false;
	last = &todo->records[todo->count - 1];
	return (last->kind == SAGA_FINISHED ? !last->committed : last->phase == SAGA_UNDO) &&
	       r->holds_undo(r->journal);
}

static int run_until_blocked(struct saga_loop *r, enum saga_outcome *ret, struct err *e)
{
	for (;;) {
		int64_t now_ns = evlog_clock_ns(r->journal->store);
		struct saga_todo todo;
		int result;

		saga_next(r->journal->saga, now_ns, &todo);
		if (should_runner_stop(r, &todo, now_ns, ret))
			return 0;
		r->is_undo_held = is_undo_held(r, &todo);
		if (r->is_undo_held) {
			*ret = SAGA_IS_WAITING;
			return 0;
		}
		result = todo.active > 0 ? adopt_active_attempts(r, e) : 0;
		if (result > 0)
			continue;
		if (result == 0 && may_write_records(r, &todo))
			result = write_and_start_attempts(r, &todo, e);
		else if (result == 0 && todo.action == SAGA_EVALUATE && !r->stopping)
			result = evaluate_step_condition(r, todo.when_step, e);
		else if (result == 0)
			result = wait_for_saga_progress(r, todo.wake_ns, e);
		if (result < 0)
			return -1;
	}
}

/*
 * We may read the end of an attempt before its supervisor has replied.  A reusable supervisor has
 * to be taken back then, or it would wait for its next order forever, with a connection to the
 * store.
 */
static bool can_release_attempt(const struct saga_loop *r, const struct attempt *a)
{
	return !attempt_has_supervisor(a) ||
	       (a->supervisor.socket >= 0 && !is_attempt_unfinished(r, a->step, a->seq));
}

/* If the runner fails, its running attempts continue without it. */
int saga_run(struct saga_loop *r, enum saga_outcome *ret, struct err *e)
{
	int result;

	r->count = 0;
	r->stopping = false;
	r->capacity = 0;
	r->attempts = NULL;
	r->fds = NULL;
	result = reserve_attempt(r, e) < 0 || retry_steps_with_variables(r, e) < 0
	             ? -1
	             : run_until_blocked(r, ret, e);
	if (result == 0)
		result = journal_sync(r->journal, e);
	for (size_t i = 0; i < r->count; i++)
		if (can_release_attempt(r, &r->attempts[i]))
			(void)attempt_done(&r->attempts[i], &r->place);
	free(r->attempts);
	free(r->fds);
	return result;
}
