/*
 * lin: is a history of operations on one key linearizable?
 *
 * Pure.  A history is linearizable (Herlihy and Wing, TOPLAS 1990) if some order of its operations
 * gives each its recorded result, and puts each after all operations that returned before it was
 * called.  The search is Wing and Gong's (JPDC 1993) with Lowe's cache of visited
 * configurations (CCPE 2017), as in Porcupine: a list of calls and returns in the order of time,
 * from which an operation is lifted when it takes its place in the order.  Two additions:
 *
 * - A read or a refusal that fits is placed at once, without alternatives: it changes nothing, so
 *   no valid order is lost.
 * - An operation of unknown outcome is optional, and is placed only where it changes the state.
 *
 * The problem is NP-complete.  The search is fast if few operations overlap, but an operation of
 * unknown outcome overlaps with all later operations.  A search therefore has limits, and returns
 * LIN_GAVE_UP when it exceeds them.
 *
 * Keys are independent: call lin_check() once for each (see history.h).  A checker keeps its
 * memory from call to call, so that a small history costs no allocation.
 */
#ifndef SHOAL_LINEARIZABILITY_LIN_H
#define SHOAL_LINEARIZABILITY_LIN_H

#include <stddef.h>
#include <stdint.h>

#include "model.h"

#define LIN_OPS_MAX (1u << 30)

/* The limits of a search if lin_new() gets NULL. */
#define LIN_STEPS_DEFAULT UINT64_C(1000000000)
#define LIN_BYTES_DEFAULT ((size_t)1 << 30)

struct lin_limits {
	uint64_t steps; /* calls of lin_step() */
	size_t bytes;   /* the size of the configuration cache */
};

enum lin_answer {
	LIN_GOOD,
	LIN_BAD,
	LIN_GAVE_UP, /* over a limit, or out of memory */
};

/*
 * The result of a search.  `order` is borrowed from the checker, and is valid until its next call.
 * With LIN_GOOD, it has all operations that got a reply, and the others that the search assumed to
 * have taken effect.  With LIN_BAD, it is the longest valid order, and `stuck` is an operation that
 * has returned but fits in no continuation of that order.
 */
struct lin_report {
	enum lin_answer answer;
	const uint32_t *order; /* the order found, as indexes into the operations */
	size_t order_n;
	size_t stuck; /* with LIN_BAD, the index of the operation that does not fit */
	uint64_t steps;
	size_t bytes;
};

struct lin;

/* Returns a new checker, or NULL if out of memory.  NULL limits select the defaults. */
struct lin *lin_new(const struct lin_limits *limits);
void lin_free(struct lin *l);

/*
 * Checks the operations of a key whose initial state is *begin.  They may be in any order, and n is
 * at most LIN_OPS_MAX.  Reads without a reply are ignored.
 */
void lin_check(struct lin *l, const struct lin_op *ops, size_t n, const struct lin_state *begin,
               struct lin_report *ret);

#endif
