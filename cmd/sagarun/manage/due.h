/*
 * due: implements `resume --due` and `resume --all`.  Each saga runs in its own process, so that a
 * fatal error in one does not affect the others.
 */
#ifndef SHOAL_CMD_SAGARUN_DUE_H
#define SHOAL_CMD_SAGARUN_DUE_H

#include "sagarun.h"

/* The options that apply to each saga.  The arguments of -j and -w are NULL if not given. */
struct resume_settings {
	bool trusts, is_verbose;
	const char *jobs, *wait;
};

int resume_many_sagas(bool only_due, const struct resume_settings *with);

#endif
