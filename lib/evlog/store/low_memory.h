/* low_memory: keeps the resident memory of a long-running process independent of a store's size. */
#ifndef SHOAL_EVLOG_STORE_LOW_MEMORY_H
#define SHOAL_EVLOG_STORE_LOW_MEMORY_H

#include "evlog/store/store.h"

/*
 * Makes the handle keep only one sealed segment resident, and read large index runs with system
 * calls instead of mapping them.  Reads that jump between segments become slower.  Call this right
 * after evlog_open().
 */
void evlog_use_low_memory(struct evlog *s);

#endif
