#include "sagarun/run/run.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/array_grow.h"
#include "base/json/json_out.h"
#include "os/clock.h"
#include "os/proc/proc.h"
#include "os/wait.h"
#include "sagarun/call/lost.h"
#include "sagarun/call/when.h"

/*
 * Interval at which to check for records of other writers, such as an operator.  In a directory the
 * check needs no system call.
 */
#define POLL_INTERVAL_NS CLOCK_NS_PER_SEC
/* After this time, a command has probably started, and the messages for its watchdog are read. */
#define GUARD_DELAY_MS   20

#define BATCH_MAX (SAGA_JOBS_MAX + 3) /* Maximum records in one commit. */

enum { FD_SIGNAL, FD_LEASE, FD_PARENT, FD_ATTEMPTS };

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
	r->fds = array_grow(r->fds, 0, capacity + FD_ATTEMPTS, sizeof(*r->fds), &failed);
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

static void start_attempt_watchdogs(struct saga_loop *r)
{
	for (struct attempt *a = r->attempts; a < r->attempts + r->count; a++)
		if (attempt_is_pooled(a))
			proc_standby_wake(&a->supervisor.standby);
}

static int start_attempt(struct saga_loop *r, uint16_t step, struct err *e)
{
	if (runner_step_state(r, step)->state != SAGA_STEP_ACTIVE)
		return 0;
	if (reserve_attempt(r, e) < 0 ||
	    attempt_start(&r->attempts[r->count], &r->place, step, e) < 0)
		return -1;
	/* The report of one step's outcome can block on stderr while another step is running. */
	if (++r->count > 1)
		start_attempt_watchdogs(r);
	return 0;
}

/* The supervisors start before this sync, so that they can prepare their commands meanwhile. */
static int sync_started_attempts(struct saga_loop *r, struct err *e)
{
	if (journal_sync(r->journal, e) < 0)
		return -1;
	for (struct attempt *a = r->attempts; a < r->attempts + r->count; a++)
		if (attempt_is_pooled(a) && !a->is_start_durable) {
			a->is_start_durable = true;
			supervisor_pool_confirm(&a->supervisor);
		}
	return 0;
}

static int start_attempts(struct saga_loop *r, const struct saga_record *records, size_t count,
                          struct err *e)
{
	for (size_t i = 0; i < count; i++)
		if (records[i].kind == SAGA_STARTED && start_attempt(r, records[i].step, e) < 0)
			return -1;
	return sync_started_attempts(r, e);
}

