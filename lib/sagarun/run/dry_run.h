/*
 * dry_run: predicts what would happen to a saga if one of its steps had a fault.
 *
 * Pure.  The saga runs through saga_next() as usual, but no command is started.  All other steps
 * succeed at their first attempt, signals arrive, time passes, and checks report the truth.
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

/* Simulates the whole saga, with a fault in one step.  Fails with ENOMEM. */
int dry_run_with_fault(const struct saga_def *d, uint16_t step, enum dry_run_fault fault,
                       struct dry_run_result *ret, struct err *e);

#endif
