#include "sagarun/run/dry_run.h"

#include <errno.h>
#include <string.h>

#include "sagarun/call/missing.h"

struct saga_simulation {
	struct saga *s;
	uint16_t step; /* The step that has the fault. */
	enum dry_run_fault fault;
	bool was_killed;
	int64_t now_ns;
	struct dry_run_result *ret;
	struct err *e;
};

static void deliver_all_signals(struct saga *s)
{
	for (size_t i = 0; i < s->def->count; i++)
		if (s->steps[i].state == SAGA_STEP_WAITING && s->def->steps[i].run.signal != NULL)
			s->steps[i].signalled = true;
}

static int apply_simulated_record(struct saga_simulation *p, struct saga_record r)
{
	r.time_ns = p->now_ns;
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
	return apply_simulated_record(p, r);
}

/* Lets an idle saga continue, by delivering its signals or else by advancing the clock. */
static void simulate_waiting(struct saga_simulation *p, int64_t wake_ns)
{
	if (saga_find_signal_step(p->s) == SAGA_NO_STEP)
		p->now_ns = wake_ns;
	else
		deliver_all_signals(p->s);
}

/* Applies a record from saga_next().  If the record starts an attempt, also ends that attempt. */
static int simulate_record(struct saga_simulation *p, const struct saga_record *r)
{
	if (apply_simulated_record(p, *r) < 0)
		return -1;
	return r->kind == SAGA_STARTED && p->s->steps[r->step].state == SAGA_STEP_ACTIVE
	           ? simulate_attempt_end(p, *r)
	           : 0;
}

static int simulate_saga(struct saga_simulation *p)
{
	struct saga_record next[SAGA_JOBS_MAX + 2];
	struct saga_todo todo;

	for (;;) {
		saga_next(p->s, p->now_ns, &todo);
		if (todo.action == SAGA_OVER || todo.action == SAGA_STUCK) {
			p->ret->end = todo.action;
			p->ret->state = p->s->state;
			return 0;
		}
		if (todo.action == SAGA_EVALUATE)
			p->s->conditions[todo.when_step] = SAGA_WHEN_TRUE;
		if (todo.action == SAGA_WAIT)
			simulate_waiting(p, todo.wake_ns);
		memcpy(next, todo.records, todo.count * sizeof(next[0]));
		for (size_t i = 0; i < todo.count; i++)
			if (simulate_record(p, &next[i]) < 0)
				return -1;
	}
}

int dry_run_with_fault(const struct saga_def *d, uint16_t step, enum dry_run_fault fault,
                       struct dry_run_result *ret, struct err *e)
{
	struct saga_simulation p = {.s = saga_new(d, span_str("drill")),
	                            .step = step,
	                            .fault = fault,
	                            .now_ns = 1,
	                            .ret = ret,
	                            .e = e};
	int r;

	if (p.s == NULL)
		return err_set(e, ENOMEM, "out of memory");
	*ret = (struct dry_run_result){0};
	r = apply_simulated_record(&p, (struct saga_record){.kind = SAGA_BEGUN});
	if (r == 0)
		r = simulate_saga(&p);
	saga_free(p.s);
	return r;
}
