/*
 * loop_turn: measures the iterations (turns) of a daemon's event loop, and gives each a time
 * budget.
 *
 * A single loop serves all clients.  Long requests are therefore split into pieces, and work that
 * can wait is deferred to the next iteration once the current one has taken LOOP_TURN_NS.  All
 * durations are CPU time of the loop's thread, so they do not depend on the machine's load.
 */
#ifndef SHOAL_DAEMON_LOOP_TURN_H
#define SHOAL_DAEMON_LOOP_TURN_H

#include <stdint.h>

#include <uv.h>

#define LOOP_TURN_NS INT64_C(3000000)

struct loop_turn {
	uv_prepare_t prepare; /* Runs at the end of each iteration, just before the loop blocks. */
	/* The thread's CPU time when it was last sampled, at the start of an iteration. */
	int64_t began_ns;
	int64_t sampled_ns; /* Monotonic time of that sample. */
	int64_t longest_ns;
};

/* Initializes t.  Must be called before the loop runs. */
void loop_turn_open(struct loop_turn *t, uv_loop_t *loop);
/* Marks the start of the first iteration, so that startup time is not counted. */
void loop_turn_begin(struct loop_turn *t);
void loop_turn_close(struct loop_turn *t);

/*
 * Returns true if the current iteration has used up its time budget, so deferrable work should wait
 * for the next iteration.
 */
bool loop_turn_is_over_budget(const struct loop_turn *t);
/*
 * Returns true if a task that does a little work in every iteration should skip this iteration.
 * Other tasks may use up every budget, so a task never skips twice in a row.  *skipped keeps that
 * state for the caller and must be false initially.
 */
bool loop_turn_should_skip(const struct loop_turn *t, bool *skipped);
/* Returns the CPU time of the longest iteration so far. */
uint64_t loop_turn_longest_ns(const struct loop_turn *t);

#endif
