/*
 * owner: coordinates quorum reads and writes for the keys that this node owns.
 *
 * The owner assigns the version of each write, which puts all writes to a key into one order.  It
 * acknowledges a write once the record is durable on its own disk and on enough other holders to
 * form the write quorum.
 *
 * A read compares the local version with those of other nodes.  If the key is settled (see
 * replicator.h), a read quorum is enough; otherwise all successors are queried.  Holders with an
 * outdated version are sent the newest record (read repair).
 */
#ifndef SHOAL_CHORDD_OWNER_H
#define SHOAL_CHORDD_OWNER_H

#include "base/span.h"
#include "node/rpc.h"

/*
 * Handles a request to the owner of a key.  `bytes` is the encoded form of the request.
 * All arguments are borrowed.
 */
void owner_serve(struct ring_node *n, const struct ring_rpc_caller *from,
                 const struct chord_request *a, struct span bytes);

#endif
