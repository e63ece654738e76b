/* next: decides what to do next, from the state of a saga. */
#include <errno.h>

#include "sagarun/state/saga.h"

/*
 * A rollback is impossible when the pivot is done, and also while it may be done: when it is
 * running or its outcome is unknown.
 */
bool saga_can_roll_back(const struct saga *s)
{
	uint16_t pivot = s->def->pivot;

	if (pivot != SAGA_NO_STEP &&
	    (s->steps[pivot].state == SAGA_STEP_ACTIVE || s->steps[pivot].maybe_done))
		return false;
	return (s->state == SAGA_FORWARD || s->state == SAGA_COMMITTED) && !s->pivot_done;
}

/* Returns the number of steps that are in a state, in any phase. */
static size_t count_steps_in_state(const struct saga *s, enum saga_step_state state)
{
	size_t n = 0;

	for (size_t phase = 0; phase < SAGA_PHASES; phase++)
		n += s->state_counts[state][phase];
	return n;
}

/* ---- Checking the commands of an operator. */

int saga_check_verdict(const struct saga *s, uint16_t step, enum saga_verdict verdict,
                       struct err *e)
{
	const struct saga_step *st = &s->steps[step];
	const char *name = s->def->steps[step].name;

	if (saga_has_ended(s))
		return err_set(e, EINVAL, "the saga has already ended");
	if (st->state == SAGA_STEP_ACTIVE)
		return err_set(e, EINVAL, "step '%s' is still running", name);
	if (st->state != SAGA_STEP_STUCK && st->state != SAGA_STEP_SCHEDULED &&
	    st->state != SAGA_STEP_WAITING)
		return err_set(e, EINVAL, "step '%s' is not stuck or waiting", name);
	if (verdict == SAGA_VERDICT_FAIL && st->phase == SAGA_UNDO)
		return err_set(e, EINVAL,
		               "step '%s' is being undone and cannot be marked as failed; use "
		               "'done' or 'skip'",
		               name);
	if (verdict == SAGA_VERDICT_FAIL && s->pivot_done)
		return err_set(e, EINVAL, "a step cannot be marked as failed after the pivot");
	return 0;
}

int saga_check_abort(const struct saga *s, struct err *e)
{
	if (s->state == SAGA_ROLLED_BACK)
		return err_set(e, EINVAL, "the saga has already ended");
	if (s->state == SAGA_ROLLING_BACK)
		return err_set(e, EINVAL, "the saga is already rolling back");
	if (!saga_can_roll_back(s))
		return err_set(
		    e, EINVAL,
		    "the saga cannot be rolled back, because its pivot is done or may be done");
	return 0;
}

bool saga_step_awaits_signal(const struct saga_step_def *d, struct span name)
{
	return d->run.signal != NULL && name.len > 2 &&
	       span_is(span_str(d->run.signal), (struct span){name.p + 1, name.len - 2});
}

bool saga_def_awaits_signal(const struct saga_def *def, struct span name)
{
	for (size_t i = 0; i < def->count; i++)
		if (saga_step_awaits_signal(&def->steps[i], name))
			return true;
	return false;
}

int saga_check_signal(const struct saga *s, struct span name, struct err *e)
{
	uint16_t step;

	if (s->state != SAGA_FORWARD || s->failed_step != SAGA_NO_STEP)
		return err_set(e, EINVAL, "the saga no longer accepts signals");
	if (saga_def_awaits_signal(s->def, name))
		return 0;
	step = saga_find_signal_step(s);
	err_set(e, ENOENT, "no step waits for %.*s", (int)name.len, name.p);
	return step == SAGA_NO_STEP
	           ? -1
	           : err_set(e, ENOENT, "no step waits for %.*s; step '%s' waits for \"%s\"",
	                     (int)name.len, name.p, s->def->steps[step].name,
	                     s->def->steps[step].run.signal);
}

/* Returns the time at which the saga's timeout starts a rollback, or INT64_MAX. */
static int64_t find_saga_deadline(const struct saga *s)
{
	return s->def->timeout_ns > 0 && s->state == SAGA_FORWARD && saga_can_roll_back(s)
	           ? s->begun_ns + s->def->timeout_ns
	           : INT64_MAX;
}

bool saga_signal_is_late(const struct saga *s, struct span name, int64_t now_ns)
{
	bool is_late = false;

	if (now_ns >= find_saga_deadline(s))
		return true;
	for (size_t i = 0; i < s->def->count; i++) {
		if (!saga_step_awaits_signal(&s->def->steps[i], name))
			continue;
		if (s->steps[i].state != SAGA_STEP_WAITING || s->steps[i].due_ns > now_ns)
			return false;
		is_late = true;
	}
	return is_late;
}

