/*
 * keys: the generations of the idempotency keys of a job that was submitted again.
 *
 * Pure.  A service remembers a key even after its work was undone, and would ignore a second charge
 * under the key of a refunded payment.  Each undo therefore starts a new generation of the key.
 * A table of generations is a JSON object such as {"o1:pay":2,"o1.ship:label":3}, or an empty span.
 * It also covers the inner sagas and jobs, whose journals are removed together with the job.
 */
#ifndef SHOAL_SAGARUN_JOB_KEYS_H
#define SHOAL_SAGARUN_JOB_KEYS_H

#include "base/buf.h"
#include "sagarun/state/saga.h"

/* The variable in which a step passes the table on to the saga or job with the id ID.STEP. */
#define KEYS_VARIABLE "SAGA_KEY_GENERATIONS"

/* Appends the key of a step: ID:STEP, and from the second generation on ID:STEP:GENERATION. */
void keys_put_current(struct buf *to, struct span table, struct span id, const char *step);

/*
 * Adds the entries that belong to the saga `id` and its inner sagas to the table in *to.  Anything
 * that is not a valid table or entry is ignored.
 */
void keys_select(struct buf *to, struct span table, struct span id);

/* Like keys_select(), but with the next generation for each step of the saga that was undone. */
void keys_renew(struct buf *to, struct span table, struct span id, const struct saga *s);

#endif
