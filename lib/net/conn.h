/*
 * conn: an HTTP/1.1 server on a libuv loop: connections, deadlines, limits, pipelining.
 *
 * A complete request is passed to the daemon as a call.  The daemon answers at once or later, on
 * the loop's thread; requests of one connection are handled one after the other, in their order.
 * While a call waits for its answer, the server continues to read (a little, for the next
 * requests), so that it notices at once when the client hangs up: then gone() is called, and the
 * call ends.
 *
 * Each peer is limited: http_limits for a message; a deadline for the first request of an
 * unauthenticated connection, for a head from its first byte, for a body from its head (renewed for
 * each MiB of it), and for an idle connection.  An answer that its client does not read has the
 * same deadline as a body.
 *
 * Unauthenticated connections (without http_call_trust()) are limited together: when there are
 * connections_max, the oldest of them is closed for a new one, and also when too many of them take
 * memory: by an incomplete head, an answer that they do not read, or TLS.  A new connection that
 * finds only authenticated ones is answered 503 and closed.  Framing errors are answered here and
 * the connection is closed; HEAD, Expect: 100-continue, keep-alive and Connection: close are
 * handled here, too.
 *
 * Everything that is written in one turn of the loop is sent in one write per connection.
 *
 * With a cluster key the same port also accepts sealed connections (net/seal.h), which are
 * recognized by their first byte.  All of the above applies to them, too; http_call_is_sealed()
 * tells that the client has the key.  With a certificate it also accepts TLS, recognized in the
 * same way.
 */
#ifndef SHOAL_NET_CONN_H
#define SHOAL_NET_CONN_H

#include <stdbool.h>
#include <stdint.h>

#include <uv.h>

#include "base/err.h"
#include "base/span.h"
#include "net/http.h"

struct http_server;
struct http_call;
struct tls_config;

struct http_server_config {
	uv_loop_t *loop;
	struct http_limits limits;
	uint32_t connections_max; /* 0: 20000 */
	uint32_t head_ms;         /* 0: 10000 */
	uint32_t body_ms;         /* 0: 60000 */
	uint32_t idle_ms;         /* 0: 300000 */
	/*
	 * The cluster key, CRYPT_KEY_LEN bytes that must not move; NULL: sealed connections are
	 * refused.  Clients may use other_key instead; NULL: there is none.
	 */
	const unsigned char *key;
	const unsigned char *other_key;
	/*
	 * The head of a request is complete, and its body is not: true accepts the body; false: c
	 * was answered, and its connection ends, whatever else the client sends.  NULL: all bodies
	 * are accepted.
	 */
	bool (*admit)(void *ctx, struct http_call *c);
	/* A request is complete.  Answer it, now or later. */
	void (*request)(void *ctx, struct http_call *c);
	/* The client hung up (or the server closes) before the end of the answer; c ends here. */
	void (*gone)(void *ctx, struct http_call *c);
	/*
	 * A call of an authenticated client has been answered, or the client has gone (status 0);
	 * its request can still be read.  Not for links.  NULL: nothing is measured.
	 */
	void (*answered)(void *ctx, struct http_call *c, unsigned status, int64_t took_ns);
	/* A sealed or TLS connection ended with an error; NULL: errors are ignored. */
	void (*bad_seal)(void *ctx, const char *peer, const struct err *why);
	void *ctx;
};

/* NULL with ENOMEM. */
struct http_server *http_server_new(const struct http_server_config *cfg, struct err *e);

/*
 * Listen: "127.0.0.1:8500", "[::1]:0" or "unix:/run/raftd.sock" (mode 0600; a socket on which no
 * server answers is replaced). *ret_port is the actual port, 0 for unix.  May be called for several
 * addresses.  Fails with EINVAL or the error of bind(2).
 */
int http_server_listen(struct http_server *s, const char *address, uint16_t *ret_port,
                       struct err *e);

/*
 * Headers that are added to each later answer that does not have them; borrowed until the server is
 * closed or others are set.  At most HTTP_SERVER_FIELDS_MAX.
 */
#define HTTP_SERVER_FIELDS_MAX 2
void http_server_set_fields(struct http_server *s, const struct http_field *fields, size_t count);

/*
 * Accept TLS from now on, too, with these files, which are read now; existing TLS connections keep
 * their certificate.  If the client CA has changed, connections with a client certificate end like
 * those with a replaced key.  Fails as tls_open() does, and changes nothing then.
 */
int http_server_set_tls(struct http_server *s, const struct tls_config *cfg, struct err *e);

/*
 * The bytes of key and other_key have changed.  Connections with another key than these two are
 * ended: idle connections, links and requests that only read in this turn; a request that changes
 * something has CONN_LINGER_MS for its answer.
 */
