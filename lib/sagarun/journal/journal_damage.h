/* journal_damage: distinguishes a damaged journal from an unavailable store. */
#ifndef SHOAL_SAGARUN_JOURNAL_JOURNAL_DAMAGE_H
#define SHOAL_SAGARUN_JOURNAL_JOURNAL_DAMAGE_H

#include <errno.h>

#include "evlog/store/store.h"

/*
 * Returns true if an error from reading a journal concerns only that journal, so that the caller
 * can skip the saga and continue with others.  A removed journal (EVLOG_DELETED) is not damaged.
 */
static inline bool journal_error_is_damage(const struct err *e)
{
	return e->code == EBADMSG || e->code == EMSGSIZE || e->code == EVLOG_DAMAGED ||
	       e->code == EVLOG_GAP;
}

#endif
