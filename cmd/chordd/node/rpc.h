/*
 * rpc: sends requests about records to other nodes and matches the replies to them.
 *
 * Each request goes to one node and completes exactly once: when the reply arrives, when it times
 * out, or as soon as the node is known to be unreachable.
 */
#ifndef SHOAL_CHORDD_RPC_H
#define SHOAL_CHORDD_RPC_H

#include <stdint.h>

#include "base/span.h"
#include "chordd/replica/request.h"
#include "chordd/ring/message.h"
#include "daemon/alarm.h"

#define RING_RPC_MAX        4096 /* Maximum number of requests in flight. */
#define RING_RPC_TIMEOUT_NS UINT64_C(1000000000)

struct ring_node;

struct ring_rpc {
	struct alarm alarm; /* Must be the first member. */
	struct ring_node *node;
	struct chord_peer to;
	uint64_t number; /* The request id, or 0 if the request is not in flight. */
	enum chord_request_type type;
	bool unreachable;
	/*
	 * Called when the request completes, but never from within ring_rpc_start().  The reply is
	 * borrowed.  It is NULL if no valid reply arrived, and `unreachable` then shows whether the
	 * node is known to be unreachable.
	 */
	void (*done)(struct ring_rpc *q, const struct chord_reply *reply);
	void *ctx;
};

struct ring_rpc_table {
	struct ring_rpc *slot[RING_RPC_MAX];
	uint64_t count; /* A counter from which request ids are taken. */
	size_t in_flight;
	struct chord_reply_storage room; /* Storage for the reply that is being processed. */
};

/*
 * Sends a request that times out after timeout_ns.  The caller must have set q->done and q->ctx,
 * and q->number must be 0.
 */
void ring_rpc_start(struct ring_node *n, struct ring_rpc *q, const struct chord_peer *to,
                    const struct chord_request *a, uint64_t timeout_ns);
/* Cancels a request without calling its callback.  It is safe to call for a completed request. */
void ring_rpc_cancel(struct ring_rpc *q);

/* Sends a request that gets no reply.  Delivery is not guaranteed. */
void ring_rpc_notify(struct ring_node *n, const struct chord_peer *to,
                     const struct chord_request *a);
void ring_rpc_notify_successors(struct ring_node *n, const struct chord_request *a);

/* The sender of a request, with the data that is needed to reply to it. */
struct ring_rpc_caller {
	struct chord_peer at;
	uint64_t number;
	enum chord_request_type type;
};

void ring_rpc_reply(struct ring_node *n, const struct ring_rpc_caller *to,
                    const struct chord_reply *r);

/*
 * Completes all requests in flight with a NULL reply.  ring_peers_stop() must have been called
 * first.
 */
void ring_rpc_fail_all(struct ring_node *n);

/*
 * ring_rpc_handle_reply() processes a reply frame.  ring_rpc_peer_down() fails all requests to an
 * address that cannot be reached, or to any address if `at` is NULL.
 */
void ring_rpc_handle_reply(struct ring_node *n, struct span bytes);
void ring_rpc_peer_down(struct ring_node *n, const struct chord_peer *at);

#endif