uint16_t saga_find_signal_step(const struct saga *s)
{
	if (count_steps_in_state(s, SAGA_STEP_WAITING) == 0)
		return SAGA_NO_STEP;
	for (size_t i = 0; i < s->def->count; i++)
		if (s->steps[i].state == SAGA_STEP_WAITING && !s->steps[i].signalled &&
		    s->def->steps[i].run.signal != NULL)
			return (uint16_t)i;
	return SAGA_NO_STEP;
}

uint16_t saga_find_stuck_step(const struct saga *s)
{
	for (size_t i = 0; i < s->def->count; i++)
		if (s->steps[i].state == SAGA_STEP_STUCK)
			return (uint16_t)i;
	return SAGA_NO_STEP;
}

uint16_t saga_find_stuck_inner_step(const struct saga *s)
{
	for (size_t i = 0; i < s->def->count; i++)
		if (s->steps[i].state == SAGA_STEP_SCHEDULED && s->steps[i].why == SAGA_ONGOING &&
		    s->steps[i].status == SAGA_INNER_IS_STUCK)
			return (uint16_t)i;
	return SAGA_NO_STEP;
}

struct saga_step *saga_find_deferred_step(const struct saga *s)
{
	if (saga_has_ended(s) || count_steps_in_state(s, SAGA_STEP_SCHEDULED) == 0)
		return NULL;
	for (struct saga_step *st = s->steps; st < s->steps + s->def->count; st++)
		if (st->state == SAGA_STEP_SCHEDULED && st->why == SAGA_DEFERRED &&
		    (s->state == SAGA_FORWARD || st->phase != SAGA_RUN))
			return st;
	return NULL;
}

/* ---- Counting steps. */

struct step_counts {
	size_t active;
	size_t checks_due; /* Number of steps whose check is scheduled. */
	size_t stuck;
	size_t failed;
	size_t settled; /* Number of steps that no longer block later steps. */
};

static struct step_counts count_steps(struct saga *s)
{
	size_t failed = count_steps_in_state(s, SAGA_STEP_FAILED);

	while (s->first < s->def->count && saga_step_is_settled(s, s->first))
		s->first++;
	return (struct step_counts){
	    .active = count_steps_in_state(s, SAGA_STEP_ACTIVE),
	    .checks_due = s->state_counts[SAGA_STEP_SCHEDULED][SAGA_CHECK],
	    .stuck = count_steps_in_state(s, SAGA_STEP_STUCK),
	    .failed = s->def->script ? 0 : failed,
	    .settled = count_steps_in_state(s, SAGA_STEP_DONE) +
	               count_steps_in_state(s, SAGA_STEP_SKIPPED) + (s->def->script ? failed : 0),
	};
}

static void add_todo_record(struct saga *s, struct saga_todo *t, struct saga_record r)
{
	s->next[t->count++] = r;
	t->action = SAGA_WRITE;
}

static void start_attempt(struct saga *s, struct saga_todo *t, size_t i, enum saga_phase phase)
{
	add_todo_record(s, t,
	                (struct saga_record){.kind = SAGA_STARTED,
	                                     .step = (uint16_t)i,
	                                     .phase = phase,
	                                     .attempt = s->steps[i].attempts[phase] + 1});
}

/* ---- Going forward. */

static bool needs_are_met(const struct saga *s, size_t step)
{
	const struct saga_def *d = s->def;
	const struct saga_step_def *of = &d->steps[step];

	if (d->before == NULL)
		return step <= s->first;
	for (size_t i = 0; i < of->need_count; i++)
		if (!saga_step_is_settled(s, of->needs[i]))
			return false;
	/* The bitmap also has the dependencies that the pivot implies. */
	for (size_t i = 0; i < d->row; i++)
		if ((d->before[step * d->row + i] & ~s->settled[i]) != 0)
			return false;
	return true;
}

/* Ends the `wait` steps whose signal has arrived or whose time has passed. */
static void end_wait_steps(struct saga *s, struct saga_todo *t, int64_t now_ns)
{
	if (count_steps_in_state(s, SAGA_STEP_WAITING) == 0)
		return;
	for (size_t i = s->first; i < s->def->count && t->count < SAGA_JOBS_MAX; i++) {
		const struct saga_step *st = &s->steps[i];
		struct saga_record r = {
		    .kind = SAGA_ENDED, .step = (uint16_t)i, .attempt = st->attempts[SAGA_RUN]};

		if (st->state != SAGA_STEP_WAITING)
			continue;
		if (!st->signalled && st->due_ns > now_ns) {
			t->wake_ns = st->due_ns < t->wake_ns ? st->due_ns : t->wake_ns;
			continue;
		}
		if (s->def->steps[i].run.signal != NULL &&
		    (!st->signalled || st->signalled_ns > st->due_ns)) {
			r.result = SAGA_FAIL;
			r.why = SAGA_TIMEOUT;
		}
		add_todo_record(s, t, r);
	}
}

