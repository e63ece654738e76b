/*
 * sagarun_power: records the I/O of branching sagas of ten steps, and simulates a power loss at any
 * point.  The saga is then run to its end in each disk image that the loss could leave.
 *
 * The effects of the steps are external and survive the loss.  They must show that a step whose
 * outcome was on disk did not run again, that no effect is duplicated, left over or missing, and
 * that the order was right.  The failing step, if any, and the order in which parallel steps end
 * are random.
 */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/buf.h"
#include "evlog_power.h"
#include "os/clock.h"
#include "sagarun/journal/journal.h"
#include "seeded.h"

#define STEPS 10

/* The dependencies of the steps a to j. */
static const char *const needs[STEPS] = {"", "a", "a", "a", "b", "c", "ef", "d", "gh", "i"};

struct power_world {
	struct record_io *r; /* NULL after the power loss */
	uint64_t rand;
	size_t fails; /* the step that fails, or STEPS for no failure */
	bool there[STEPS];
	bool ended[2][STEPS]; /* the outcome of the run [0] or undo [1] was on disk */
};

/* ---- The simulated services.  They are idempotent: a second call changes nothing. */

static int apply(struct power_world *w, size_t step, struct err *e)
{
	for (const char *n = needs[step]; *n != '\0'; n++)
		if (!w->there[*n - 'a'])
			return err_set(e, EIO, "step %zu came before %d", step, *n - 'a');
	w->there[step] = true;
	return 0;
}

static int take_back(struct power_world *w, size_t step, struct err *e)
{
	for (size_t i = 0; i < STEPS; i++)
		if (w->there[i] && strchr(needs[i], (int)('a' + step)) != NULL)
			return err_set(e, EIO, "step %zu was undone before %zu", step, i);
	w->there[step] = false;
	return 0;
}

/* Returns 1 if the call succeeded, 0 if the step failed, and -1 if a rule was violated. */
static int call_target(struct power_world *w, size_t step, bool undo, struct err *e)
{
	if (w->ended[undo][step])
		return err_set(e, EIO, "step %zu was %s again", step, undo ? "undone" : "run");
	if (step == w->fails && !undo)
		return 0;
	return (undo ? take_back(w, step, e) : apply(w, step, e)) < 0 ? -1 : 1;
}

/* ---- A runner without processes. */

static int end_one(struct saga_journal *j, struct power_world *w, struct saga_record end,
                   struct err *e)
{
	const char *what = end.phase == SAGA_UNDO ? "undo" : "run";
	int done = call_target(w, end.step, end.phase == SAGA_UNDO, e);

	if (done < 0)
		return -1;
	if (w->r != NULL)
		record_io_mark(w->r, "%s %u", what, end.step);
	end.kind = SAGA_ENDED;
	end.status = !done;
	end.result = done ? SAGA_OK : SAGA_FAIL;
	if (journal_end_attempt(j, &end, e) < 0 || journal_read(j, e) < 0)
		return -1;
	if (w->r != NULL)
		record_io_mark(w->r, "ended %s %u", what, end.step);
	return 0;
}

static int carry_on(struct saga_journal *j, struct power_world *w, struct err *e)
{
	struct saga_record running[STEPS];
	size_t count = 0;

	for (;;) {
		struct saga_record next[SAGA_JOBS_MAX + 2];
		struct saga_todo todo;
		size_t one;

		saga_next(j->saga, clock_wall_ns(), &todo);
		if (todo.action == SAGA_OVER)
			return 0;
		memcpy(next, todo.records, todo.count * sizeof(next[0]));
		if (todo.count > 0 && journal_append_and_sync(j, next, todo.count, e) != 1)
			return err_set(e, EIO, "somebody else writes");
		for (size_t i = 0; i < todo.count; i++)
			if (next[i].kind == SAGA_STARTED)
				running[count++] = next[i];
		if (count == 0 && todo.count == 0)
			return err_set(e, EIO, "it does not go on");
		if (count == 0)
			continue;
		one = seeded_below(&w->rand, count);
		if (end_one(j, w, running[one], e) < 0)
			return -1;
		running[one] = running[--count];
	}
}

/* ---- After the power loss. */

