/* prefetch: lets a reader of many scattered events avoid a round trip for each of them. */
#ifndef SHOAL_EVLOG_READ_PREFETCH_H
#define SHOAL_EVLOG_READ_PREFETCH_H

#include "evlog/read/read.h"

/*
 * Announces that evlog_get() will be called for these sequences, in ascending order.  A server then
 * sends them in pages.  This only affects speed.
 */
void evlog_prefetch_seqs(struct evlog *s, const struct seqs *sorted);

#endif
