/*
 * due: implements `resume --due` and `resume --all`.  Each saga runs in its own process, so that a
 * fatal error in one does not affect the others.
 */
#ifndef SHOAL_CMD_SAGARUN_DUE_H
#define SHOAL_CMD_SAGARUN_DUE_H

#include "sagarun.h"

/* `options` has the words that each saga's `resume` gets, each followed by a NUL. */
int resume_many_sagas(bool only_due, bool trusts, struct span options);

#endif
