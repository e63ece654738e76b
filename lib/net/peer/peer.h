/*
 * peer: the connecting end of a link between two daemons, which reconnects automatically on a libuv
 * loop.
 *
 * The peer connects and requests an HTTP protocol upgrade; http_call_upgrade() is the other end.
 * The link is up once the reply has status 101. Data flows only from this end to the other.  Each
 * of two nodes opens its own link, so they need not agree on which of two connections to keep.
 * When the link ends for any reason, the peer reconnects after a backoff delay (base/backoff.h),
 * and never gives up.  With a cluster key, the link uses the encrypted channel
 * (net/secure/channel.h).
 *
 * A link also ends if the other host acknowledges nothing for PEER_SILENCE_MS.  TCP alone would
 * keep it for a quarter of an hour, and retransmit too rarely to notice a repair of the network.
 *
 * While the link is down, or PEER_QUEUE_MAX bytes are already waiting, peer_out() returns NULL and
 * the message is dropped.  The protocols that use links tolerate lost messages.
 */
#ifndef SHOAL_NET_PEER_PEER_H
#define SHOAL_NET_PEER_PEER_H

#include <stddef.h>

#include <uv.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/span.h"
#include "net/http/http.h"

#define PEER_ADDRESS_MAX        112         /* Maximum length of an address. */
#define PEER_QUEUE_MAX          (32u << 20) /* Maximum number of bytes waiting to be written. */
#define PEER_SILENCE_MS         2000
/* Timeout for resolving the address, and for receiving the reply to the upgrade request. */
#define PEER_CONNECT_TIMEOUT_MS 3000
#define PEER_BACKOFF_MS         20 /* Reconnect delay after the first failure. */
#define PEER_BACKOFF_MAX_MS     1000

struct peer;
struct peer_config;

/*
 * Without a cluster key, a daemon uses the callbacks in struct peer_prover to prove to another
 * daemon that both belong to the same cluster (daemon/peer_auth.h).  The proofs are sent in HTTP
 * headers of the requests and replies.
 */
#define PEER_SUBJECT_LEN 32
#define PEER_PROOF       "X-Shoal-Proof"
struct peer_prover {
	/* Adds a header to the request which announces that this daemon can give a proof. */
	void (*offer)(void *ctx, struct buf *request);
	/*
	 * Called for a 401 reply.  Adds the requested proof to the request, which is then repeated
	 * on the same connection, and stores the subject of the proof in `subject`.  Returns false
	 * if no proof can be given.
	 */
	bool (*prove)(void *ctx, const struct http_in *reply, struct buf *request,
	              unsigned char subject[PEER_SUBJECT_LEN]);
	/*
	 * Called for a 101 reply.  Returns true if the node is trusted to receive our data.
	 * `subject` is NULL if the node did not ask for a proof.
	 */
	bool (*accepts)(void *ctx, const struct peer_config *to, const struct http_in *reply,
	                const unsigned char *subject, char *why);
	/* Called when the reply has status 403. */
	void (*refused)(void *ctx, const struct peer_config *to, const char *why);
	void *ctx;
};

struct peer_config {
	uv_loop_t *loop;
	const char *address; /* HOST:PORT, [::1]:PORT or unix:PATH.  The string is copied. */
	/*
	 * The cluster key, or NULL for a plain-text link.  Its CRYPT_KEY_LEN bytes are borrowed and
	 * must not move.
	 */
	const unsigned char *key;
	const struct peer_prover *prover; /* Borrowed.  NULL if this daemon cannot give a proof. */
	/* Id of the node to connect to, or 0 for any node.  Only the prover uses it. */
	uint64_t id;
	/*
	 * Appends the upgrade request to `to` with http_put_request().  Called once or twice for
	 * each connection.
	 */
	void (*build_request)(void *ctx, struct buf *to);
	/*
	 * Called when the reply to the upgrade request has arrived, with any status.  The link
	 * comes up if this returns true and the status is 101. Otherwise the connection is closed,
	 * and peer_error() returns the text in `why`, a buffer of PEER_WHY_MAX bytes that already
	 * holds a default reason.
	 */
	bool (*on_reply)(void *ctx, const struct http_in *reply, char *why);
	/*
	 * Called when a connection has ended or could not be established.  The peer reconnects
	 * after a delay.
	 */
	void (*lost)(void *ctx, bool was_up);
	void *ctx;
};

#define PEER_WHY_MAX  160
#define PEER_NO_REPLY "no reply"

/*
 * Creates a peer, which starts to connect when the loop next runs.  Callbacks are called only from
 * the loop, never from this function.  Fails with EINVAL for an invalid address, or with ENOMEM.
 */
struct peer *peer_open(const struct peer_config *cfg, struct err *e);
/* Closes the link and frees the peer.  No callback is called afterwards.  p may be NULL. */
void peer_close(struct peer *p);

/*
 * Sets the address for future connections; the current connection stays open.  Fails with EINVAL.
 * This function may be called from any callback, whereas peer_restart() and peer_close() may be
 * called only from the lost() callback.
 */
int peer_set_address(struct peer *p, const char *address, struct err *e);
/* Closes the connection, and reconnects without a delay. */
void peer_restart(struct peer *p);
/* Ends the link with the error PEER_NO_REPLY and calls lost().  No callback may call this. */
void peer_time_out(struct peer *p);

/*
 * Opens a new connection after the cluster key has changed.  Data that is sent in the meantime is
 * held for the new connection, and the old connection is closed once the new one is up.  By then
 * the other side has read everything from the old connection, unless megabytes were in transit,
 * which may be lost.  If the new connection fails, the old connection stays in use, and the attempt
 * is repeated after a delay.
 */
void peer_reconnect(struct peer *p);

bool peer_is_up(const struct peer *p);
/*
 * Returns the reason why the link is down, as one line without a final period, or "" if the link is
 * up.
 */
const char *peer_error(const struct peer *p);

/*
 * Returns the buffer to append output to, or NULL if nothing can be sent now.  The daemon calls
 * peer_flush() at the end of each loop iteration to send the output.
 */
struct buf *peer_out(struct peer *p);
void peer_flush(struct peer *p);
/* Returns true if earlier output is waiting for room in the socket or for a new connection. */
bool peer_is_congested(const struct peer *p);
/* Returns true if the kernel has sent data that the other host has not acknowledged yet. */
bool peer_is_transmitting(const struct peer *p);
/* Works like peer_is_congested(), but also counts bulk data in the socket's buffer. */
bool peer_has_backlog(const struct peer *p);

#endif
