/*
 * run: simulates many callers of one command on a minimal store, and checks the guarantees of
 * dcache(1).
 *
 * At each step a random caller advances.  Commands fail, leaders are killed, results are removed,
 * and the store becomes unreachable.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "assert_range.h"
#include "dcache/run.h"
#include "seeded.h"

#define ROUNDS  3000
#define CALLERS 6
#define STEPS   400
#define TTL     1000
#define STALE   5000

/* ---- The simulation. */

struct made_answer {
	bool is_there;
	int number; /* the serial number of the result */
	int64_t at_ns;
};

struct caller {
	struct run_state state;
	struct run_event event;
	enum run_action action;
	struct made_answer read; /* the result that was read last */
	int64_t asked_ns;
	bool is_done;
};

struct callers_world {
	uint64_t rand;
	int64_t now_ns;
	struct made_answer answer, note;
	int leader;  /* -1 if no caller holds the lease */
	int next;    /* the number of the next result */
	int removed; /* results up to this number were removed */
	int running; /* the number of commands that leaders are running */
	bool is_away;
	struct caller callers[CALLERS];
};

static void step_caller(struct callers_world *w, struct caller *c)
{
	c->event.now_ns = w->now_ns;
	c->event.random = (uint32_t)seeded_next(&w->rand);
	c->action = run_next_action(&c->state, &c->event);
}

static void tell_caller(struct caller *c, enum run_event_kind kind, const struct made_answer *m,
                        int64_t now_ns)
{
	c->event = (struct run_event){.kind = kind, .took_ns = 100};
	if (m != NULL)
		c->event.age_ns = now_ns - m->at_ns;
}

static void end_command(struct callers_world *w, struct caller *c, int self, bool leads)
{
	bool passes_doctor = seeded_below(&w->rand, 3) > 0;

	w->now_ns += (int64_t)seeded_below(&w->rand, 200);
	if (leads && w->leader == self) {
		if (passes_doctor)
			w->answer = (struct made_answer){true, w->next++, w->now_ns};
		else
			w->note = (struct made_answer){true, 0, w->now_ns};
		w->leader = -1;
	}
	tell_caller(c, passes_doctor ? RUN_SUCCEEDED : RUN_FAILED, NULL, 0);
}

/* Performs the caller's action on the simulated store or command, and sets its next event. */
static void serve_caller(struct callers_world *w, int self)
{
	struct caller *c = &w->callers[self];

	if (w->is_away && c->action < RUN_COMPUTE) {
		tell_caller(c, RUN_STORE_ERROR, NULL, 0);
		return;
	}
	switch (c->action) {
	case RUN_READ:
		c->read = w->answer;
		tell_caller(c, w->answer.is_there ? RUN_FOUND : RUN_ABSENT, &w->answer, w->now_ns);
		break;
	case RUN_ACQUIRE:
		if (w->leader < 0)
			w->leader = self;
		tell_caller(c, w->leader == self ? RUN_ACQUIRED : RUN_LEASE_BUSY, NULL, 0);
		break;
	case RUN_WAIT:
		tell_caller(c, RUN_CHANGED, NULL, 0);
		break;
	case RUN_READ_NOTE:
		tell_caller(c, w->note.is_there ? RUN_HOLDER_FAILED : RUN_ABSENT, &w->note,
		            w->now_ns);
		break;
	default:
		/* Only the leader may compute a result. */
		if (c->action == RUN_COMPUTE) {
			assert_int_equal(w->leader, self);
			/*
			 * The leader must not recompute a result that its predecessor has just
			 * stored.
			 */
			assert_true(!w->answer.is_there || w->answer.number == c->read.number);
		}
		end_command(w, c, self, c->action == RUN_COMPUTE);
	}
}

/* ---- The invariants. */

static void judge_end(const struct callers_world *w, const struct caller *c)
{
	const struct run_rules *r = &c->state.rules;
	int64_t age_ns = w->now_ns - c->read.at_ns;
	bool is_for_us = c->read.at_ns > c->asked_ns;

	switch (c->action) {
	case RUN_SERVE:
		assert_true(c->read.is_there);
		assert_true(age_ns < r->ttl_ns || is_for_us);
		break;
	case RUN_SERVE_EARLY:
		assert_true(r->early && c->read.is_there);
		assert_true(age_ns < r->ttl_ns + r->stale_ns);
		break;
	case RUN_SERVE_STALE:
		assert_true(c->read.is_there);
		assert_true(age_ns < r->ttl_ns + r->stale_ns || is_for_us);
		/* The result was read again after the failure, unless the store is unreachable. */
		assert_true(c->read.number > w->removed || w->is_away);
		break;
	case RUN_END:
		assert_true(r->background);
		break;
	default:
		assert_true(c->action == RUN_SHOW || c->action == RUN_SHOW_NOTE);
	}
}

