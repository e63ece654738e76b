/*
 * mask: replaces secrets in a text with "***".
 *
 * Pure.  The text may arrive in pieces, and a secret may span several of them.
 */
#ifndef SHOAL_BASE_MASK_H
#define SHOAL_BASE_MASK_H

#include "base/buf.h"

void mask_secret(struct buf *text, struct span secret);

/* Returns how many bytes at the end of the text could be the beginning of the secret. */
size_t mask_count_undecided(struct span text, struct span secret);

#endif
