/* holder: serves other nodes' requests about the copies stored on this node. */
#ifndef SHOAL_CHORDD_HOLDER_H
#define SHOAL_CHORDD_HOLDER_H

#include "node/rpc.h"

/*
 * Handles a request to a holder (see chordd/replica/request.h).  The request is borrowed, and the
 * reply may be sent later.
 */
void holder_serve(struct ring_node *n, const struct ring_rpc_caller *from,
                  const struct chord_request *a);

#endif
