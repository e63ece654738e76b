/*
 * hello: the HTTP handshake with which one node opens a link to another.
 *
 * The request has these headers:
 *
 *	GET /v1/raft/link HTTP/1.1
 *	Connection: Upgrade
 *	Upgrade: raftd/1
 *	X-Raftd-Cluster: 3f1c...        the sender's cluster id, or "none"
 *	X-Raftd-Cluster-Name: prod      the sender's cluster name, if it has a name
 *	X-Raftd-From: 8ab0...           the sender's id
 *	X-Raftd-To: 11d2...             the expected id of the receiver, or "any"
 *	X-Raftd-At: 10.0.0.3:8500       the address that the sender dialed
 *	X-Raftd-Address: 10.0.0.2:8500  the address at which the sender listens
 *	X-Raftd-Name: b                 the sender's name
 *	X-Raftd-Expect: 3               nodes needed to bootstrap; 0 disables bootstrapping
 *	X-Raftd-Start: 12 3f1c... 0     the sender's start count and incarnation (others.h)
 *	X-Raftd-Seen: 7 8ab0... 40517   the sender's record of the receiver
 *	X-Raftd-Tokens: 1               the sender supports the cluster's access tokens
 *	X-Raftd-Offsets: 1
 *	X-Raftd-Result-Parts: 1
 *	X-Raftd-Forward-Terms: 1
 *
 * This node ignores the last three headers.  During a rolling upgrade, a peer may need them to
 * raise the fencing tokens at a restore, send long results in parts, or retry forwarded commands.
 *
 * The reply is 101 Switching Protocols, or 409 with the reason as text and possibly these headers:
 *
 *	X-Raftd-Follow: 10.0.0.1:8500   the address to try instead
 *	X-Raftd-Twin: 1                 another live process has the sender's identity
 *
 * Ids have 16 hex digits.  The reply carries the replying node's X-Raftd-Cluster and X-Raftd-From,
 * and its record of the requester in X-Raftd-Seen.  A node that fails to present a required access
 * token (daemon/peer_auth.h) receives no ids.  After a 101 reply, the connection carries frames
 * (net/peer/frame.h).
 */
#ifndef SHOAL_RAFTD_REPLICA_HELLO_H
#define SHOAL_RAFTD_REPLICA_HELLO_H

#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "net/http/http.h"
#include "net/peer/peer.h"
#include "net/server/http_server.h"
#include "raftd/replica/others.h"

#define HELLO_PATH        "/v1/raft/link"
#define HELLO_PROTOCOL    "raftd/1"
#define HELLO_ADDRESS_MAX 112 /* Enough for "unix:" and the longest socket path. */
#define HELLO_NAME_MAX    63

struct hello {
	uint64_t cluster;                      /* 0 if the node does not belong to a cluster yet. */
	char cluster_name[HELLO_NAME_MAX + 1]; /* Empty if the cluster has no name. */
	uint64_t from;
	uint64_t to; /* Expected id of the receiver, or 0 to accept any node. */
	/* The address at which `to` was dialed, or empty if it was not given. */
	char at[HELLO_ADDRESS_MAX + 1];
	uint64_t expect;
	bool supports_tokens;
	char address[HELLO_ADDRESS_MAX + 1];
	char name[HELLO_NAME_MAX + 1];
	/* The sender's start count and incarnation.  The count is 0 if they were not given. */
	struct seen start;
	struct seen seen; /* The sender's record of the other node, or zeros if it has no record. */
	/*
	 * Only set for this node: the cluster key that encrypts its links, or NULL for unencrypted
	 * links.
	 */
	const unsigned char *key;
	/*
	 * Only set for this node: the means by which it authenticates to other nodes without a
	 * cluster key, or NULL.
	 */
	const struct peer_prover *prover;
};

/*
 * Copies `text` as a C string into `to`, which has max + 1 bytes.  Returns false if the text is
 * empty, is longer than `max` or contains a NUL.
 */
bool hello_set_text(char *to, size_t max, struct span text);

/* Appends the handshake request to `to`. */
void hello_put_request(struct buf *to, const struct hello *h);
/* Parses a handshake request.  Fails with EINVAL if the request is not a valid handshake. */
int hello_parse_request(const struct http_in *request, struct hello *ret, struct err *e);

/*
 * Returns true if both nodes have a cluster name and the names differ.  Such nodes must not
 * connect.
 */
bool hello_cluster_names_differ(const struct hello *a, const struct hello *b);

/*
 * Replies with 101, which turns the HTTP call into a link.  self->seen must describe the requester.
 */
void hello_accept(struct http_call *c, const struct hello *self, const struct http_link *how);
/*
 * Rejects the handshake.  `why` is one line without a final period.  `follow` is the address that
 * the requester should try next, or NULL.
 */
void hello_refuse(struct http_call *c, const struct hello *self, unsigned status, const char *why,
                  const char *follow);
/*
 * The reason for rejecting a handshake that was meant for another node.  The requester's link
 * reports the same text as its error.
 */
#define HELLO_ELSEWHERE "another node answers there"
/*
 * Rejects the handshake because another process is already running with the requester's identity.
 */
void hello_refuse_duplicate(struct http_call *c, const struct hello *self);

/*
 * Parses the cluster id and node id from a handshake reply; a missing id is 0. *ret_follow is the
 * address to try next, or empty.
 */
void hello_parse_reply(const struct http_in *reply, uint64_t *ret_cluster, uint64_t *ret_from,
                       struct span *ret_follow);
/*
 * Parses the other node's record of this node from a handshake reply.  Returns true if the reply
 * rejects this process as a duplicate of a running node.
 */
bool hello_parse_seen(const struct http_in *reply, struct seen *ret);

#endif
