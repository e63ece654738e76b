/*
 * access: decides which clients may use a daemon, and which nodes may be its peers.
 *
 * Without a cluster key or TLS, a daemon listens on and serves only its own machine.  With a
 * cluster key it may listen anywhere, and a client that uses the encrypted channel
 * (net/secure/channel.h) may connect from anywhere.  Peers must then use the encrypted channel,
 * even on the same machine.  Unencrypted clients from other machines are refused with an
 * explanation, unless the daemon was started with --allow-plaintext-clients.
 *
 * Clients without the cluster key can use TLS, or the encrypted channel with the hash of their
 * access token as its key.
 *
 * access_grant() decides what a client may do.  Without a token file, a request that has no
 * credentials is admitted only from root and from the daemon's own user.
 *
 * A web browser on an admitted machine sends requests on behalf of any page that is open in it.  So
 * two rules apply to unencrypted TCP requests without an access token.  A request that changes
 * something must not come from another site (Origin header).  And a browser must use a known host
 * name (Host header); otherwise a page whose own name resolves to this daemon could read the
 * replies (DNS rebinding).  See access_is_browser().
 */
#ifndef SHOAL_DAEMON_ACCESS_H
#define SHOAL_DAEMON_ACCESS_H

#include <stdint.h>

#include "base/crypt.h"
#include "base/err.h"
#include "daemon/route.h"
#include "daemon/tokens.h"
#include "net/server/http_server.h"
#include "os/log.h"

#define ACCESS_HOSTS_MAX 16

struct access_control {
	unsigned char key[CRYPT_KEY_LEN];
	/*
	 * A second cluster key that clients may also use, or a copy of `key` if there is only one.
	 */
	unsigned char other_key[CRYPT_KEY_LEN];
	bool has_key;
	bool allows_plain; /* True if --allow-plaintext-clients was given. */
	bool has_tls;
	bool has_token_file;
	bool key_gives_no_rights; /* As in struct serve_config. */
	/*
	 * The host names, with or without a port, by which browsers may address the daemon.  They
	 * come from --host and --advertise.
	 */
	const char *hosts[ACCESS_HOSTS_MAX];
	size_t host_count;
	/*
	 * The origin of the daemon's page at a reverse proxy, as browsers send it, or NULL.  A
	 * proxy may replace the Host header, which then differs from the origin.
	 */
	const char *origin;
	const struct log *log;
	uint64_t logged_ms; /* Time at which access_log_channel_error() last wrote a line. */
};

/*
 * Reads the cluster key from key_file, which may be NULL.  Fails as keyfile_read() does.  The
 * caller must have set the other members of g, which are left unchanged; `log` is borrowed.
 */
int access_open(struct access_control *g, const char *key_file, struct err *e);
/*
 * Reads the key file again and replaces the keys in place, for all future connections.  Changes
 * nothing on failure.
 */
int access_reload(struct access_control *g, const char *key_file, struct err *e);
/* Erases the cluster keys from memory. */
void access_close(struct access_control *g);

/*
 * Return the first and the second cluster key, or NULL if there is no key.  The pointers are meant
 * for http_server_config and peer_config, and stay valid until access_close().
 */
const unsigned char *access_cluster_key(const struct access_control *g);
const unsigned char *access_other_key(const struct access_control *g);

/*
 * Checks whether the daemon may listen on this address.  Fails with EPERM and a message that names
 * the missing option.
 */
int access_check_listen_address(const struct access_control *g, const char *address, struct err *e);

/*
 * Checks whether the call's connection may be used at all.  Returns NULL if so, and otherwise the
 * reason, to be sent with status 403.
 */
const char *access_connection_refusal(const struct access_control *g, const struct http_call *c);
/* Offers each token's hash as the key of a new channel.  Returns true if the client uses one. */
bool access_try_token_keys(const struct tokens *t, struct channel *s);
/* Returns the rights of a listed token, and marks the call for its revocation, or returns NULL. */
const struct grant *access_find_token(const struct tokens *t, struct http_call *c,
                                      struct span token);
/*
 * Returns the rights of the client that has sent `token`, which may be empty.  t is the token file,
 * or NULL if there is none, in which case the token is ignored.
 */
struct grant access_grant(const struct access_control *g, const struct tokens *t,
                          struct http_call *c, struct span token);
/* Returns true if a client with this grant may use a route that has the right `needed`. */
bool access_allows(const struct access_control *g, const struct http_call *c,
                   const struct grant *grant, enum route_right needed);
/*
 * Applies the rules for browsers.  Returns NULL if the request is allowed, and otherwise the
 * reason, to be sent with status 403.
 */
const char *access_browser_refusal(const struct access_control *g, const struct http_call *c,
                                   const struct grant *grant, enum route_right needed);
/*
 * Returns true if the request comes from a web browser.  Browsers always send Accept-Language, and
 * a page cannot remove it.  Node's fetch() sends it too, but with Sec-Fetch-Mode and without
 * Sec-Fetch-Site.  A browser sends both of these or neither, and a page cannot set them.
 */
bool access_is_browser(const struct http_in *in);
/*
 * Checks whether the caller may act as another node of the cluster.  Returns NULL if so, and
 * otherwise the reason, to be sent with status 403.
 */
const char *access_peer_refusal(const struct access_control *g, struct http_call *c);

/*
 * Logs an error of the encrypted channel, for the callback in http_server_config.  Writes at most
 * one line per second, because unauthenticated clients can cause any number of errors.
 */
void access_log_channel_error(struct access_control *g, uint64_t now_ms, const char *peer,
                              const struct err *why);

#endif
