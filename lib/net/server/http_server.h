/*
 * http_server: an HTTP/1.1 server on a libuv loop, with deadlines, limits and pipelining.
 *
 * The server passes each complete request to the daemon as a "call".  The daemon replies at once or
 * later, on the loop's thread.  The requests of one connection are handled one at a time, in order.
 * While a call waits for its reply, the server keeps reading a limited amount of input, so that it
 * notices at once when the client disconnects.  It then calls gone(), and the call ends.
 *
 * Each client is subject to http_limits for a message, and to deadlines: for the first request of
 * an unauthenticated connection, for a request head (counted from its first byte), for a body
 * (counted from the head, and renewed for each MiB), and for an idle connection.  A reply that the
 * client does not read has the same deadline as a body.
 *
 * Unauthenticated connections (see http_call_trust()) also share two limits.  The oldest of them is
 * closed when a new connection would exceed connections_max, and also when too many of them hold
 * memory for an incomplete head, an unread reply or TLS.  If all connections are authenticated, a
 * new connection above the limit receives status 503 and "X-Raftd-Outcome: none", and is closed.
 *
 * The server replies to framing errors itself and closes the connection.  It also handles HEAD,
 * Expect: 100-continue, keep-alive and Connection: close.  All output of one loop iteration is sent
 * in one write per connection.
 *
 * With a cluster key, the same port also accepts encrypted channels (net/secure/channel.h), which
 * are recognized by their first byte.  All of the above applies to them too, and
 * http_call_has_cluster_key() shows that the client has the key.  With a certificate, the port also
 * accepts TLS, which is recognized in the same way.
 */
#ifndef SHOAL_NET_SERVER_HTTP_SERVER_H
#define SHOAL_NET_SERVER_HTTP_SERVER_H

#include <stdint.h>

#include <uv.h>

#include "base/err.h"
#include "base/span.h"
#include "net/http/http.h"

struct channel;
struct http_server;
struct http_call;
struct tls_config;

struct http_server_config {
	uv_loop_t *loop;
	struct http_limits limits;
	uint32_t connections_max; /* Maximum number of open connections; 0 selects 20000. */
	/*
	 * Maximum number of requests with a body above 64 KiB that are read or served at a time, or
	 * 0 for no limit.  Further bodies wait in the kernel.
	 */
	uint32_t uploads_max;
	const char *too_large; /* The text of status 413, or NULL for the default. */
	uint32_t head_ms;      /* Timeout for receiving a request head; 0 selects 10000. */
	/* Timeout for progress in a request body or in a reply; 0 selects 60000. */
	uint32_t body_ms;
	uint32_t idle_ms; /* Timeout for an idle connection; 0 selects 300000. */
	/*
	 * The cluster key, or NULL to refuse encrypted channels.  Its CRYPT_KEY_LEN bytes are
	 * borrowed and must not move.  other_key is a second cluster key that clients may use
	 * instead, or NULL.
	 */
	const unsigned char *key;
	const unsigned char *other_key;
	/*
	 * Optional callback that lets clients encrypt with the hash of an access token; see
	 * channel_accept_tokens().  Without a cluster key, only remote clients may do so.
	 */
	void (*find_token_key)(void *ctx, struct channel *s);
	/*
	 * Called when the head of a request is complete but its body is not.  Returns true to
	 * accept the body.  Returns false if it replies to c, now or later; the connection then
	 * ends, whatever else the client sends.  If this callback is NULL, all bodies are accepted.
	 */
	bool (*admit)(void *ctx, struct http_call *c);
	/* Called when a request is complete.  The daemon must reply to c, now or later. */
	void (*request)(void *ctx, struct http_call *c);
	/*
	 * Called if the client disconnects, or the server closes, before the reply is complete.  c
	 * is invalid afterwards.
	 */
	void (*gone)(void *ctx, struct http_call *c);
	/*
	 * Optional callback for metrics.  Called when the request of an authenticated client has
	 * received its reply, or with status 0 if the client disconnected first.  The request can
	 * still be read.  Not called for upgraded connections (links).
	 */
	void (*replied)(void *ctx, struct http_call *c, unsigned status, int64_t took_ns);
	/*
	 * Optional callback.  Called when an encrypted channel or a TLS connection ends with an
	 * error.
	 */
	void (*encryption_error)(void *ctx, const char *peer, const struct err *why);
	/* Optional callback.  Called for each connection that exceeds connections_max. */
	void (*full)(void *ctx, uint32_t connections_max);
	void *ctx;
};