static void guard_attempts(void *arg)
{
	struct saga_loop *r = arg;

	for (struct attempt *a = r->attempts; a < r->attempts + r->count; a++)
		if (attempt_is_pooled(a))
			supervisor_pool_guard(&a->supervisor, evlog_lease_fd(r->journal->store));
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

/* ---- Writing. */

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
 * Returns true if the runner may write the next records.  A runner that has let its attempts finish
 * after a signal also records that the saga has ended.
 */
static bool may_write_records(const struct saga_loop *r, const struct saga_todo *todo)
{
	const struct saga_record *last;

	if (todo->action != SAGA_WRITE)
		return false;
	last = &todo->records[todo->count - 1];
	if (r->stopping)
		return r->interrupt_signal != 0 && last->kind == SAGA_FINISHED;
	return last->kind != SAGA_STARTED || last->phase != SAGA_RUN || !r->await_stop();
}

/* Copies the records of `todo`, with the token and with the directory that an undo will need. */
static void copy_next_records(struct saga_record *to, const struct saga_todo *todo,
                              const struct saga_def *def, uint64_t token, struct span dir)
{
	for (size_t i = 0; i < todo->count; i++) {
		to[i] = todo->records[i];
		to[i].token = token;
		if (to[i].kind == SAGA_STARTED && to[i].phase == SAGA_RUN &&
		    saga_command_is_set(&def->steps[to[i].step].undo))
			to[i].dir = dir;
	}
}

/*
 * Applies a record to a copy of the state, and computes the records that can share its commit.  The
 * copy owns them.  A rollback does not qualify, because it may have to wait (holds_undo).
 */
static void plan_next_records(struct saga *copy, struct saga_record record, int64_t now_ns,
                              struct saga_todo *ret)
{
	struct err ignored;

	*ret = (struct saga_todo){.action = SAGA_WAIT};
	record.time_ns = now_ns;
	if (copy != NULL && saga_apply(copy, &record, &ignored) == 0 && copy->state == SAGA_FORWARD)
		saga_next(copy, now_ns, ret);
	if (ret->action != SAGA_WRITE || ret->records[0].kind == SAGA_UNDOING)
		*ret = (struct saga_todo){.action = SAGA_WAIT};
}

/* Stores a record for each kept signal that a step waits for.  Returns their number. */
static size_t list_kept_signals(const struct saga_journal *j, const struct saga_def *def,
                                struct saga_record *ret)
{
	struct job_signal signals[JOB_SIGNALS_MAX];
	const size_t all = job_list_signals(&j->job.request, signals);
	size_t count = 0;

	for (const struct job_signal *s = signals; s < signals + all; s++)
		if (saga_def_awaits_signal(def, s->name))
			ret[count++] = (struct saga_record){.kind = SAGA_SIGNALLED,
			                                    .name = s->name,
			                                    .output = s->output,
			                                    .by = s->by};
	return count;
}

int saga_begin_job(struct saga_journal *j, const struct saga_def *def,
                   const struct saga_record *begun, struct err *e)
{
	struct saga_record records[BATCH_MAX];
	const size_t signals = list_kept_signals(j, def, records + 1);
	struct saga *copy;
	struct saga_todo todo;
	int n;

	records[0] = *begun;
	if (signals > 0)
		return journal_append_with(j, def, records, 1 + signals, e);
	copy = journal_copy_state(j, def);
	plan_next_records(copy, *begun, evlog_clock_ns(j->store), &todo);
	/* The stores of guards are opened later, which may fail. */
	for (size_t i = 0; i < def->count; i++)
		if (def->steps[i].breaker != NULL || def->steps[i].rate_name != NULL)
			todo.count = 0;
	copy_next_records(records + 1, &todo, def, begun->token, begun->dir);
	n = journal_append_with(j, def, records, 1 + todo.count, e);
	saga_free(copy);
	return n;
}

/*
 * Appends `count` records that the caller has stored, and then those of `todo`.  Returns the same
 * values as journal_append(), but has read the journal after a conflict.
 */
static int append_next_records(struct saga_loop *r, struct saga_record *records, size_t count,
                               const struct saga_todo *todo, struct err *e)
{
	struct saga_journal *j = r->journal;
	struct buf dir = {0};
	int n;

	if (journal_is_job(j))
		json_out_string(&dir, j->dir.data, strlen(j->dir.data));
	copy_next_records(records + count, todo, j->def, r->token, buf_span(&dir));
	n = buf_ok(&dir, e) < 0 ? -1 : journal_append(j, records, count + todo->count, e);
	buf_done(&dir);
	return n == 0 && journal_read(j, e) < 0 ? -1 : n;
}

static int write_and_start_attempts(struct saga_loop *r, const struct saga_todo *todo,
                                    struct err *e)
{
	struct saga_record records[BATCH_MAX];
	const int n =
	    check_runner_lease(r, e) < 0 ? -1 : append_next_records(r, records, 0, todo, e);

	return n <= 0 ? n : start_attempts(r, records, todo->count, e);
}

/* Appends the outcome in records[0] and the next records.  Returns their number, 0 or -1. */
static int append_outcome(struct saga_loop *r, struct saga_record *records, struct err *e)
{
	const struct saga_journal *j = r->journal;
	struct saga *copy = journal_copy_state(j, j->def);
	struct saga_todo todo;
	int n;

	plan_next_records(copy, records[0], evlog_clock_ns(j->store), &todo);
	if (!may_write_records(r, &todo) || (todo.records[todo.count - 1].kind != SAGA_FINISHED &&
	                                     proc_is_lease_lost(evlog_lease_fd(j->store))))
		todo.count = 0;
	n = append_next_records(r, records, 1, &todo, e);
	saga_free(copy);
	return n > 0 ? 1 + (int)todo.count : n;
}

/*
 * Records the outcome that the supervisor of attempt i sends, and starts the next attempts.
 * Returns 1 on success, 0 if the supervisor has exited without an outcome, or -1 on error.
 */
static int record_sent_outcome(struct saga_loop *r, size_t i, struct err *e)
{
	struct saga_record records[BATCH_MAX];
	struct attempt *a = &r->attempts[i];
	struct buf text = {0};
	int n = 0;

	if (!supervisor_pool_receive(&a->supervisor, r->journal->def, &text, &records[0])) {
		n = buf_ok(&text, e);
		buf_done(&text);
		return n;
	}
	/* A reader that sees the outcome expects the output to be complete. */
	attempt_log_save(a->supervisor.log, r->journal, LOG_SAVE_END);
	while (n == 0 && is_attempt_unfinished(r, a->step, a->seq))
		n = append_outcome(r, records, e);
	buf_done(&text);
	if (n < 0)
		return -1;
	supervisor_pool_confirm(&a->supervisor);
	(void)attempt_done(a, &r->place);
	*a = r->attempts[--r->count];
	return start_attempts(r, records, (size_t)n, e) < 0 ? -1 : 1;
}

/* ---- Waiting. */

static void handle_stop_signals(struct saga_loop *r)
{
	struct sig_received got;
	bool interrupts = false;

	if (r->ignores_first_stop)
		(void)sig_next(r->sig, &got);
	r->ignores_first_stop = false;
	while (sig_next(r->sig, &got) == 1) {
		r->stopping = true;
		interrupts |= r->interrupt_signal == 0 || got.signal == r->interrupt_signal;
	}
	for (size_t i = 0; interrupts && i < r->count; i++)
		attempt_stop(&r->attempts[i]);
}

/*
 * Stops the steps that still run in a job or wrapped script that an operator has cancelled.  A step
 * with `once` may finish, because an unknown outcome would leave the saga stuck.
 */
static void stop_cancelled_steps(const struct saga_loop *r)
{
	const struct saga_journal *j = r->journal;
	const bool is_cancelled =
	    j->job.is_cancelled || (j->has_rollback && j->def->wrapping != SAGA_UNWRAPPED);

	for (size_t i = 0; is_cancelled && i < r->count; i++) {
		const uint16_t step = r->attempts[i].step;

		if (runner_step_state(r, step)->phase == SAGA_RUN &&
		    !r->journal->def->steps[step].once)
			attempt_stop(&r->attempts[i]);
	}
}

/* Returns the number of descriptors in r->fds that are ready by the deadline, or -1 on error. */
static int poll_runner(struct saga_loop *r, int64_t deadline_ns, struct err *e)
{
	const int lease_fd = evlog_lease_fd(r->journal->store);
	struct pollfd *fds = r->fds;
	int ready = 0;

	fds[FD_SIGNAL] = (struct pollfd){.fd = r->sig->fd, .events = POLLIN};
	fds[FD_LEASE] = (struct pollfd){.fd = lease_fd != 0 ? lease_fd : -1, .events = POLLRDHUP};
	fds[FD_PARENT] = (struct pollfd){.fd = r->parent_fd != 0 ? r->parent_fd : -1};
	for (size_t i = 0; i < r->count; i++)
		fds[FD_ATTEMPTS + i] =
		    (struct pollfd){.fd = attempt_fd(&r->attempts[i]), .events = POLLIN};
	if (r->place.pool != NULL)
		ready = wait_ready(fds, FD_ATTEMPTS + r->count,
		                   lock_min_ns(deadline_ns, wait_deadline_ms(GUARD_DELAY_MS)), e);
	if (ready != 0)
		return ready;
	guard_attempts(r);
	return wait_ready(fds, FD_ATTEMPTS + r->count, deadline_ns, e);
}

/*
 * Waits until an attempt ends, a signal arrives, or it is time to poll, and then reads the journal.
 */
static int wait_for_saga_progress(struct saga_loop *r, int64_t wake_ns, struct err *e)
{
	int64_t left_ns =
	    wake_ns == INT64_MAX ? POLL_INTERVAL_NS : wake_ns - evlog_clock_ns(r->journal->store);
	size_t i = 0;
	int recorded = 0;

	if (left_ns > POLL_INTERVAL_NS)
		left_ns = POLL_INTERVAL_NS;
	if (poll_runner(r, clock_mono_ns() + left_ns, e) < 0)
		return -1;
	if (r->fds[FD_PARENT].revents != 0)
		return err_set(e, ECANCELED, "the worker has exited");
	if (r->fds[FD_SIGNAL].revents != 0)
		handle_stop_signals(r);
	while (i < r->count && r->fds[FD_ATTEMPTS + i].revents == 0)
		i++;
	if (i < r->count && attempt_is_pooled(&r->attempts[i]))
		recorded = record_sent_outcome(r, i, e);
	if (recorded != 0)
		return recorded < 0 ? -1 : 0;
	for (struct attempt *a = r->attempts; a < r->attempts + r->count; a++)
		attempt_log_save(a->supervisor.log, r->journal, LOG_SAVE_PROGRESS);
	if (check_runner_lease(r, e) < 0 || evlog_refresh(r->journal->store, e) < 0)
		return -1;
	if (i < r->count && (check_runner_lease(r, e) < 0 || handle_attempt_exit(r, i, e) < 0))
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
 * Evaluates the `when` of a step.  An error in the program is recorded as a failure of the step,
 * but a missing jq is an error of the runner.
 */
static int evaluate_step_condition(struct saga_loop *r, uint16_t step, struct err *e)
{
	const struct call_context x = attempt_context(&r->place);
	struct saga_record failed[2] = {{.kind = SAGA_STARTED, .step = step, .attempt = 1}};
	struct buf message = {0};
	int yes, n;

	/* The program may run for long, and the runner cannot guard any command meanwhile. */
	start_attempt_watchdogs(r);
	yes = when_evaluate(r->journal->def->steps[step].when, &x, e);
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
		if (lost_check_command(&x, i, saga_phase_command(&x.def->steps[i], st->phase), e) <
		    0)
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
	       r->holds_undo(r->arg, r->journal);
}

static int run_until_blocked(struct saga_loop *r, enum saga_outcome *ret, struct err *e)
{
	for (;;) {
		int64_t now_ns = evlog_clock_ns(r->journal->store);
		struct saga_todo todo;
		int result;

		stop_cancelled_steps(r);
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

static int start_active_steps(struct saga_loop *r, struct err *e)
{
	for (size_t step = 0; step < r->journal->def->count; step++)
		if (start_attempt(r, (uint16_t)step, e) < 0)
			return -1;
	return sync_started_attempts(r, e);
}

int saga_run(struct saga_loop *r, enum saga_outcome *ret, struct err *e)
{
	int result;

	evlog_set_tick(r->journal->store, guard_attempts, r);
	result = reserve_attempt(r, e) < 0 ||
	                 (r->starts_active_steps && start_active_steps(r, e) < 0) ||
	                 retry_steps_with_variables(r, e) < 0
	             ? -1
	             : run_until_blocked(r, ret, e);
	if (result == 0)
		result = journal_sync(r->journal, e);
	evlog_set_tick(r->journal->store, NULL, NULL);
	for (struct attempt *a = r->attempts; a < r->attempts + r->count; a++)
		if (attempt_is_pooled(a))
			supervisor_pool_abandon(&a->supervisor);
		else if (!attempt_has_supervisor(a))
			(void)attempt_done(a, &r->place);
	free(r->attempts);
	free(r->fds);
	return result;
}
