/* outage: sets how an open store handles a server that is unavailable. */
#ifndef SHOAL_EVLOG_STORE_OUTAGE_H
#define SHOAL_EVLOG_STORE_OUTAGE_H

#include "evlog/store/store.h"

/*
 * Makes later calls retry for limit_ms during an outage, or forever if that is negative.  Unless it
 * is NULL, `warn` replaces the function of that name in struct evlog_config.  A store in a
 * directory has no outages, and keeps its limit for the writer lock.
 */
void evlog_set_outage_policy(struct evlog *s, int64_t limit_ms,
                             void (*warn)(const struct err *why));

#endif
