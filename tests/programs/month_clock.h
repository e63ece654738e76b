/*
 * month_clock: the file from which the processes of a simulated host get their time.
 *
 * tests/programs/month_clock.c writes it, and tests/programs/month_preload.c maps it into each
 * process.
 */
#ifndef SHOAL_TESTS_MONTH_CLOCK_H
#define SHOAL_TESTS_MONTH_CLOCK_H

#include <stdatomic.h>
#include <stdint.h>

#define MONTH_CLOCK_PATH "/run/month/clock"
#define MONTH_NS_PER_SEC INT64_C(1000000000)

/* Both offsets are added to the real CLOCK_MONOTONIC, so time also passes between two steps. */
struct month_offsets {
	_Atomic int64_t wall_ns;
	_Atomic int64_t boot_ns; /* for CLOCK_BOOTTIME and CLOCK_MONOTONIC */
	/* The following members are for tests/vigil/model. */
	_Atomic int64_t asleep_ns;  /* how far CLOCK_BOOTTIME is ahead of CLOCK_MONOTONIC */
	_Atomic int64_t is_stopped; /* if not 0, the offsets are the times themselves */
};

/* A byte that month_clock sends to month_cron, which sends it back when the jobs have ended. */
enum month_phase {
	MONTH_JOBS = 'j',   /* a new minute: start the due lines, except those of vigil check */
	MONTH_CHECKS = 'c', /* start the due lines of vigil check */
};

#endif
