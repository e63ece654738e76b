#include "sagarun/run/dry_run.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/array_grow.h"
#include "sagarun/call/missing.h"

/* An event of the baseline, which is the run without faults. */
struct baseline_event {
	/*
	 * The record to replay.  The baseline also uses the kind SAGA_SIGNALLED for two simulated
	 * events that are not journal records:
	 *
	 * - If r.attempt is 0, every step that is waiting for a signal receives its signal.
	 * - If r.attempt is 1, the `when` condition of step r.step is assumed to be true.
	 */
	struct saga_record r;
	size_t batch; /* Number of the batch of records from saga_next(), or 0 for other events. */
};

struct saga_simulation {
	struct saga *s;
	uint16_t step; /* The step that has the fault. */
	enum dry_run_fault fault;
	bool was_killed;
	int64_t now_ns;
	struct dry_run_result *ret;
	/* The baseline that is being recorded, or NULL during a run with a fault. */
	struct dry_run_baseline *recording;
	struct err *e;
};

struct dry_run_baseline {
	const struct saga_def *def;
	struct baseline_event *events;
	size_t count, room, batches;
	struct dry_run_result clean; /* Result of the run without faults. */
	/* For each step, the number of its start event from 1, or 0 if it never starts. */
	size_t *starts;
	struct saga *now; /* State of the saga after the first `at` events. */
	size_t at;
	bool done[SAGA_STEPS_MAX]; /* The steps that are done at that point. */
	struct saga *copy;         /* Working copy of the state for a dry run. */
};

static void deliver_all_signals(struct saga *s)
{
	for (size_t i = 0; i < s->def->count; i++)
		if (s->steps[i].state == SAGA_STEP_WAITING && s->def->steps[i].run.signal != NULL)
			s->steps[i].signalled = true;
}

static int add_baseline_event(struct dry_run_baseline *c, const struct saga_record *r, size_t batch,
                              struct err *e)
{
	if (c->count == c->room) {
		size_t room = c->room == 0 ? 64 : 2 * c->room;
		bool failed = false;

		c->events = array_grow(c->events, c->room, room, sizeof(*c->events), &failed);
		if (failed)
			return err_set(e, ENOMEM, "out of memory");
		c->room = room;
	}
	c->events[c->count++] = (struct baseline_event){*r, batch};
	if (r->kind == SAGA_STARTED && c->starts[r->step] == 0)
		c->starts[r->step] = c->count;
	return 0;
}

static int apply_simulated_record(struct saga_simulation *p, struct saga_record r, size_t batch)
{
	r.time_ns = p->now_ns;
	if (p->recording != NULL && add_baseline_event(p->recording, &r, batch, p->e) < 0)
		return -1;
	return saga_apply(p->s, &r, p->e);
}

/* Sets the outcome of an attempt of the faulty step. */
static void inject_step_fault(struct saga_simulation *p, struct saga_record *r)
{
	if (p->fault == DRY_RUN_FAILS) {
		r->status = 1;
		return;
	}
	p->ret->done[r->step] = true;
	if (p->fault == DRY_RUN_UNKNOWN)
		r->why = SAGA_TIMEOUT;
	else if (!p->was_killed)
		r->why = SAGA_LOST;
	p->was_killed = true;
}

static int simulate_attempt_end(struct saga_simulation *p, struct saga_record r)
{
	const struct saga_step_def *d = &p->s->def->steps[r.step];

	r.kind = SAGA_ENDED;
	if (r.phase == SAGA_CHECK) {
		r.status = !p->ret->done[r.step];
	} else if (r.phase == SAGA_UNDO && !p->s->steps[r.step].is_confirmed &&
	           missing_blocks_undo(d)) {
		r.why = SAGA_NO_OUTPUT;
	} else if (r.phase == SAGA_UNDO) {
		p->ret->done[r.step] = false;
		p->ret->undone[p->ret->undone_count++] = r.step;
	} else if (r.step == p->step) {
		inject_step_fault(p, &r);
	} else {
		p->ret->done[r.step] = true;
	}
	r.result = r.status == 0 && r.why == SAGA_EXIT ? SAGA_OK
	                                               : saga_classify(d, r.phase, r.why, r.status);
	return apply_simulated_record(p, r, 0);
}

/* Makes the `when` of a step evaluate to true. */
static int assume_when_true(struct saga_simulation *p, uint16_t step)
{
	const struct saga_record r = {.kind = SAGA_SIGNALLED, .step = step, .attempt = 1};

	p->s->conditions[step] = SAGA_WHEN_TRUE;
	return p->recording != NULL ? add_baseline_event(p->recording, &r, 0, p->e) : 0;
}

/* Lets an idle saga continue, by delivering its signals or else by advancing the clock. */
static int simulate_waiting(struct saga_simulation *p, int64_t wake_ns)
{
	const struct saga_record r = {.kind = SAGA_SIGNALLED, .time_ns = p->now_ns};

	if (saga_find_signal_step(p->s) == SAGA_NO_STEP) {
		p->now_ns = wake_ns;
		return 0;
	}
	deliver_all_signals(p->s);
	return p->recording != NULL ? add_baseline_event(p->recording, &r, 0, p->e) : 0;
}