/*
 * Starts a step whose dependencies are done.  If it has a `when`, requests its evaluation first,
 * and skips the step if the result is false.
 */
static void start_idle_step(struct saga *s, struct saga_todo *t, size_t i)
{
	if (s->def->steps[i].when == NULL || s->conditions[i] == SAGA_WHEN_TRUE)
		start_attempt(s, t, i, SAGA_RUN);
	else if (s->conditions[i] == SAGA_WHEN_FALSE)
		add_todo_record(s, t,
		                (struct saga_record){.kind = SAGA_LEFT_OUT, .step = (uint16_t)i});
	else
		t->when_step = (uint16_t)i;
}

/*
 * Starts the attempts that are due, up to the limit of jobs.  With only_checks it starts only
 * checks, which have no side effects.
 */
static void start_due_attempts(struct saga *s, struct saga_todo *t, int64_t now_ns,
                               bool only_checks)
{
	for (size_t i = s->first; i < s->def->count && t->active + t->count < s->jobs; i++) {
		const struct saga_step *st = &s->steps[i];

		if (s->def->before == NULL && i > s->first)
			break; /* In a plain sequence, no later step can have started. */
		if (st->state == SAGA_STEP_SCHEDULED && st->phase != SAGA_UNDO &&
		    (!only_checks || st->phase == SAGA_CHECK)) {
			if (st->due_ns <= now_ns)
				start_attempt(s, t, i, st->phase);
			else if (st->due_ns < t->wake_ns)
				t->wake_ns = st->due_ns;
		} else if (st->state == SAGA_STEP_IDLE && !only_checks && needs_are_met(s, i)) {
			start_idle_step(s, t, i);
		}
	}
	if (t->count == 0 && t->when_step != SAGA_NO_STEP)
		t->action = SAGA_EVALUATE;
}

/* ---- Rolling back. */

bool saga_has_to_undo(const struct saga *s, size_t step)
{
	const struct saga_step_def *d = &s->def->steps[step];
	const struct saga_step *st = &s->steps[step];

	if (!saga_command_is_set(&d->undo) || st->order == 0 || st->state == SAGA_STEP_UNDONE ||
	    st->state == SAGA_STEP_SKIPPED)
		return false;
	if (st->state == SAGA_STEP_DONE || st->phase == SAGA_UNDO)
		return true;
	if (d->undo_on == SAGA_UNDO_STARTED)
		return st->attempts[SAGA_RUN] > st->withheld[SAGA_RUN];
	return d->undo_on == SAGA_UNDO_MAYBE && (st->maybe_done || st->was_cut_short);
}

/* Returns true if a step that comes after this step is stuck, which blocks this step's undo. */
static bool is_undo_blocked(const struct saga *s, size_t step)
{
	for (size_t i = 0; i < s->def->count; i++)
		if (s->steps[i].state == SAGA_STEP_STUCK && saga_def_precedes(s->def, step, i))
			return true;
	return false;
}

/* Returns the most recently started step that can be undone now, or SAGA_NO_STEP. */
static size_t find_next_undo(struct saga *s, const struct step_counts *counts)
{
	uint32_t from = s->state == SAGA_ROLLING_BACK ? s->to_undo : s->started;

	while (from > 0 && !saga_has_to_undo(s, s->by_order[from - 1]))
		from--;
	if (s->state == SAGA_ROLLING_BACK)
		s->to_undo = from;
	for (; from > 0; from--) {
		size_t i = s->by_order[from - 1];

		if (saga_has_to_undo(s, i) && s->steps[i].state != SAGA_STEP_STUCK &&
		    (counts->stuck == 0 || !is_undo_blocked(s, i)))
			return i;
	}
	return SAGA_NO_STEP;
}

static void plan_next_undo(struct saga *s, struct saga_todo *t, int64_t now_ns,
                           const struct step_counts *counts)
{
	size_t i =
	    counts->stuck == 0 || s->def->continue_undo ? find_next_undo(s, counts) : SAGA_NO_STEP;

	if (i != SAGA_NO_STEP && s->steps[i].phase == SAGA_UNDO && s->steps[i].due_ns > now_ns)
		t->wake_ns = s->steps[i].due_ns;
	else if (i != SAGA_NO_STEP)
		start_attempt(s, t, i, SAGA_UNDO);
	else if (counts->stuck > 0)
		t->action = SAGA_STUCK;
	else
		add_todo_record(s, t, (struct saga_record){.kind = SAGA_FINISHED});
}

