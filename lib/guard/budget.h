/*
 * budget: a retry budget, which limits the total number of retries of the processes that share it.
 *
 * Each first attempt earns a fraction of a retry, and each retry costs a whole retry.  When all
 * calls fail, the load on the called service therefore grows only by that fraction, instead of
 * being multiplied.
 *
 * Pure.  A struct budget is a small file that many processes share (os/lock/state_file.h).
 */
#ifndef SHOAL_GUARD_BUDGET_H
#define SHOAL_GUARD_BUDGET_H

#include <stdint.h>

#include "base/url/percent.h"

/* Maximum number of retries that can be saved up.  A new budget starts with this many. */
#define BUDGET_TRIES_MAX 10

struct budget {
	uint32_t magic;
	uint32_t left; /* Remaining retries, in millionths of a retry. */
	uint32_t crc;  /* CRC-32C of the two members above. */
};

void budget_init(struct budget *b);

/* Returns true if a budget that was read from a file has a valid checksum and valid contents. */
bool budget_is_valid(const struct budget *b);
void budget_update_crc(struct budget *b);

/* Credits the budget for a first attempt.  `share` is in millionths of a retry. */
void budget_earn(struct budget *b, uint32_t share);

/* Deducts one retry from the budget.  Returns false if less than one is left. */
bool budget_spend(struct budget *b);

#endif
