/*
 * holders: chooses the nodes that store copies of an owner's records.
 *
 * Pure.  The copies go to the owner's successors, each on a different machine; machines are
 * identified by IP address.  If there are too few machines, the nearest unused successors fill the
 * remaining slots, because two copies on one machine are better than one.
 */
#ifndef SHOAL_CHORDD_REPLICA_HOLDERS_H
#define SHOAL_CHORDD_REPLICA_HOLDERS_H

#include <stddef.h>

#include "chordd/ring/message.h"

/*
 * Chooses at most `count` holders from the owner's `n` successors and stores them in `ret`, in ring
 * order.  The owner itself is not included.  Returns the number of holders chosen.  `ret` must have
 * room for `count` peers.
 */
size_t chord_choose_holders(const struct chord_peer *owner, const struct chord_peer *successors,
                            size_t n, size_t count, struct chord_peer *ret);

#endif
