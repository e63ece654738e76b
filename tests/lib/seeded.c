#include "seeded.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "base/prng.h"

uint64_t seeded(void)
{
	const char *given = getenv("SEED");
	uint64_t seed = given != NULL ? strtoull(given, NULL, 10) : (uint64_t)time(NULL);

	printf("# SEED=%llu\n", (unsigned long long)seed);
	fflush(stdout);
	return seed;
}

uint64_t seeded_next(uint64_t *state)
{
	return prng_next(state);
}

uint64_t seeded_below(uint64_t *state, uint64_t n)
{
	return prng_below(state, n);
}

uint64_t seeded_any_size(uint64_t *state)
{
	uint64_t x = seeded_next(state);

	return x >> seeded_next(state) % 64;
}

static bool is_set(const char *name)
{
	const char *v = getenv(name);

	return v != NULL && *v != '\0';
}

bool seeded_soaks(void)
{
	return is_set("SOAK");
}

bool seeded_has_few_rounds(void)
{
	return is_set("SHOAL_FEW_ROUNDS");
}

unsigned seeded_rounds(unsigned n)
{
	if (seeded_soaks())
		return 20 * n;
	return seeded_has_few_rounds() ? (n + 9) / 10 : n;
}
