/*
 * stamp_variables: the variables with the commit or the number of a CI run.
 *
 * They differ in each run, so the key leaves them out.  But builds often stamp them into their
 * files, so they count if a source mentions them.  A set of these variables is a bit mask.
 */
#ifndef SHOAL_CMD_DCACHE_STAMP_VARIABLES_H
#define SHOAL_CMD_DCACHE_STAMP_VARIABLES_H

#include <stdint.h>

#include "base/span.h"

#define STAMP_VARIABLE_MAX 32 /* No name is longer. */

/* Returns the set of variables whose names occur in the text. */
uint32_t stamp_variables_find(struct span text);

bool stamp_variable_is_among(struct span name, uint32_t set);

#endif
