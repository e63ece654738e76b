#include "job_history.h"

#include <assert.h>
#include <stdio.h>

#include "seeded.h"

#define MINUTE       60
#define MINUTES      240
#define CHECK_SECOND 30

#define PICK(g, ...) \
	((const int[]){__VA_ARGS__})[below(g, sizeof((const int[]){__VA_ARGS__}) / sizeof(int))]

const char *const history_action_names[HISTORY_ACTIONS] = {
    "start", "end",  "run",    "kill", "edit",   "forget", "check",
    "view",  "wait", "reboot", "wake", "rename", "adopt",  "receiver"};
const char *const history_job_names[HISTORY_JOBS] = {"a", "b", "c", "p", "q"};

/* A job keeps its behavior for several runs, because most rules are about series of runs. */
enum behavior { SUCCEEDS, FAILS, ALTERNATES, SKIPS, IS_SLOW, DIES, NEVER_STARTS, BEHAVIORS };

struct simulated_job {
	struct history_options options;
	int cron_period;
	enum behavior behavior;
	bool is_running;
	int ends_at; /* 0 if the run never reports its end. */
	bool has_failed, has_started;
	bool has_given_every; /* A run has passed the current EVERY to the table. */
	bool has_unchecked_success, has_unchecked_kill;
};

struct generator {
	uint64_t rand;
	struct job_history *history;
	int now;
	struct simulated_job jobs[HISTORY_JOBS];
	int dead_cron_minutes;
	bool is_renamed, may_adopt;
	/* Only a check applies a line's schedule to a run, so a view may show another due time. */
	bool awaits_line_schedule;
};

const char *history_format_every(int period, bool is_fixed, char ret[HISTORY_EVERY_MAX])
{
	const int minutes = period / MINUTE;

	if (period == 0)
		*ret = '\0';
	else if (!is_fixed)
		snprintf(ret, HISTORY_EVERY_MAX, "%dm", minutes);
	else if (minutes < 60)
		snprintf(ret, HISTORY_EVERY_MAX, "*/%d * * * *", minutes);
	else
		snprintf(ret, HISTORY_EVERY_MAX, "0 */%d * * *", minutes / 60);
	return ret;
}

static int below(struct generator *g, int n)
{
	return (int)seeded_below(&g->rand, n);
}

static bool one_in(struct generator *g, int n)
{
	return below(g, n) == 0;
}

static struct history_step *add_step(struct generator *g, enum history_action action, int job)
{
	struct history_step *s = &g->history->steps[g->history->count++];

	assert(g->history->count <= HISTORY_STEPS_MAX);
	*s = (struct history_step){.at = ++g->now, .action = action, .job = job};
	return s;
}

static void add_view(struct generator *g)
{
	if (!g->awaits_line_schedule)
		add_step(g, DO_VIEW, 0);
}

/* ---- Jobs. */

static void note_run_with_duration(struct generator *g, int i)
{
	const struct history_options *o = &g->jobs[i].options;

	g->awaits_line_schedule |=
	    i < HISTORY_CRON_JOBS && !o->is_open && !o->is_fixed && o->period != 0;
}

static void choose_schedule(struct generator *g, struct simulated_job *job)
{
	job->cron_period = MINUTE * PICK(g, 5, 5, 10, 10, 20, 60, 120);
	job->options.period = one_in(g, 6) ? 0 : job->cron_period;
	job->options.is_fixed = one_in(g, 2);
}

static void edit_line(struct generator *g, int i)
{
	struct simulated_job *job = &g->jobs[i];
	struct history_step *s = add_step(g, DO_EDIT, i);

	job->has_given_every = false;
	choose_schedule(g, job);
	job->options.grace = job->options.period != 0 ? MINUTE * PICK(g, 0, 0, 3, 7) : 0;
	if (one_in(g, 8))
		job->cron_period = 0;
	s->options = job->options;
	s->cron_period = job->cron_period;
}

static void choose_result(struct generator *g, struct history_step *s)
{
	struct simulated_job *job = &g->jobs[s->job];

	job->has_failed = job->behavior == ALTERNATES ? !job->has_failed
	                                              : job->behavior == FAILS || one_in(g, 10);
	s->has_failed = job->has_failed;
	job->has_unchecked_success = !s->has_failed && s->job < HISTORY_CRON_JOBS;
	job->is_running = false;
}

/*
 * Chooses a random reason for a skipped run.  Skips caused by another host are avoided after a
 * failure of a job with --fails, where the failed period could be the host's own.
 */
