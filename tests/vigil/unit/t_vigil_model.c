/*
 * Random histories give the same states and alerts in the core of vigil as in job_model.h.
 *
 * The histories have consecutive seeds.  tests/programs/vigil_history prints the steps of a seed.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "job_world.h"
#include "seeded.h"

enum situation {
	RUN_WITHOUT_EVERY,
	REPEATED_START,
	REPEATED_PING_START,
	PING_WITHOUT_GRACE,
	PING_TURNS_OFF,
	LINE_IS_REMOVED,
	LINE_LOSES_EVERY,
	VIEW_WITH_DEAD_CRON,
	SITUATIONS
};

static struct {
	bool actions[HISTORY_ACTIONS], skips[SKIP_REASONS], states[MODEL_STATES];
	bool behaviors[RECEIVER_REJECTS + 1], situations[SITUATIONS];
} seen;

static void note_coverage(const struct job_model *m, const struct history_step *s)
{
	const bool is_ping = s->job >= HISTORY_CRON_JOBS;
	const struct expected_host *own =
	    &m->hosts[m->is_renamed ? MODEL_NEW_HOST : MODEL_OLD_HOST];
	const struct expected_job *job =
	    &(is_ping ? &m->hosts[MODEL_PING_HOST] : own)->jobs[s->job];
	const bool omits_every = job->period != 0 && s->options.period == 0;
	bool *has = seen.situations;

	seen.actions[s->action] = seen.skips[s->skip] = seen.behaviors[s->behavior] = true;
	seen.states[job->checked_state] = seen.states[m->hosts[MODEL_OLD_HOST].problem.state] =
	    true;
	has[RUN_WITHOUT_EVERY] |= s->action == DO_RUN && !is_ping && omits_every;
	has[is_ping ? REPEATED_PING_START : REPEATED_START] |=
	    s->action == DO_START && job->is_running;
	has[PING_WITHOUT_GRACE] |= is_ping && s->options.period != 0 && s->options.grace == 0;
	has[PING_TURNS_OFF] |= s->options.is_off;
	has[s->cron_period == 0 ? LINE_IS_REMOVED : LINE_LOSES_EVERY] |=
	    s->action == DO_EDIT && (omits_every || s->cron_period == 0);
	has[VIEW_WITH_DEAD_CRON] |= s->action == DO_VIEW && s->at > own->checked_at + 3600;
}

static bool agrees(uint64_t seed, int at, const char *what, const char *found, const char *expected)
{
	if (strcmp(found, expected) == 0)
		return true;
	printf("# SEED=%llu, at %d: wrong %s: found '%s', expected '%s'\n",
	       (unsigned long long)seed, at, what, found, expected);
	return false;
}

static bool play_step(uint64_t seed, struct job_model *m, struct job_world *w,
                      const struct history_step *s)
{
	char found[MODEL_TEXT_MAX], expected[MODEL_TEXT_MAX];

	note_coverage(m, s);
	job_model_apply(m, s);
	if (!agrees(seed, s->at, "alerts", job_world_apply(w, s), m->alerts))
		return false;
	if (s->action != DO_VIEW && s->action != DO_CHECK)
		return true;
	if (!agrees(seed, s->at, "checked states", job_world_checked_view(w, found),
	            job_model_checked_view(m, expected)))
		return false;
	return s->action == DO_CHECK || agrees(seed, s->at, "states", job_world_host_view(w, found),
	                                       job_model_host_view(m, expected));
}

static bool play_history(uint64_t seed)
{
	static struct job_history h;
	struct job_model m = {0};
	struct job_world *w;
	bool ok = true;

	job_history_generate(seed, &h);
	m.has_server = h.has_server;
	w = job_world_new(h.has_server);
	for (int i = 0; ok && i < h.count; i++)
		ok = play_step(seed, &m, w, &h.steps[i]);
	ok = ok && agrees(seed, m.now, "deliveries",
	                  job_world_deliver_rest(w) ? "once" : "lost or repeated", "once");
	job_world_free(w);
	return ok;
}

static void random_histories_give_the_same_states_and_alerts_as_the_reference_model(void **state)
{
	const uint64_t first = seeded();
	unsigned failures = 0;

	(void)state;
	for (unsigned i = 0; i < seeded_rounds(1000); i++)
		failures += !play_history(first + i);
	assert_int_equal(failures, 0);
	assert_null(memchr(seen.actions, false, sizeof(seen.actions)));
	assert_null(memchr(seen.skips, false, sizeof(seen.skips)));
	assert_null(memchr(seen.states, false, sizeof(seen.states)));
	assert_null(memchr(seen.behaviors, false, sizeof(seen.behaviors)));
	assert_null(memchr(seen.situations, false, sizeof(seen.situations)));
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(
	    random_histories_give_the_same_states_and_alerts_as_the_reference_model)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
