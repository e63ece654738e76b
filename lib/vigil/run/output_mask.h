/*
 * output_mask: overwrites the secrets in a run's output with asterisks.
 *
 * Pure.  A secret is the password in a URL, the credentials in an authorization header, or the
 * value of a variable whose name marks it as a secret.  A script may set such a variable itself, so
 * an assignment in the output counts too, as `set -x` prints it.
 */
#ifndef SHOAL_VIGIL_RUN_OUTPUT_MASK_H
#define SHOAL_VIGIL_RUN_OUTPUT_MASK_H

#include "base/buf.h"

/* A shorter value would also match ordinary words and numbers. */
#define MASK_VALUE_MIN 8
/* Mask this much text before the part that is kept, which may begin in the middle of a secret. */
#define MASK_CONTEXT   4096

/* `variables` has entries of the form NAME=VALUE, and ends with NULL. */
void output_mask(struct buf *output, char *const *variables);

#endif