/* Applies a record from saga_next().  If the record starts an attempt, also ends that attempt. */
static int simulate_record(struct saga_simulation *p, const struct saga_record *r, size_t batch)
{
	if (apply_simulated_record(p, *r, batch) < 0)
		return -1;
	return r->kind == SAGA_STARTED && p->s->steps[r->step].state == SAGA_STEP_ACTIVE
	           ? simulate_attempt_end(p, *r)
	           : 0;
}

static int simulate_saga(struct saga_simulation *p)
{
	struct saga_record next[SAGA_JOBS_MAX + 2];
	struct saga_todo todo;

	for (size_t batch = 1;; batch++) {
		saga_next(p->s, p->now_ns, &todo);
		if (todo.action == SAGA_OVER || todo.action == SAGA_STUCK) {
			p->ret->end = todo.action;
			p->ret->state = p->s->state;
			return 0;
		}
		if (todo.action == SAGA_EVALUATE && assume_when_true(p, todo.when_step) < 0)
			return -1;
		if (todo.action == SAGA_WAIT && simulate_waiting(p, todo.wake_ns) < 0)
			return -1;
		memcpy(next, todo.records, todo.count * sizeof(next[0]));
		for (size_t i = 0; i < todo.count; i++)
			if (simulate_record(p, &next[i], batch) < 0)
				return -1;
	}
}

/* ---- The baseline. */

static struct saga *new_simulated_saga(const struct saga_def *d, struct err *e)
{
	struct saga *s = saga_new(d, span_str("drill"));

	if (s == NULL)
		err_set(e, ENOMEM, "out of memory");
	return s;
}

void dry_run_baseline_free(struct dry_run_baseline *c)
{
	if (c == NULL)
		return;
	saga_free(c->now);
	saga_free(c->copy);
	free(c->events);
	free(c->starts);
	free(c);
}

static int record_baseline(struct dry_run_baseline *c, struct err *e)
{
	struct saga_simulation p = {.s = c->copy,
	                            .step = SAGA_NO_STEP,
	                            .now_ns = 1,
	                            .ret = &c->clean,
	                            .recording = c,
	                            .e = e};

	return apply_simulated_record(&p, (struct saga_record){.kind = SAGA_BEGUN}, 0) < 0
	           ? -1
	           : simulate_saga(&p);
}

struct dry_run_baseline *dry_run_baseline_new(const struct saga_def *d, struct err *e)
{
	struct dry_run_baseline *c = calloc(1, sizeof(*c));

	if (c != NULL)
		c->starts = calloc(d->count, sizeof(*c->starts));
	if (c == NULL || c->starts == NULL) {
		err_set(e, ENOMEM, "out of memory");
		dry_run_baseline_free(c);
		return NULL;
	}
	c->def = d;
	c->now = new_simulated_saga(d, e);
	c->copy = c->now != NULL ? new_simulated_saga(d, e) : NULL;
	if (c->copy != NULL && record_baseline(c, e) == 0)
		return c;
	dry_run_baseline_free(c);
	return NULL;
}

/* Sets c->now to the state after the first `at` events of the baseline. */
static int seek_baseline(struct dry_run_baseline *c, size_t at, struct err *e)
{
	if (at < c->at) {
		saga_free(c->now);
		c->now = new_simulated_saga(c->def, e);
		if (c->now == NULL)
			return -1;
		c->at = 0;
		memset(c->done, 0, sizeof(c->done));
	}
	for (; c->at < at; c->at++) {
		const struct saga_record *r = &c->events[c->at].r;

		if (r->kind == SAGA_SIGNALLED && r->attempt > 0)
			c->now->conditions[r->step] = SAGA_WHEN_TRUE;
		else if (r->kind == SAGA_SIGNALLED)
			deliver_all_signals(c->now);
		else if (saga_apply(c->now, r, e) < 0)
			return -1;
		if (r->kind == SAGA_ENDED && c->events[c->at].batch == 0)
			c->done[r->step] = true;
	}
	return 0;
}

int dry_run_with_fault(struct dry_run_baseline *c, uint16_t step, enum dry_run_fault fault,
                       struct dry_run_result *ret, struct err *e)
{
	size_t at = c->starts[step];
	struct saga_simulation p = {.s = c->copy, .step = step, .fault = fault, .ret = ret, .e = e};

	*ret = c->clean;
	if (at == 0)
		return 0;
	if (seek_baseline(c, at - 1, e) < 0)
		return -1;
	saga_copy(c->copy, c->now);
	*ret = (struct dry_run_result){.end = SAGA_OVER};
	memcpy(ret->done, c->done, sizeof(ret->done));
	p.now_ns = c->events[at - 1].r.time_ns;
	/* Also start the steps that the baseline started in the same batch as the faulty step. */
	for (size_t i = at - 1; i < c->count; i++) {
		const struct baseline_event *ev = &c->events[i];

		if (ev->batch > c->events[at - 1].batch)
			break;
		if (ev->batch > 0 && simulate_record(&p, &ev->r, 0) < 0)
			return -1;
	}
	return simulate_saga(&p);
}
