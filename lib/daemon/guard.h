/*
 * guard: decides which clients may use a daemon, and which nodes are its peers.
 *
 * Without a cluster key a daemon serves only its own machine, and listens nowhere else.  With a key
 * it listens anywhere: a client that has the key, and seals its connection (net/seal.h), may send
 * requests from anywhere, and nothing else is accepted as a peer, not even from the same machine.
 * Plain clients from beyond loopback are refused with an explanation, unless the daemon was started
 * to serve them, too.
 *
 * Clients without the key can use TLS.  One from beyond loopback may do what its token permits, or
 * everything with a certificate that the daemon accepts.
 *
 * A web browser on such a machine sends requests for any page that is open in it.  So a plain
 * request over TCP without a token must not come from another page when it changes something
 * (Origin), and may name only known hosts (Host): otherwise a page whose own name resolves to this
 * daemon could read the answer.  These rules apply only to browsers: guard_is_browser().
 */
#ifndef SHOAL_DAEMON_GUARD_H
#define SHOAL_DAEMON_GUARD_H

#include <stdbool.h>
#include <stdint.h>

#include "base/crypt.h"
#include "base/err.h"
#include "daemon/tokens.h"
#include "net/conn.h"
#include "os/log.h"

#define GUARD_HOSTS_MAX 16

struct guard {
	unsigned char key[CRYPT_KEY_LEN];
	unsigned char
	    other_key[CRYPT_KEY_LEN]; /* callers may use this one, too; or a copy of the key */
	bool has_key;
	bool allows_plain; /* --allow-plaintext-clients */
	bool has_tls;
	/*
	 * Names by which browsers may address the daemon, with or without a port: --host,
	 * --advertise.
	 */
	const char *hosts[GUARD_HOSTS_MAX];
	size_t host_count;
	const struct log *log;
	uint64_t told_ms; /* for guard_log_error() */
};

/*
 * Read the key; key_file may be NULL.  Fails as keyfile_read() does.  The caller has set the other
 * members of g (log: borrowed), which do not change.
 */
int guard_open(struct guard *g, const char *key_file, struct err *e);
/*
 * Read the file again: the key is replaced in place, for all connections that begin from now on.  A
 * failure changes nothing.
 */
int guard_reload(struct guard *g, const char *key_file, struct err *e);
/* Wipe the key. */
void guard_close(struct guard *g);

/* For http_server_config and peer_config; valid until guard_close().  NULL: none. */
const unsigned char *guard_key(const struct guard *g);
const unsigned char *guard_other_key(const struct guard *g);

/*
 * May a daemon listen on this address?  Fails with EPERM, and a message that says what is missing.
 */
int guard_check_address(const struct guard *g, const char *address, struct err *e);

/* NULL: the client of this call may use the daemon; else the reason, to be answered with 403. */
const char *guard_refuses(const struct guard *g, const struct http_call *c);
/*
 * The same by what the head of a request shows: does the token, of these tokens (NULL: everybody
 * may do everything), give the right that it takes?  A client that may is trusted from then on
 * (http_call_trust()), unless nothing was needed and nothing was shown.
 */
const char *guard_refuses_request(const struct guard *g, const struct tokens *t,
                                  struct http_call *c, struct span token, enum tokens_right needed);
/*
 * Does the request come from a web browser?  Browsers always send Accept-Language, and a page
 * cannot remove it.  Node's fetch() sends it too, but with Sec-Fetch-Mode and without
 * Sec-Fetch-Site.  A browser sends both of these or neither, and a page cannot set them.
 */
bool guard_is_browser(const struct http_in *in);
/* The answer to a token without the necessary right. */
extern const char guard_denied[];
/* The same for requests that only another daemon of the cluster may send. */
const char *guard_refuses_peer(const struct guard *g, const struct http_call *c);

/*
 * For bad_seal of http_server_config: log the error.  Unauthenticated clients may try as often as
 * they like: it is at most one line a second.
 */
void guard_log_error(struct guard *g, uint64_t now_ms, const char *peer, const struct err *why);

#endif