static void begin_caller(struct callers_world *w, struct caller *c)
{
	static const int64_t ttls[] = {0, TTL / 2, TTL};

	*c = (struct caller){.event = {.kind = RUN_BEGIN}, .asked_ns = w->now_ns};
	c->state.rules = (struct run_rules){.ttl_ns = ttls[seeded_below(&w->rand, 3)],
	                                    .stale_ns = seeded_below(&w->rand, 2) != 0 ? STALE : 0,
	                                    .early = seeded_below(&w->rand, 4) == 0,
	                                    .background = seeded_below(&w->rand, 8) == 0};
}

/* Advances a random caller.  A caller that has finished or is killed is replaced with a new one. */
static void take_turn(struct callers_world *w)
{
	int self = (int)seeded_below(&w->rand, CALLERS);
	struct caller *c = &w->callers[self];

	w->now_ns += (int64_t)seeded_below(&w->rand, 50);
	if (c->action == RUN_WAIT && w->leader >= 0 && seeded_below(&w->rand, 4) > 0)
		return;
	if (seeded_below(&w->rand, 50) == 0) {
		w->leader = w->leader == self ? -1 : w->leader;
		begin_caller(w, c);
		step_caller(w, c);
		return;
	}
	serve_caller(w, self);
	step_caller(w, c);
	if (c->action <= RUN_UNCACHED)
		return;
	judge_end(w, c);
	w->leader = w->leader == self ? -1 : w->leader;
	begin_caller(w, c);
	step_caller(w, c);
}

static void invariants_hold_for_random_callers(void **state)
{
	uint64_t rand = seeded();

	(void)state;
	for (unsigned i = seeded_rounds(ROUNDS); i > 0; i--) {
		struct callers_world w = {
		    .rand = seeded_next(&rand), .now_ns = 1000000, .leader = -1, .next = 1};

		for (int k = 0; k < CALLERS; k++) {
			begin_caller(&w, &w.callers[k]);
			step_caller(&w, &w.callers[k]);
		}
		for (int k = 0; k < STEPS; k++) {
			if (seeded_below(&w.rand, 60) == 0) {
				w.removed = w.next - 1;
				w.answer.is_there = false;
			}
			if (seeded_below(&w.rand, 60) == 0)
				w.is_away = !w.is_away;
			take_turn(&w);
		}
	}
}

/* ---- Single steps. */

static void jitter_shortens_the_ttl_by_up_to_a_tenth(void **state)
{
	(void)state;
	assert_int_equal(run_jittered_ttl(0, UINT32_MAX), 0);
	assert_int_equal(run_jittered_ttl(1000000000, 0), 1000000000);
	assert_uint_in_range(run_jittered_ttl(1000000000, UINT32_MAX), 900000000, 900100000);
	assert_uint_in_range(run_jittered_ttl(INT64_MAX / 4, UINT32_MAX), 0, INT64_MAX / 4);
}

/* Shortly before the expiry some callers renew the result, and long before it no caller does. */
static void early_renewal_starts_near_the_expiry(void **state)
{
	uint64_t rand = seeded();
	int early[2] = {0};

	(void)state;
	for (int i = 0; i < 2000; i++) {
		struct run_state s = {.rules = {.ttl_ns = 1000000, .early = true}};
		struct run_event ev = {.kind = RUN_BEGIN, .now_ns = 1};
		const int64_t left_ns = i % 2 == 0 ? 1000 : 500000;

		assert_int_equal(run_next_action(&s, &ev), RUN_READ);
		ev = (struct run_event){.kind = RUN_FOUND,
		                        .now_ns = 1,
		                        .age_ns = 1000000 - left_ns,
		                        .took_ns = 1000,
		                        .random = (uint32_t)seeded_next(&rand)};
		early[i % 2] += run_next_action(&s, &ev) == RUN_SERVE_EARLY;
	}
	assert_uint_in_range(early[0], 50, 950);
	assert_int_equal(early[1], 0);
}

static void result_of_a_very_slow_command_is_renewed_early(void **state)
{
	struct run_state s = {.rules = {.ttl_ns = 1000000, .early = true}};
	struct run_event ev = {.kind = RUN_BEGIN, .now_ns = 1};

	(void)state;
	assert_int_equal(run_next_action(&s, &ev), RUN_READ);
	ev = (struct run_event){.kind = RUN_FOUND, .now_ns = 1, .took_ns = INT64_MAX / 4};
	assert_int_equal(run_next_action(&s, &ev), RUN_SERVE_EARLY);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(invariants_hold_for_random_callers),
	    cmocka_unit_test(jitter_shortens_the_ttl_by_up_to_a_tenth),
	    cmocka_unit_test(early_renewal_starts_near_the_expiry),
	    cmocka_unit_test(result_of_a_very_slow_command_is_renewed_early),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
