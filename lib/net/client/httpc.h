/*
 * httpc: a small blocking HTTP/1.1 client for short-lived tools, with one connection and one
 * request at a time.
 *
 * The client handles the http://HOST:PORT and unix:PATH of stores itself.  It leaves https:// and
 * all third-party servers to libcurl, which is loaded on demand.  Each call has a deadline.  The
 * connection is kept between calls, and reopened if the server has closed it; libcurl keeps it only
 * between idempotent requests.  The client uses neither libuv nor global variables.
 *
 * Failover: if the URL has several hosts, `start` selects the first.  The client tries the next
 * host if it cannot connect, gets no reply within the host's share of the time, or gets a status of
 * 500 or above.  A request that modifies data is sent again, to the same host or another, only if
 * it was certainly not executed: either none of its bytes was sent, or the reply has the header
 * "X-Raftd-Outcome: none", which our daemons send.  An `idempotent` request may be sent again at
 * any time before part of a reply has been passed to the caller.
 *
 * Timeouts: while other hosts remain to be tried, each host gets an equal share of the time until
 * the deadline.  The share limits the lookup of the name, connecting (as does HTTPC_CONNECT_MS)
 * and, for an idempotent request, each silence before or within the reply.  Set answer_ns for a
 * long poll, or the client gives up on a host that is only waiting as requested.
 *
 * A host that is switched off does not refuse connections.  If the first of several hosts has not
 * accepted the connection after HTTPC_FIRST_DIAL_MS, it is therefore tried again after the others.
 * This does not apply to libcurl's connections.
 *
 * Clusters: with `is_cluster`, a reply is accepted only if its X-Raftd-Cluster header names the
 * cluster that replied first, and each request names the cluster that it is for.  The hosts of a
 * URL might belong to two clusters.  Before it returns the first reply, the client therefore probes
 * all other hosts in parallel (httpc_probe.h), and the hosts that reply in time must belong to the
 * same cluster.  This costs an extra round trip if the first request must not reach the wrong
 * cluster.
 *
 * With a cluster key, connections use the encrypted channel (net/secure/channel.h).  A host with a
 * different cluster key, or without one, is treated as unreachable.
 */
#ifndef SHOAL_NET_CLIENT_HTTPC_H
#define SHOAL_NET_CLIENT_HTTPC_H

#include <stddef.h>
#include <stdint.h>

#include "base/crypt.h"
#include "base/err.h"
#include "base/span.h"
#include "base/url/url.h"
#include "net/http/http.h"
#include "net/secure/tls_client.h"

#define HTTPC_CONNECT_MS    5000
#define HTTPC_FIRST_DIAL_MS 300

/* Size of a buffer for a host name plus "[", "]:65535" and a NUL. */
#define HTTPC_HOST_MAX         (URL_HOST_LEN_MAX + 9)
#define HTTPC_CLUSTER_ID_LEN   16
#define HTTPC_CLUSTER_NAME_MAX 63

struct httpc;

struct httpc_config {
	const struct url *url; /* Borrowed.  The scheme must be URL_HTTP, URL_HTTPS or URL_UNIX. */
	uint16_t port;         /* Default port, for hosts in the URL that have no port. */
	uint32_t start;        /* A random number that selects the first host to try. */
	struct http_limits limits; /* Size limits for a reply. */
	/*
	 * The cluster key, or NULL for plain-text connections.  Its CRYPT_KEY_LEN bytes are
	 * borrowed and must not move.
	 */
	const unsigned char *key;
	bool key_is_token; /* `key` is the hash of an access token. */
	/*
	 * Optional callback that reads the current cluster key again, so that a long-running client
	 * survives a key rotation.  Called when a host turns out to have a different key.  Returns
	 * false if there is no key.
	 */
	bool (*read_key)(unsigned char ret[CRYPT_KEY_LEN]);
	/*
	 * Borrowed TLS settings for the client's own connections, or NULL.  Unlike https://, this
	 * supports client certificates.  Not for use with `key` or is_cluster.
	 */
	const struct tls_client_config *tls;
	const char *tls_name; /* The name in the servers' certificates, or NULL for the host's. */

	bool is_cluster;
	/*
	 * With is_cluster, the id or name of the only acceptable cluster, or NULL to accept any
	 * cluster.
	 */
	const char *cluster;

	/*
	 * The server is not a store, but for example a webhook.  The proxy variables then apply to
	 * http:// too, and a reply's body is cut off at limits.body_max instead of being refused.
	 */
	bool is_third_party;
	/*
	 * Maximum number of redirects that such a server may cause.  A redirect can turn a POST
	 * into a GET.  A redirect to another host removes the Authorization header.
	 */
	unsigned redirects;
	struct tls_trust trust; /* For https://. */
};