static enum skip_reason choose_skip(struct generator *g, const struct simulated_job *job)
{
	if ((job->options.fails == 0 || !job->has_failed) && one_in(g, 3))
		return PICK(g, SKIP_LOCKED_ELSEWHERE, SKIP_SLOT_FAILED);
	return PICK(g, SKIP_SLOT_DONE, SKIP_LOCKED_HERE, SKIP_BREAKER_OPEN, SKIP_REFUSED,
	            SKIP_TEMPFAIL, SKIP_STALE);
}

/*
 * Returns true if the model can predict the effect of a skipped run.  It cannot if the skip would
 * change the schedule, for which the design defines no deadline, or if a killed run is still
 * unchecked, because the order of its end and the skip is unknown.
 */
static bool may_skip(const struct simulated_job *job)
{
	return (job->has_given_every || !job->has_started) && !job->has_unchecked_kill;
}

static void start_job(struct generator *g, int i, bool has_every)
{
	struct simulated_job *job = &g->jobs[i];
	const bool is_wrapped = i < HISTORY_CRON_JOBS && !job->options.is_open;
	struct history_step *s;

	if (is_wrapped && job->is_running && !may_skip(job))
		return;
	s = add_step(g, DO_RUN, i);
	s->options = job->options;
	if (!has_every) {
		note_run_with_duration(g, i);
		s->options.period = s->options.grace = 0;
	}
	if (is_wrapped && job->is_running) {
		s->skip = SKIP_LOCKED_HERE;
	} else if (is_wrapped && job->behavior == SKIPS && may_skip(job)) {
		s->skip = choose_skip(g, job);
		job->has_unchecked_success = s->skip == SKIP_SLOT_DONE;
	} else if (job->is_running || job->behavior == IS_SLOW || job->behavior == DIES) {
		s->action = DO_START;
		job->is_running = true;
		job->ends_at = g->now + MINUTE * PICK(g, 1, 2, 4, 12, 30, 75);
		if (job->behavior == DIES && !is_wrapped)
			job->ends_at = 0;
	} else {
		choose_result(g, s);
	}
	/* The model does not cover the schedule that adopt gives to a job that lacks one. */
	if (!has_every && !job->has_given_every && (job->options.is_open || job->cron_period == 0))
		g->may_adopt = false;
	job->has_started = true;
	job->has_given_every |= has_every;
}

static void kill_job(struct generator *g, int i)
{
	if (i >= HISTORY_CRON_JOBS || !g->jobs[i].is_running || g->jobs[i].options.is_open)
		return;
	add_step(g, DO_KILL, i);
	note_run_with_duration(g, i);
	g->jobs[i].has_failed = g->jobs[i].has_unchecked_kill = true;
	g->jobs[i].is_running = false;
}

/* The first ping after the change carries the new schedule. */
static void change_ping_schedule(struct generator *g, int i)
{
	struct simulated_job *job = &g->jobs[i];

	choose_schedule(g, job);
	job->options.is_off = job->options.period == 0;
	if (job->behavior == IS_SLOW || job->behavior == DIES)
		job->behavior = SUCCEEDS;
	start_job(g, i, true);
}

static void add_minute_of_job(struct generator *g, int i)
{
	struct simulated_job *job = &g->jobs[i];
	const bool is_ping = i >= HISTORY_CRON_JOBS;
	const bool is_due = job->cron_period != 0 && g->now % job->cron_period < MINUTE;

	if (one_in(g, 50))
		job->behavior = below(g, BEHAVIORS);
	if (job->is_running && job->ends_at != 0 && g->now >= job->ends_at) {
		note_run_with_duration(g, i);
		if (job->behavior == DIES)
			kill_job(g, i);
		if (job->is_running)
			choose_result(g, add_step(g, DO_END, i));
	}
	/* The design does not say what is sent if a problem ends and returns between two checks. */
	if (job->has_unchecked_success)
		return;
	if (is_due && job->behavior != NEVER_STARTS && (is_ping || g->dead_cron_minutes == 0))
		start_job(g, i, true);
	else if (!job->is_running && one_in(g, 80))
		start_job(g, i, false);
	else if (is_ping && !job->is_running && one_in(g, 150))
		change_ping_schedule(g, i);
}

/* ---- The host. */

static void add_check(struct generator *g)
{
	add_step(g, DO_CHECK, 0);
	g->awaits_line_schedule = false;
	for (int i = 0; i < HISTORY_CRON_JOBS; i++)
		g->jobs[i].has_unchecked_success = g->jobs[i].has_unchecked_kill = false;
}

