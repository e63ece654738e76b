/*
 * dry_run: predicts what would happen to a saga if one of its steps had a fault.
 *
 * Pure.  The saga runs through saga_next() as usual, but no command is started.  All other steps
 * succeed at their first attempt, signals arrive, time passes, and checks report the truth.
 *
 * Up to the faulty step, every dry run equals the run without faults.  That baseline is simulated
 * once, and each dry run starts from the point where its step starts.  Callers should therefore go
 * through the steps in order, or the baseline has to be replayed from its beginning.
 */
#ifndef SHOAL_SAGARUN_RUN_DRY_RUN_H
#define SHOAL_SAGARUN_RUN_DRY_RUN_H

#include "sagarun/state/saga.h"

enum dry_run_fault {
	DRY_RUN_FAILS,   /* Every attempt of the step fails. */
	DRY_RUN_UNKNOWN, /* The step takes effect, but every attempt times out. */
	/* The step takes effect, but all processes are killed during its first attempt. */
	DRY_RUN_KILLED
};
#define DRY_RUN_FAULTS 3

struct dry_run_result {
	enum saga_action end; /* Either SAGA_OVER or SAGA_STUCK. */
	enum saga_state state;
	uint16_t undone[SAGA_STEPS_MAX]; /* The steps that were undone, in that order. */
	size_t undone_count;
	bool done[SAGA_STEPS_MAX]; /* Which steps are in effect at the end. */
};

struct dry_run_baseline;

/* Simulates the run without faults.  The definition is borrowed.  Returns NULL if out of memory. */
struct dry_run_baseline *dry_run_baseline_new(const struct saga_def *d, struct err *e);
int dry_run_with_fault(struct dry_run_baseline *c, uint16_t step, enum dry_run_fault fault,
                       struct dry_run_result *ret, struct err *e);
void dry_run_baseline_free(struct dry_run_baseline *c); /* Accepts NULL. */

#endif
