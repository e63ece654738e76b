/*
 * seeded: reproducible random numbers for tests, which print their seed and accept it in $SEED.
 *
 *	uint64_t rand = seeded();
 *	... seeded_below(&rand, 10) ...
 */
#ifndef SHOAL_TESTS_LIB_SEEDED_H
#define SHOAL_TESTS_LIB_SEEDED_H

#include <stdint.h>

/* Returns an initial generator state, from $SEED or the current time, and prints "SEED=n". */
uint64_t seeded(void);

/* Returns the next 64 random bits (SplitMix64: Steele, Lea, Flood, OOPSLA 2014). */
uint64_t seeded_next(uint64_t *state);

/* Returns a random number below n, which must be positive. */
uint64_t seeded_below(uint64_t *state, uint64_t n);

/* Returns a number with a random bit length, so that small values are as common as large values. */
uint64_t seeded_any_size(uint64_t *state);

/* Returns true under `make soak`. */
bool seeded_soaks(void);

/* Returns true in a run with fewer repetitions, such as `make check` or a run under sanitizers. */
bool seeded_has_few_rounds(void);

/* Returns n, a tenth of n in a run with few rounds, and twenty times n in soak. */
unsigned seeded_rounds(unsigned n);

#endif