static void set_receiver(struct generator *g, int receiver, enum history_receiver behavior)
{
	struct history_step *s = add_step(g, DO_RECEIVER, 0);

	s->receiver = receiver;
	s->behavior = behavior;
}

/* The operator acts between two checks, at a time when no run is waiting to be collected. */
static void add_operator_action(struct generator *g)
{
	const int i = below(g, HISTORY_CRON_JOBS);
	const bool is_idle =
	    !g->jobs[0].is_running && !g->jobs[1].is_running && !g->jobs[2].is_running;

	if (!g->jobs[i].is_running && !g->jobs[i].options.is_open && one_in(g, 50)) {
		edit_line(g, i);
		g->may_adopt = false;
	} else if (!g->jobs[i].is_running && g->jobs[i].options.fails == 0 && one_in(g, 200)) {
		add_step(g, DO_FORGET, i);
		g->jobs[i].has_given_every = false;
	} else if (is_idle && g->jobs[0].cron_period != 0 && !g->is_renamed && one_in(g, 150)) {
		add_step(g, DO_RENAME, 0);
		g->is_renamed = true;
		g->may_adopt = !g->history->has_server;
		for (int k = 0; k < HISTORY_CRON_JOBS; k++)
			g->jobs[k].has_given_every = false;
	} else if (g->may_adopt && one_in(g, 20)) {
		add_step(g, DO_ADOPT, 0);
		g->may_adopt = false;
	} else {
		return;
	}
	add_check(g);
}

static void add_fault(struct generator *g)
{
	const int receiver = 1 + below(g, HISTORY_RECEIVERS - 1);

	if (one_in(g, 40))
		set_receiver(g, receiver,
		             PICK(g, RECEIVER_WORKS, RECEIVER_IS_DOWN, RECEIVER_REJECTS));
	if (one_in(g, 200))
		g->dead_cron_minutes = PICK(g, 2, 8, 25, 80);
	if (one_in(g, 200)) {
		for (int i = 0; i < HISTORY_CRON_JOBS; i++)
			kill_job(g, i);
		/* A server cannot distinguish a very short stop from a busy machine. */
		g->now += MINUTE * PICK(g, g->history->has_server ? 5 : 1, 8, 45, 600);
		add_step(g, DO_REBOOT, 0);
	} else if (!g->history->has_server && one_in(g, 500)) {
		g->now += MINUTE * PICK(g, 8, 45, 600);
		add_step(g, DO_WAKE, 0);
	} else if (!g->history->has_server && g->dead_cron_minutes > 0 && one_in(g, 30)) {
		g->now += MINUTE * PICK(g, 120, 30 * 24 * 60);
		add_view(g);
	}
}

static void add_minute(struct generator *g)
{
	g->now += MINUTE - g->now % MINUTE;
	for (int i = 0; i < (g->history->has_server ? HISTORY_JOBS : HISTORY_CRON_JOBS); i++)
		add_minute_of_job(g, i);
	if (one_in(g, g->dead_cron_minutes > 0 ? 10 : 100))
		add_view(g);
	g->now += CHECK_SECOND - g->now % MINUTE;
	if (g->dead_cron_minutes > 0) {
		g->dead_cron_minutes--;
		add_step(g, DO_WAIT, 0);
		return;
	}
	add_check(g);
	add_operator_action(g);
}

static void create_job(struct generator *g, int i)
{
	struct simulated_job *job = &g->jobs[i];

	job->behavior = below(g, BEHAVIORS);
	choose_schedule(g, job);
	if (i >= HISTORY_CRON_JOBS) {
		job->options.grace = MINUTE * PICK(g, 0, 0, 3, 7);
		return;
	}
	job->options.fails = PICK(g, 0, 0, 0, 2, 3);
	job->options.is_open = i > 0 && one_in(g, 4);
	if (job->options.is_open)
		return;
	job->options.max_time = MINUTE * PICK(g, 0, 0, 3, 25);
	edit_line(g, i);
}

void job_history_generate(uint64_t seed, struct job_history *ret)
{
	struct generator g = {.rand = seed, .history = ret};

	ret->count = 0;
	ret->has_server = seed % 3 == 0;
	for (int i = 0; i < HISTORY_JOBS; i++)
		create_job(&g, i);
	add_check(&g);
	for (int minute = 0; minute < MINUTES; minute++) {
		add_minute(&g);
		add_fault(&g);
	}
	for (int i = 1; i < HISTORY_RECEIVERS; i++)
		set_receiver(&g, i, RECEIVER_WORKS);
	add_view(&g);
}
