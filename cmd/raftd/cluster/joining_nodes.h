/*
 * joining_nodes: tracks new nodes that keep a link to this node until they are added to a cluster.
 *
 * No data is sent on such a link.  A new node has only one link at a time, so the link shows that
 * it follows this node and no other.
 */
#ifndef SHOAL_RAFTD_JOINING_NODES_H
#define SHOAL_RAFTD_JOINING_NODES_H

#include <stddef.h>

#include "net/server/http_server.h"
#include "raftd/raft/conf.h"
#include "raftd/replica/hello.h"

struct joining_node {
	struct http_call *call; /* The call that holds the link, or NULL if this slot is free. */
	struct hello hello;
};

struct joining_nodes {
	const struct hello *self; /* This node's hello (borrowed). */
	struct joining_node node[RAFT_MEMBERS_MAX];
};

/*
 * Accepts the call as the link of a joining node, or replies with status 503 if all slots are in
 * use.
 */
void joining_nodes_accept(struct joining_nodes *nodes, struct http_call *c,
                          const struct hello *from);
size_t joining_nodes_count(const struct joining_nodes *nodes);
/* Closes the links of all joining nodes. */
void joining_nodes_close_all(struct joining_nodes *nodes);

#endif
