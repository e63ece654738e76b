/*
 * saga: runs random sagas with random outcomes against a simulated world that tracks effects.
 *
 * The world executes what the records say.  Steps are idempotent, so each effect exists once or not
 * at all.  The outcome of each attempt, whether it had an effect, and the times at which all
 * processes are killed are random.  The state machine sees only the records, and the test checks
 * its guarantees against the effects.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/buf.h"
#include "sagarun/state/saga.h"
#include "seeded.h"

#define STEPS   UINT64_C(12)
#define RECORDS 20000u
#define S       INT64_C(1000000000)

/* The probability of each fault.  If undos keep failing, only an operator can end the saga. */
struct luck {
	unsigned fail, temp, unknown, kill, undo_fails; /* percent */
};

struct saga_world {
	struct saga_def *def;
	struct saga *s;
	struct luck luck;
	uint64_t rand;
	int64_t now_ns;
	bool done[STEPS];      /* the step's effect exists */
	bool was[STEPS];       /* the effect has existed at some time */
	bool pivoted;          /* the pivot's effect has existed */
	bool left_out[STEPS];  /* the step's `when` condition is false */
	unsigned maybe[STEPS]; /* attempts of a `once` step with an unknown outcome */
	struct saga_record *journal;
	size_t records;
	size_t turned; /* the number of operator decisions */
};

static bool chance(struct saga_world *w, unsigned percent)
{
	return seeded_below(&w->rand, 100) < percent;
}

/* ---- A definition. */

static void put_step(struct saga_world *w, struct buf *b, unsigned i, unsigned pivot)
{
	bool first = true;

	buf_printf(b, "%s{\"id\":\"s%u\"", i > 0 ? "," : "", i);
	w->left_out[i] = chance(w, 10);
	if (w->left_out[i] || chance(w, 5))
		buf_add_str(b, ",\"when\":\"x\"");
	if (chance(w, 80)) {
		buf_add_str(b, ",\"needs\":[");
		for (unsigned k = 0; k < i; k++)
			if (chance(w, 25)) {
				buf_printf(b, "%s\"s%u\"", first ? "" : ",", k);
				first = false;
			}
		buf_add_char(b, ']');
	}
	if (i != pivot && chance(w, 10)) {
		buf_printf(b, ",\"wait\":{%s}}",
		           chance(w, 50) ? "\"signal\":\"go\"" : "\"for\":\"10s\"");
		return;
	}
	buf_add_str(b, ",\"run\":\"x\"");
	if (i == pivot)
		buf_add_str(b, ",\"pivot\":true");
	else if (chance(w, 85))
		buf_add_str(b, ",\"undo\":\"u\"");
	if (chance(w, 30))
		buf_add_str(b, ",\"check\":\"c\"");
	if (chance(w, 20))
		buf_printf(b, ",\"once\":true,\"on_unknown\":\"%s\"",
		           chance(w, 50) ? "undo" : "stop");
	buf_printf(b, ",\"retry\":{\"max\":%u}}", (unsigned)seeded_below(&w->rand, 4));
}

static void define(struct saga_world *w)
{
	unsigned count = 1 + (unsigned)seeded_below(&w->rand, STEPS);
	unsigned pivot = (unsigned)seeded_below(&w->rand, 2 * STEPS);
	struct buf b = {0};
	struct err e;

	buf_printf(&b, "{\"saga\":\"random\",\"jobs\":%u,",
	           1 + (unsigned)seeded_below(&w->rand, 5));
	if (chance(w, 20))
		buf_add_str(&b, "\"timeout\":\"1m\",");
	if (chance(w, 30))
		buf_add_str(&b, "\"undo_failure\":\"continue\",");
	buf_add_str(&b, "\"steps\":[");
	for (unsigned i = 0; i < count; i++)
		put_step(w, &b, i, pivot);
	buf_add_str(&b, "]}");
	w->def = saga_def_parse((struct span){b.data, b.len}, &e);
	if (w->def == NULL)
		fail_msg("%.*s: %s", (int)b.len, b.data, e.msg);
	buf_done(&b);
}

/* ---- The journal. */

static void record(struct saga_world *w, struct saga_record r)
{
	struct err e;

	assert_true(w->records < RECORDS);
	w->now_ns += (int64_t)seeded_below(&w->rand, 1000000);
	r.time_ns = w->now_ns;
	r.seq = w->records + 1;
	w->journal[w->records++] = r;
	if (saga_apply(w->s, &r, &e) < 0) {
		for (size_t i = 0; i < w->def->count; i++)
			print_message(
			    "%zu pivot %d once %d/%d check %d: state %d phase %d maybe %d why %d "
			    "status %d order %u\n",
			    i, w->def->steps[i].pivot, w->def->steps[i].once,
			    w->def->steps[i].undo_if_unknown, w->def->steps[i].check.argv != NULL,
			    w->s->steps[i].state, w->s->steps[i].phase, w->s->steps[i].maybe_done,
			    w->s->steps[i].why, w->s->steps[i].status, w->s->steps[i].order);
		fail_msg("%s", e.msg);
	}
}