/* Checks that the journal has a record of each call that was made, and of each synced outcome. */
static int check_marks(const struct record_image *im, const struct saga_journal *j,
                       struct power_world *w, struct err *e)
{
	for (size_t i = 0; i < im->n_marks; i++) {
		const char *mark = im->marks[i];
		bool ended = mark[0] == 'e';
		bool undo = mark[ended ? 6 : 0] == 'u';
		enum saga_phase phase = undo ? SAGA_UNDO : SAGA_RUN;
		size_t step = strtoul(strrchr(mark, ' ') + 1, NULL, 10);
		const struct saga_step *st = j->def != NULL ? &j->saga->steps[step] : NULL;

		if (mark[0] == 'f') {
			w->fails = step;
			continue;
		}
		if (st == NULL || st->attempts[phase] == 0)
			return err_set(e, EIO, "'%s' has no record", mark);
		if (ended && st->state == SAGA_STEP_ACTIVE && st->phase == phase)
			return err_set(e, EIO, "'%s' was forgotten", mark);
		if (!ended && call_target(w, step, undo, e) < 0)
			return -1;
		if (ended)
			w->ended[undo][step] = true;
	}
	return 0;
}

/* Records an unknown outcome for each attempt that was running at the power loss. */
static int end_lost(struct saga_journal *j, struct err *e)
{
	for (uint16_t i = 0; i < STEPS; i++) {
		const struct saga_step *st = &j->saga->steps[i];
		struct saga_record end = {.kind = SAGA_ENDED,
		                          .step = i,
		                          .phase = st->phase,
		                          .attempt = st->attempts[st->phase],
		                          .result = SAGA_UNKNOWN,
		                          .why = SAGA_LOST};

		if (st->state == SAGA_STEP_ACTIVE && journal_end_attempt(j, &end, e) < 0)
			return -1;
	}
	return journal_read(j, e) < 0 ? -1 : 0;
}

static int check_end(const struct power_world *w, struct err *e)
{
	for (size_t i = 0; i < STEPS; i++)
		if (w->there[i] != (w->fails == STEPS))
			return err_set(e, EIO, "step %zu is %s", i,
			               w->there[i] ? "left" : "missing");
	return 0;
}

static int check_image(const struct record_image *im, void *arg, struct err *e)
{
	struct power_world w = {.rand = im->crash};
	struct saga_journal j = {0};
	char path[400];
	struct evlog *s;
	int r;

	(void)arg;
	snprintf(path, sizeof(path), "%s/" POWER_STORE, im->dir);
	s = check_open(path, NULL, e);
	if (s == NULL)
		return -1;
	journal_init(&j, s, "one");
	r = journal_read(&j, e) < 0 ? -1 : 0;
	if (r == 0)
		r = check_marks(im, &j, &w, e);
	if (r == 0 && j.def != NULL) {
		r = end_lost(&j, e);
		if (r == 0)
			r = carry_on(&j, &w, e);
		if (r == 0)
			r = check_end(&w, e);
	}
	journal_done(&j);
	evlog_close(s);
	return r;
}

/* ---- The saga whose I/O is recorded. */

static void define(struct buf *b)
{
	buf_add_str(b, "{\"saga\":\"s\",\"steps\":[");
	for (size_t i = 0; i < STEPS; i++) {
		buf_printf(b, "%s{\"id\":\"%c\",\"run\":\"x\",\"undo\":\"x\",\"needs\":[",
		           i > 0 ? "," : "", (char)('a' + i));
		for (const char *n = needs[i]; *n != '\0'; n++)
			buf_printf(b, "%s\"%c\"", n > needs[i] ? "," : "", *n);
		buf_add_str(b, "]}");
	}
	buf_add_str(b, "]}");
}

static void lose_power(uint64_t *rand)
{
	struct power p = power_begin(EVLOG_SEGMENT_MIN, "a b");
	size_t fails = seeded_below(rand, 2) == 0 ? STEPS : seeded_below(rand, STEPS);
	struct power_world w = {.rand = seeded_next(rand), .fails = fails};
	struct saga_record begun = {.token = 1, .params = {"{}", 2}, .dir = {"\"/\"", 3}};
	struct saga_journal j;
	struct buf b = {0};

	define(&b);
	begun.definition = (struct span){b.data, b.len};
	p.o.max_images /= 4; /* each image runs a whole saga */
	p.o.seed = seeded_next(rand);
	power_record(&p, NULL);
	power_open(&p);
	w.r = p.r;
	record_io_mark(p.r, "fails %zu", fails);
	journal_init(&j, p.s, "one");
	power_must(&p, journal_read(&j, &p.e));
	assert_int_equal(journal_begin(&j, &begun, &p.e), 1);
	power_must(&p, carry_on(&j, &w, &p.e));
	power_must(&p, check_end(&w, &p.e));
	journal_done(&j);
	buf_done(&b);
	power_end(&p, check_image);
}

static void a_saga_finishes_correctly_after_a_power_loss(void **state)
{
	uint64_t rand = seeded();

	(void)state;
	for (unsigned i = seeded_rounds(4); i > 0; i--)
		lose_power(&rand);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
	    cmocka_unit_test(a_saga_finishes_correctly_after_a_power_loss),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
