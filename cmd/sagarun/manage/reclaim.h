/*
 * reclaim: erases the records of removed sagas, which frees their space.
 *
 * A removal only appends a deletion to the journal.  A compaction erases the records before that
 * deletion.  The deletion itself stays for 7 days, because workers and waiting clients have to see
 * it, and each host needs it to recognize the saga's files (sweep.h).  Only sagarun's own
 * streams are compacted, so other streams can share the store.  In PostgreSQL, autovacuum frees the
 * erased rows.
 */
#ifndef SHOAL_CMD_SAGARUN_RECLAIM_H
#define SHOAL_CMD_SAGARUN_RECLAIM_H

#include "store/store.h"

/*
 * Erases the sagas that were removed up to last_seq, and the deleted events of sagarun's other
 * streams.  Records stay while a consumer needs them, which is reported unless `quiet` is set.
 * This can take long.
 */
int reclaim_store_space(struct saga_store *store, uint64_t last_seq, bool quiet, struct err *e);

#endif
