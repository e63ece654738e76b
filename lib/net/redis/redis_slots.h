/*
 * redis_slots: computes the hash slots of keys, and records which node of a Redis Cluster has them.
 *
 * Pure.  The rules are those of the Redis Cluster specification.
 */
#ifndef SHOAL_NET_REDIS_REDIS_SLOTS_H
#define SHOAL_NET_REDIS_REDIS_SLOTS_H

#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/span.h"
#include "base/url/url.h"

#define REDIS_SLOTS     16384
#define REDIS_NODES_MAX 1024 /* Maximum number of primaries in a Cluster. */

unsigned redis_slot(struct span key);

/*
 * Appends a hash tag, "{...}", with the slot of `key`.  Any key that has this tag before its other
 * braces is in the same slot as `key`.
 */
void redis_put_slot_tag(struct buf *to, struct span key);

struct redis_address {
	char host[URL_HOST_LEN_MAX + 1];
	uint16_t port;
};

/*
 * Sets an address that a server has sent.  An empty host means the host of `sender`.  Returns false
 * if the address is invalid, or is "?", by which a node says that it does not know the host.
 */
bool redis_address_set(struct redis_address *ret, struct span host, long long port,
                       const struct redis_address *sender);
bool redis_address_is(const struct redis_address *a, const struct redis_address *b);

struct redis_redirect {
	bool is_permanent; /* True for MOVED.  ASK applies to a single command. */
	unsigned slot;
	struct redis_address to;
};

/* Returns true if the error reply is a valid "MOVED SLOT HOST:PORT" or "ASK SLOT HOST:PORT". */
bool redis_parse_redirect(const char *error, const struct redis_address *sender,
                          struct redis_redirect *ret);

/* A zeroed struct is an empty map. */
struct redis_slot_map {
	uint16_t owner[REDIS_SLOTS]; /* The index in `nodes` plus one, or 0 if it is unknown. */
	struct buf nodes;            /* An array of struct redis_address. */
};

/* Frees the map, and leaves it empty. */
void redis_slot_map_done(struct redis_slot_map *m);

/* Gives the slots from `first` to `last` to a node.  Fails with EBADMSG, E2BIG or ENOMEM. */
int redis_slot_map_assign(struct redis_slot_map *m, long long first, long long last,
                          const struct redis_address *node, struct err *e);

/* Returns the node that has the slot, or NULL.  It is valid until the map changes. */
const struct redis_address *redis_slot_map_owner(const struct redis_slot_map *m, unsigned slot);

bool redis_slot_map_has_node(const struct redis_slot_map *m, const struct redis_address *node);

/* Returns the first slot after `slot` whose node has no earlier slot, or -1. */
int redis_slot_map_next_node(const struct redis_slot_map *m, unsigned slot);

#endif