/* ---- The preconditions for starting and for undoing a step. */

static void check_start(struct saga_world *w, const struct saga_record *r)
{
	const struct saga_step_def *d = &w->def->steps[r->step];

	if (r->phase == SAGA_CHECK)
		return;
	assert_false(w->left_out[r->step] && d->when != NULL);
	for (size_t i = 0; i < w->def->count; i++) {
		enum saga_step_state other = w->s->steps[i].state;

		if (r->phase == SAGA_RUN && saga_def_precedes(w->def, i, r->step))
			assert_true(w->done[i] || other == SAGA_STEP_SKIPPED);
		/*
		 * Each dependent step was undone first, unless it has no undo or an operator
		 * skipped it.
		 */
		if (r->phase == SAGA_UNDO && saga_def_precedes(w->def, r->step, i) &&
		    w->def->steps[i].undo.argv != NULL)
			assert_true(!w->done[i] || other == SAGA_STEP_SKIPPED);
	}
	if (r->phase == SAGA_UNDO)
		assert_false(w->pivoted);
	if (r->phase == SAGA_RUN && d->once)
		assert_int_equal(w->maybe[r->step], 0);
}

/* A waiting step takes effect when it succeeds. */
static void check_end_of_wait(struct saga_world *w, const struct saga_record *r)
{
	const struct saga_step *st = &w->s->steps[r->step];

	assert_int_equal(st->state, SAGA_STEP_WAITING);
	assert_int_equal(r->result, SAGA_OK);
	assert_true(st->signalled || w->now_ns >= st->due_ns);
	w->done[r->step] = true;
}

static void set_done(struct saga_world *w, size_t step, bool done)
{
	w->done[step] = done;
	w->was[step] |= done;
	w->pivoted |= done && w->def->steps[step].pivot;
}

/* ---- The end of an attempt. */

static struct saga_record end_of(const struct saga_step *st, size_t step)
{
	return (struct saga_record){.kind = SAGA_ENDED,
	                            .step = (uint16_t)step,
	                            .phase = st->phase,
	                            .attempt = st->attempts[st->phase]};
}

static void end_run(struct saga_world *w, size_t step, struct saga_record *r)
{
	r->why = SAGA_EXIT;
	if (chance(w, w->luck.fail)) {
		r->status = 1;
	} else if (chance(w, w->luck.temp)) {
		r->status = 75;
	} else if (chance(w, w->luck.unknown)) {
		r->why = chance(w, 50) ? SAGA_TIMEOUT : SAGA_SIGNAL;
		set_done(w, step, w->done[step] || chance(w, 50));
		w->maybe[step]++;
	} else {
		set_done(w, step, true);
	}
	/* The service is idempotent, so the repeat of a completed step succeeds. */
	if (r->why == SAGA_EXIT && w->done[step])
		r->status = 0;
}

static void end_attempt(struct saga_world *w, size_t step, bool killed)
{
	struct saga_record r = end_of(&w->s->steps[step], step);

	if (killed) {
		r.why = SAGA_LOST;
		if (r.phase == SAGA_RUN) {
			set_done(w, step, w->done[step] || chance(w, 50));
			w->maybe[step]++;
		} else if (r.phase == SAGA_UNDO) {
			w->done[step] &= chance(w, 50);
		}
	} else if (r.phase == SAGA_RUN) {
		end_run(w, step, &r);
	} else if (r.phase == SAGA_CHECK) {
		r.status = chance(w, w->luck.undo_fails) ? 2 : !w->done[step];
		if (r.status == 1)
			w->maybe[step] = 0;
	} else if (chance(w, w->luck.undo_fails)) {
		r.status = 9;
	} else {
		w->done[step] = false;
	}
	r.result = saga_classify(&w->def->steps[step], r.phase, r.why, r.status);
	record(w, r);
}

/* Ends one random running attempt, or kills all running attempts at once. */
static void end_some(struct saga_world *w)
{
	bool kill = chance(w, w->luck.kill);
	size_t active = 0;
	size_t chosen;

	for (size_t i = 0; i < w->def->count; i++)
		active += w->s->steps[i].state == SAGA_STEP_ACTIVE;
	chosen = seeded_below(&w->rand, active);
	for (size_t i = 0; i < w->def->count; i++)
		if (w->s->steps[i].state == SAGA_STEP_ACTIVE && (chosen-- == 0 || kill))
			end_attempt(w, i, kill);
}

/* ---- An operator who inspects the effects and reports them correctly. */