/* Whether the server executed a failed request, as far as the client can know. */
enum httpc_outcome {
	/* The request was certainly not executed.  Tools exit with status 75 or 69. */
	HTTPC_NOT_DONE,
	/*
	 * The request may have been executed, or may still be.  Tools exit with status 76 if it
	 * modifies data.
	 */
	HTTPC_UNKNOWN,
};

/* The first `size` bytes of a regular file. */
struct httpc_file {
	int fd;
	uint64_t size;
};

struct httpc_request {
	const char *method;
	struct span target; /* The percent-encoded request target, which starts with '/'. */
	const struct http_field *fields;
	size_t count;
	/*
	 * Bit mask of secret headers.  If bit i is set, fields[i] is dropped on a redirect to
	 * another server.
	 */
	uint64_t secret;
	struct span body; /* The request body.  PUT and POST send it even if it is empty. */
	/*
	 * The rest of the body, which is sent without being held in memory.  Not for use with
	 * `key`, `tls` or redirects.
	 */
	struct httpc_file file;
	bool idempotent;
	/*
	 * The request is harmless at the wrong cluster, as reads are, so it may be sent before the
	 * hosts' clusters are compared.
	 */
	bool safe_at_any_cluster;
	int64_t deadline_ns; /* Deadline on the clock_mono_ns() clock, or WAIT_FOREVER. */
	/*
	 * How long one host may stay silent, or 0 to give each host an equal share of the remaining
	 * time.
	 */
	int64_t answer_ns;
	/*
	 * Minimum time that a host may stay silent, even if its share of the time is smaller.  This
	 * is for servers that wait a while before they report that they cannot serve a request.
	 * Ignored if the deadline comes sooner.
	 */
	int64_t hold_ns;
	/*
	 * Optional callback that receives the body of a 2xx reply in pieces, as they arrive.  A
	 * nonzero result ends the call with ECANCELED.
	 */
	int (*on_body_piece)(void *ctx, struct span data);
	void *ctx;
};

/*
 * Creates a client without connecting.  Returns NULL on error: ENOMEM, EINVAL for an unsupported
 * URL scheme, ENOTSUP if libcurl is needed but missing, or an error of tls_client_open().
 */
struct httpc *httpc_new(const struct httpc_config *cfg, struct err *e);
void httpc_free(struct httpc *c); /* Closes the connection and frees the client.  c may be NULL. */

/*
 * Sends a request.  Returns 0 and sets *ret to the reply, which is borrowed until the next call.  A
 * reply with status 500 or above comes from the last host that could be tried.  Returns -1 on
 * error:
 *
 *	    ETIMEDOUT, ECONNREFUSED and similar network errors
 *	    ENXIO         none of the host names exists
 *	    EAGAIN        at least one host replied, but with status 500 or above
 *	    EPROTO        the host does not use HTTP, or not the encrypted channel
 *	    EKEYREJECTED  a different cluster key or an untrusted certificate; do not retry
 *	    EPERM         with key_is_token, the host does not know the token
 *	    EPERM, EOPNOTSUPP  with `tls`, as for tls_client_feed()
 *	    EMSGSIZE      the reply exceeds the limits
 *	    EXDEV         two clusters replied, or only the wrong cluster did
 *	    ELOOP         too many redirects
 *	    ECANCELED, ENOMEM
 *
 * The error message names each host that was tried and why it failed: "'a:8500': connect:
 * Connection refused; 'b:8500': 500 No cluster leader".  *outcome is set on error, and for replies
 * with status 400 or above.
 */
int httpc_call(struct httpc *c, const struct httpc_request *r, const struct http_in **ret,
               enum httpc_outcome *outcome, struct err *e);

/* Closes the connection, and makes the next call start with the next host of the URL. */
void httpc_next_host(struct httpc *c);

/* Returns the id of the cluster that has replied, or "" if no reply has named a cluster. */
const char *httpc_cluster(const struct httpc *c);
/*
 * Returns for how long that cluster has seemed to be replaced: other clusters have replied, and it
 * has not.  Returns 0 if no other cluster has replied since its last reply.
 */
int64_t httpc_cluster_replaced_ns(const struct httpc *c);
/*
 * Forgets which cluster has replied, so that the next call is treated as the first and may reach
 * another cluster.
 */
void httpc_forget_cluster(struct httpc *c);

/* Formats a host of the URL as "name:port", "[::1]:port" or the path of a Unix socket. */
void httpc_host_name(char to[HTTPC_HOST_MAX], const struct url *url, size_t host, uint16_t port);

/* Returns the host of the last call, such as "127.0.0.1:8500", or the path of the Unix socket. */
const char *httpc_host(const struct httpc *c);

#endif