/* ---- Choosing the direction. */

#define OUT_OF_TIME span_str("\"the saga has timed out\"")

static void plan_rollback(struct saga *s, struct saga_todo *t, int64_t now_ns,
                          const struct step_counts *counts)
{
	if (counts->checks_due > 0)
		start_due_attempts(s, t, now_ns, true);
	if (counts->active > 0 || counts->checks_due > 0)
		return;
	/*
	 * The outcome of a step is unknown.  An operator must decide it before anything is undone.
	 */
	if (counts->stuck > s->state_counts[SAGA_STEP_STUCK][SAGA_UNDO]) {
		t->action = SAGA_STUCK;
		return;
	}
	if (s->state == SAGA_FORWARD)
		add_todo_record(s, t,
		                (struct saga_record){.kind = SAGA_UNDOING,
		                                     .step = s->failed_step,
		                                     .message = s->failed_step == SAGA_NO_STEP
		                                                    ? OUT_OF_TIME
		                                                    : (struct span){0}});
	plan_next_undo(s, t, now_ns, counts);
}

static void plan_forward(struct saga *s, struct saga_todo *t, int64_t now_ns,
                         const struct step_counts *counts)
{
	if (counts->settled == s->def->count && s->def->script) {
		t->action = SAGA_OPEN;
		return;
	}
	if (counts->settled == s->def->count) {
		add_todo_record(s, t,
		                (struct saga_record){.kind = SAGA_FINISHED, .committed = true});
		return;
	}
	end_wait_steps(s, t, now_ns);
	if (t->count > 0)
		return;
	/*
	 * If a step is stuck before the pivot, the operator may choose a rollback, so start only
	 * checks until then.
	 */
	start_due_attempts(s, t, now_ns, counts->stuck > 0 && !s->pivot_done);
	if (t->action == SAGA_WAIT && t->active == 0 && counts->stuck > 0 &&
	    t->wake_ns == INT64_MAX)
		t->action = SAGA_STUCK;
}

/*
 * An interrupted step does not block the script's other steps, because parallel steps may arrive in
 * another order when the script runs again.
 */
static void plan_own_step(struct saga *s, struct saga_todo *t, int64_t now_ns,
                          const struct step_counts *counts)
{
	const size_t i = s->own_step;

	if (counts->active > 0)
		return;
	if (i == SAGA_NO_STEP || saga_step_is_settled(s, i) || s->state != SAGA_FORWARD)
		t->action = SAGA_OPEN;
	else if (counts->stuck > 0)
		t->action = SAGA_STUCK;
	else if (s->steps[i].state == SAGA_STEP_WAITING)
		end_wait_steps(s, t, now_ns);
	else if (s->steps[i].due_ns > now_ns)
		t->wake_ns = s->steps[i].due_ns;
	else
		start_attempt(s, t, i, s->steps[i].phase);
}

void saga_next(struct saga *s, int64_t now_ns, struct saga_todo *ret)
{
	const struct step_counts counts = count_steps(s);
	const int64_t end_ns = find_saga_deadline(s);

	*ret = (struct saga_todo){.action = SAGA_WAIT,
	                          .records = s->next,
	                          .active = counts.active,
	                          .when_step = SAGA_NO_STEP,
	                          .wake_ns = INT64_MAX};
	if (saga_has_ended(s))
		ret->action = SAGA_OVER;
	else if (saga_is_queued(s))
		ret->action = SAGA_QUEUED;
	/* A step leaves the rollback to its wrapper, which has the variables of all steps. */
	else if (s->is_driven_by_script && saga_belongs_to_script(s))
		plan_own_step(s, ret, now_ns, &counts);
	else if (s->has_failed_command && counts.active == 0)
		ret->action = SAGA_STUCK;
	else if (s->state == SAGA_ROLLING_BACK || counts.failed > 0 ||
	         (now_ns >= end_ns && counts.settled < s->def->count))
		plan_rollback(s, ret, now_ns, &counts);
	else
		plan_forward(s, ret, now_ns, &counts);
	if (ret->action == SAGA_WAIT && end_ns < ret->wake_ns && end_ns > now_ns)
		ret->wake_ns = end_ns;
}

uint16_t saga_find_input_step(const struct saga *s, const struct saga_todo *todo)
{
	for (size_t i = 0; todo->action == SAGA_WRITE && i < todo->count; i++) {
		const struct saga_record *r = &todo->records[i];

		if (r->kind == SAGA_STARTED && r->phase == SAGA_RUN &&
		    s->def->steps[r->step].has_input)
			return r->step;
	}
	return SAGA_NO_STEP;
}