void http_server_change_keys(struct http_server *s);
/*
 * The number of connections that were sealed with that key (seal_key_number()), and how many of
 * them are links; 0: those whose key is no longer valid, and that have not ended yet.
 */
struct http_key_use {
	uint32_t connections, links;
};
struct http_key_use http_server_key_use(const struct http_server *s, uint64_t key);

/* Stop listening; connections are closed as soon as they have no call.  Calls continue. */
void http_server_drain(struct http_server *s);
/* Close everything (calls are gone), and free s on the loop; closed() is called then. */
void http_server_close(struct http_server *s, void (*closed)(void *ctx));

struct http_server_stat {
	uint64_t connections, accepted, refused, requests, bad_requests, bad_seals;
	uint64_t bytes_in, bytes_out;
};
void http_server_get_stat(const struct http_server *s, struct http_server_stat *ret);

/* ---- Calls.  A request may be read until its call is answered or gone. */

const struct http_in *http_call_request(const struct http_call *c);
/* Move the body into a buffer of the caller; the request has none from then on. */
void http_call_take_body(struct http_call *c, struct buf *to);
/* A pointer of the daemon for this call, NULL at first. */
void http_call_set_user(struct http_call *c, void *user);
void *http_call_user(const struct http_call *c);
/* "127.0.0.1:41234", or "unix" */
const char *http_call_peer(const struct http_call *c);
bool http_call_is_local(const struct http_call *c); /* loopback or a unix socket */
bool http_call_is_unix(const struct http_call *c);
bool http_call_is_sealed(const struct http_call *c);
/* The number of the client's key (seal_key_number()); 0: the connection is not sealed. */
uint64_t http_call_key(const struct http_call *c);
bool http_call_is_tls(const struct http_call *c);
/* The client has presented a certificate that the server's tls_config accepts. */
bool http_call_has_certificate(const struct http_call *c);
/*
 * The local address that the client connected to, "127.0.0.1:8500"; "" for a unix socket, or where
 * the kernel does not tell it.
 */
#define HTTP_CALL_ADDRESS_MAX 56
void http_call_address(const struct http_call *c, char ret[HTTP_CALL_ADDRESS_MAX]);
/*
 * The state of the proof between two daemons, kept with the connection from one call to the next
 * (daemon/peer_auth.h); empty at first.  NULL: out of memory.
 */
#define HTTP_CALL_PROOF_LEN 32
struct http_call_proof {
	char asked[HTTP_CALL_PROOF_LEN + 1];
	char shown[HTTP_CALL_PROOF_LEN + 1];
};
struct http_call_proof *http_call_proof(struct http_call *c);
/* The client is authenticated; a client with the cluster key always is. */
void http_call_trust(struct http_call *c);

struct http_answer {
	unsigned status;
	const struct http_field *fields; /* Content-Type and others, but no Content-Length */
	size_t count;
	struct span body; /* copied; empty for 204 and 304 */
};

/* Answer the call; c is invalid afterwards. */
void http_call_answer(struct http_call *c, const struct http_answer *a);

/*
 * Answer in pieces (chunked): begin (the body is the first piece, and may be empty), any number of
 * pieces, end.  http_call_queued() is the number of bytes that the client has not read yet: a
 * writer that is far ahead should wait.  http_call_abort() closes the connection without an end, so
 * that the client knows that the answer is incomplete.  After end and abort c is invalid.
 */
void http_call_begin(struct http_call *c, const struct http_answer *a);
void http_call_write(struct http_call *c, struct span data);
size_t http_call_queued(const struct http_call *c);
/* Is some of it on its way?  Then the loop turns when the client has taken that. */
bool http_call_is_sending(const struct http_call *c);
void http_call_end(struct http_call *c);
void http_call_abort(struct http_call *c);

/* ---- Links: connections that speak another protocol from here on. */

struct http_link {
	/* Bytes from the peer, borrowed during the call; it may close c. */
	void (*data)(void *ctx, struct http_call *c, struct span bytes);
	/* The connection has ended; c is invalid after this call. */
	void (*gone)(void *ctx, struct http_call *c);
	void *ctx;
};

/*
 * Answer 101 (Switching Protocols) with these headers, and take over the connection: all bytes
 * after the request go to link->data(), which is called from the loop, never from this function.
 * The request is gone; http_call_user() stays.  A link has no deadlines, and http_server_drain()
 * does not close it.
 */
void http_call_upgrade(struct http_call *c, const struct http_field *fields, size_t count,
                       const struct http_link *link);
/* Close the link; gone() is not called. */
void http_link_close(struct http_call *c);

#endif
