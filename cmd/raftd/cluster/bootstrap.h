/*
 * bootstrap: makes a new node search for other nodes until it is added to a cluster or founds a
 * cluster.
 *
 * New nodes agree on a founder by following the node with the smallest id.  Each node contacts its
 * --join addresses and obeys redirects:
 *
 * - A cluster member redirects it to the leader, which adds it to the cluster.
 * - A new node that follows another node redirects it to that node.
 * - If the contacted node follows no other node, the node with the greater id follows the node with
 *   the smaller id.
 *
 * A chain of followers thus always leads to smaller ids and ends at a single node, whichever
 * addresses were known at first.  It is enough that all nodes but one know a single address.
 *
 * The node that is followed by all other expected nodes founds the cluster, with all of them as
 * voters.  A node follows only one node at a time, and a node that follows does not found, so N
 * nodes that expect N nodes found exactly one cluster.  If more than N nodes start at once with
 * different addresses, two clusters can arise only if a connection moves at the very moment of the
 * founding.  The two then have different ids and stay separate.
 */
#ifndef SHOAL_RAFTD_BOOTSTRAP_H
#define SHOAL_RAFTD_BOOTSTRAP_H

#include <uv.h>

#include "base/buf.h"
#include "base/err.h"
#include "joining_nodes.h"
#include "raftd/replica/hello.h"

#define BOOTSTRAP_CONTACTS_MAX 16

struct bootstrap;

/*
 * Starts to contact the addresses in `join`.  `self` and `joining` are borrowed.  Fails with EINVAL
 * for an invalid address, E2BIG for too many addresses, or ENOMEM.
 */
struct bootstrap *bootstrap_open(uv_loop_t *loop, const struct hello *self,
                                 struct joining_nodes *joining, const char *const *join,
                                 size_t join_count, struct err *e);
/* Stops the search and frees b, which may be NULL. */
void bootstrap_close(struct bootstrap *b);

/* Adds `address` to the contacts and dials it next. */
int bootstrap_dial_address(struct bootstrap *b, struct span address, struct err *e);
/* Handles and replies to the hello of another new node. */
void bootstrap_handle_hello(struct bootstrap *b, struct http_call *c, const struct hello *from);
/* Returns true if this node currently follows the node `id`. */
bool bootstrap_follows(const struct bootstrap *b, uint64_t id);
/* Returns true if all other expected nodes follow this node, which must then found the cluster. */
bool bootstrap_may_found(const struct bootstrap *b);
/* Appends a description of what the node is waiting for, as one sentence without a full stop. */
void bootstrap_explain(const struct bootstrap *b, struct buf *to);

#endif