/* Creates a server that does not listen yet.  Returns NULL on error (ENOMEM). */
struct http_server *http_server_new(const struct http_server_config *cfg, struct err *e);

/*
 * Listens on an address such as "127.0.0.1:8500", "[::1]:0" or "unix:/run/raftd.sock".  A Unix
 * socket gets mode 0600, and replaces a stale socket on which no server listens.  Sets *ret_port to
 * the actual port, or to 0 for a Unix socket.  May be called for several addresses.  Fails with
 * EINVAL or the error of bind(2).
 */
int http_server_listen(struct http_server *s, const char *address, uint16_t *ret_port,
                       struct err *e);

/*
 * http_server_set_fields() sets up to HTTP_SERVER_FIELDS_MAX headers that are added to every later
 * reply that lacks them.  The headers are borrowed until the server is closed or they are replaced.
 */
#define HTTP_SERVER_FIELDS_MAX 2
void http_server_set_fields(struct http_server *s, const struct http_field *fields, size_t count);

/*
 * Enables TLS, or reloads its files, which are read immediately.  Existing TLS connections keep
 * their certificate.  If the client CA has changed, connections with a client certificate are
 * closed as described at http_server_change_keys().  Fails as tls_open() does, and then changes
 * nothing.
 */
int http_server_set_tls(struct http_server *s, const struct tls_config *cfg, struct err *e);

/*
 * Notifies the server that the bytes of key and other_key have changed, and closes the connections
 * that use any other cluster key.  Idle connections, links and read-only requests are closed in
 * this loop iteration.  A request that modifies data is given CONN_LINGER_MS for its reply.
 */
void http_server_change_keys(struct http_server *s);
/*
 * Closes, in the same way, each connection whose token is_valid() rejects.  The id is that of
 * http_call_set_token().
 */
void http_server_revoke_tokens(struct http_server *s, bool (*is_valid)(void *ctx, uint64_t id),
                               void *ctx);
/*
 * Result of http_server_key_use(): how many connections use a given cluster key (see
 * channel_key_id()), and how many of those are links.  Key id 0 counts the connections that are
 * still open although their key is no longer valid.
 */
struct http_key_use {
	uint32_t connections, links;
};
struct http_key_use http_server_key_use(const struct http_server *s, uint64_t key);

/*
 * Stops listening, and closes each connection as soon as it has no request in progress.  Requests
 * in progress continue.
 */
void http_server_drain(struct http_server *s);
/* Returns true if closing the server now would truncate a reply. */
bool http_server_is_sending(const struct http_server *s);
/*
 * Closes all listeners and connections, calling gone() for unfinished calls.  Later, from the loop,
 * frees s and calls closed().
 */
void http_server_close(struct http_server *s, void (*closed)(void *ctx));

struct http_server_stat {
	uint64_t connections, accepted, refused, requests, bad_requests, encryption_errors;
	uint64_t bytes_in, bytes_out;
};
void http_server_get_stat(const struct http_server *s, struct http_server_stat *ret);

/* ---- Calls.  A request may be read until the reply is given or gone() is called. */

const struct http_in *http_call_request(const struct http_call *c);
/* Passes a call that has no reply yet to the callback request() again. */
void http_call_repeat(struct http_call *c);
/* Moves the request body into the caller's buffer.  The request has an empty body afterwards. */
void http_call_move_body(struct http_call *c, struct buf *to);
/* Attaches a pointer of the daemon to this call.  The pointer is NULL at the start of each call. */
void http_call_set_user(struct http_call *c, void *user);
void *http_call_user(const struct http_call *c);
/* Returns the client's address, such as "127.0.0.1:41234", or "unix" for a Unix socket. */
const char *http_call_peer(const struct http_call *c);
/* Returns true if the client connected from a loopback address or a Unix socket. */
bool http_call_is_local(const struct http_call *c);
bool http_call_is_unix(const struct http_call *c);
/* Returns true if the client's socket belongs to root or to the user of this process. */
bool http_call_is_own_user(struct http_call *c);
/* Returns true if the connection uses TLS or the encrypted channel. */
bool http_call_is_encrypted(const struct http_call *c);
bool http_call_has_cluster_key(const struct http_call *c);
/* Records a nonzero id of the access token that the connection uses. */
void http_call_set_token(struct http_call *c, uint64_t id);
/*
 * Returns the id of the client's cluster key (see channel_key_id()), or 0 if the connection does
 * not use a cluster key.
 */
