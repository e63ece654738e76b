/*
 * client_request: carries out a client's read or write by finding the key's owner and forwarding
 * the request to it.
 *
 * If the ring changes in the meantime, the request is retried until it gets a definite reply or
 * times out.  A write may therefore reach two owners.  The second owner recognizes the repetition
 * by the random write id.
 */
#ifndef SHOAL_CHORDD_CLIENT_REQUEST_H
#define SHOAL_CHORDD_CLIENT_REQUEST_H

#include "base/buf.h"
#include "node/ring.h"
#include "node/rpc.h"

#define CLIENT_REQUEST_TIMEOUT_NS UINT64_C(4000000000)

struct client_request {
	struct alarm alarm; /* Must be the first member. */
	struct ring_node *node;
	/* The request for the owner.  Its byte spans are borrowed from the caller. */
	struct chord_request request;
	struct chord_id key;
	struct ring_lookup lookup;
	struct ring_rpc q;
	uint64_t until;
	unsigned tries;
	bool reached_owner; /* True if an owner may have started to execute the request. */
	/*
	 * Called with the owner's reply, which is borrowed, or with NULL after a timeout.  It is
	 * never called from within client_request_start().
	 */
	void (*done)(struct client_request *e, const struct chord_reply *r);
};

/*
 * Starts the request.  The caller must have set `request` and `done`, and zeroed the other fields.
 */
void client_request_start(struct client_request *e, struct ring_node *n);
void client_request_cancel(struct client_request *e);

#endif