static void rule(struct saga_world *w)
{
	struct saga_record r = {.kind = SAGA_RULED};
	struct err e;

	for (size_t i = 0; i < w->def->count; i++) {
		const struct saga_step *st = &w->s->steps[i];
		bool undo = st->phase == SAGA_UNDO;

		if (st->state != SAGA_STEP_STUCK)
			continue;
		r.step = (uint16_t)i;
		r.verdict = w->done[i] != undo ? SAGA_VERDICT_DONE : SAGA_VERDICT_RETRY;
		if (!undo && !w->done[i] && !w->s->pivot_done && chance(w, 50))
			r.verdict = SAGA_VERDICT_FAIL;
		else if (chance(w, 10))
			r.verdict = SAGA_VERDICT_SKIP;
		if (saga_check_verdict(w->s, r.step, r.verdict, &e) < 0)
			fail_msg("%s", e.msg);
		w->maybe[i] = 0;
		w->pivoted &= r.verdict != SAGA_VERDICT_SKIP || !w->def->steps[i].pivot;
		w->turned++;
		record(w, r);
		return;
	}
	fail_msg("stuck, and nothing to say");
}

/* ---- Checks after the saga has ended. */

static void check_end(struct saga_world *w)
{
	for (size_t i = 0; i < w->def->count; i++) {
		bool skipped = w->s->steps[i].state == SAGA_STEP_SKIPPED;

		if (w->s->state == SAGA_COMMITTED)
			assert_true(w->done[i] || skipped);
		else if (w->def->steps[i].undo.argv != NULL)
			assert_true(!w->done[i] || skipped);
	}
	assert_true(w->s->state == SAGA_COMMITTED || !w->pivoted);
}

/* Checks that replaying the journal gives the same state. */
static void check_replay(const struct saga_world *w)
{
	struct saga *again = saga_new(w->def, span_str("id"));
	struct err e;

	for (size_t i = 0; i < w->records; i++)
		assert_int_equal(saga_apply(again, &w->journal[i], &e), 0);
	assert_memory_equal(again->steps, w->s->steps, w->def->count * sizeof(*again->steps));
	assert_int_equal(again->state, w->s->state);
	saga_free(again);
}

static enum saga_state run_random_saga(struct saga_world *w)
{
	struct saga_todo todo;
	struct err e;
	enum saga_state way;

	define(w);
	w->s = saga_new(w->def, span_str("id"));
	w->now_ns = S;
	record(w, (struct saga_record){.kind = SAGA_BEGUN});
	for (;;) {
		struct saga_record next[SAGA_JOBS_MAX + 2];

		saga_next(w->s, w->now_ns, &todo);
		if (todo.action == SAGA_OVER)
			break;
		memcpy(next, todo.records, todo.count * sizeof(next[0]));
		for (size_t i = 0; i < todo.count; i++) {
			if (next[i].kind == SAGA_STARTED)
				check_start(w, &next[i]);
			else if (next[i].kind == SAGA_ENDED)
				check_end_of_wait(w, &next[i]);
			record(w, next[i]);
		}
		if (todo.action == SAGA_STUCK) {
			rule(w);
		} else if (todo.action == SAGA_EVALUATE) {
			w->s->conditions[todo.when_step] =
			    w->left_out[todo.when_step] ? SAGA_WHEN_FALSE : SAGA_WHEN_TRUE;
		} else if (todo.action == SAGA_WAIT && todo.active == 0) {
			if (todo.wake_ns == INT64_MAX)
				record(w, (struct saga_record){.kind = SAGA_SIGNALLED,
				                               .name = {"\"go\"", 4}});
			else
				w->now_ns = todo.wake_ns;
		} else if (todo.action == SAGA_WAIT) {
			assert_true(todo.active <= w->def->jobs);
			end_some(w);
		}
		if (chance(w, 1) && w->s->state == SAGA_FORWARD && saga_check_abort(w->s, &e) == 0)
			record(w, (struct saga_record){.kind = SAGA_UNDOING, .step = SAGA_NO_STEP});
	}
	check_end(w);
	check_replay(w);
	way = w->s->state;
	saga_free(w->s);
	saga_def_free(w->def);
	return way;
}

static void a_saga_either_applies_or_undoes_all_effects(void **state)
{
	static const struct luck lucks[] = {
	    {0, 0, 0, 0, 0},   {5, 5, 5, 2, 5},   {2, 20, 20, 10, 30},
	    {10, 0, 0, 30, 0}, {0, 0, 40, 0, 60},
	};
	struct saga_record *journal = calloc(RECORDS, sizeof(*journal));
	unsigned ends[SAGA_ROLLED_BACK + 1] = {0};
	uint64_t rand = seeded();
	size_t people = 0;

	(void)state;
	for (unsigned i = 0; i < seeded_rounds(20000); i++) {
		struct saga_world w = {.rand = seeded_next(&rand),
		                       .luck = lucks[i % (sizeof(lucks) / sizeof(lucks[0]))],
		                       .journal = journal};

		ends[run_random_saga(&w)]++;
		people += w.turned;
	}
	print_message("committed %u, undone %u, words of people %zu\n", ends[SAGA_COMMITTED],
	              ends[SAGA_ROLLED_BACK], people);
	assert_true(ends[SAGA_COMMITTED] > 0 && ends[SAGA_ROLLED_BACK] > 0 && people > 0);
	free(journal);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(a_saga_either_applies_or_undoes_all_effects),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