uint64_t http_call_key_id(const struct http_call *c);
bool http_call_is_tls(const struct http_call *c);
/* Returns true if the client presented a certificate that the server's tls_config accepts. */
bool http_call_has_certificate(const struct http_call *c);
/*
 * http_call_address() writes the local address that the client connected to, such as
 * "127.0.0.1:8500".  It writes "" for a Unix socket, or if getsockname() fails.
 */
#define HTTP_CALL_ADDRESS_MAX 56
void http_call_address(const struct http_call *c, char ret[HTTP_CALL_ADDRESS_MAX]);
/*
 * State of the challenge-response authentication between two daemons (daemon/peer_auth.h).  The
 * state starts empty and stays with the connection from one call to the next.  http_call_proof()
 * returns it, or NULL if out of memory.
 */
#define HTTP_CALL_PROOF_LEN 32
struct http_call_proof {
	char asked[HTTP_CALL_PROOF_LEN + 1];
	char shown[HTTP_CALL_PROOF_LEN + 1];
};
struct http_call_proof *http_call_proof(struct http_call *c);
/*
 * Marks the client as authenticated, which exempts it from the limits for unauthenticated
 * connections.  A client that has the cluster key is marked automatically.
 */
void http_call_trust(struct http_call *c);

struct http_server_reply {
	unsigned status;
	/* Headers such as Content-Type.  Must not include Content-Length. */
	const struct http_field *fields;
	size_t count;
	struct span body; /* The body is copied.  Empty for status 204 and 304. */
};

/* Sends a complete reply and ends the call.  c is invalid afterwards. */
void http_call_reply(struct http_call *c, const struct http_server_reply *a);

/*
 * Streaming (chunked) replies: call http_call_begin(), whose body is the first piece and may be
 * empty, then http_call_write() any number of times, then http_call_end().  http_call_queued()
 * returns the number of bytes that are waiting to be sent; a writer should pause while that is
 * large.  http_call_abort() closes the connection without ending the body, so that the client knows
 * that the reply is incomplete.  c is invalid after http_call_end() and http_call_abort().
 */
void http_call_begin(struct http_call *c, const struct http_server_reply *a);
/* Begins a reply that has a Content-Length.  Exactly that many bytes must be written. */
void http_call_begin_sized(struct http_call *c, const struct http_server_reply *a, uint64_t length);
void http_call_write(struct http_call *c, struct span data);
size_t http_call_queued(const struct http_call *c);
/*
 * Returns true if a write to the client is in progress.  In that case the loop will wake up when
 * the write completes.
 */
bool http_call_is_sending(const struct http_call *c);
void http_call_end(struct http_call *c);
void http_call_abort(struct http_call *c);

/* ---- Links: connections that were upgraded from HTTP to another protocol. */

struct http_link {
	/*
	 * Called with bytes from the peer, which are borrowed during the call.  The callback may
	 * close c.
	 */
	void (*data)(void *ctx, struct http_call *c, struct span bytes);
	/* Called when the connection has ended.  c is invalid afterwards. */
	void (*gone)(void *ctx, struct http_call *c);
	void *ctx;
};

/*
 * Replies 101 (Switching Protocols) with these headers, and turns the connection into a link.  All
 * bytes after the request go to link->data(), which is called from the loop and never from this
 * function.  The request is released, but http_call_user() is kept.  A link has no deadlines, and
 * http_server_drain() does not close it.
 */
void http_call_upgrade(struct http_call *c, const struct http_field *fields, size_t count,
                       const struct http_link *link);
/* Closes the link without calling its gone() callback. */
void http_link_close(struct http_call *c);

#endif
