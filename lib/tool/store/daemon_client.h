/*
 * daemon_client: a tool's connection to a daemon, including the options, environment variables and
 * exit statuses involved.
 *
 * Requests block and use net/client/remote.h.  They are encrypted with the cluster key from
 * $SHOAL_KEY_FILE, and carry the access token from $SHOAL_TOKEN_FILE or $SHOAL_TOKEN.
 */
#ifndef SHOAL_TOOL_STORE_DAEMON_CLIENT_H
#define SHOAL_TOOL_STORE_DAEMON_CLIENT_H

#include <stdint.h>

#include "net/client/httpc_probe.h"
#include "net/client/remote.h"
#include "tool/opt.h"
#include "tool/store/location.h"

#define STORE_REPLY_MAX (UINT64_C(1) << 30)

/* The properties of one kind of daemon. */
struct daemon_kind {
	/*
	 * Rules with STORE_DAEMON.  Their `param` is the URL parameter that names the cluster, or
	 * NULL for daemons without clusters.
	 */
	struct store_rules store;
	uint16_t port; /* Default port for hosts that are given without one. */
	const struct remote_kind *api;
	/* How client_probe_clusters() queries a host.  NULL selects raftd's protocol. */
	const struct httpc_probe_kind *probe;
};

struct daemon_client {
	const struct daemon_kind *kind;
	const char *given; /* The argument of -s, or NULL if it was not given. */
	bool has_timeout;
	int64_t timeout_ns;
	int64_t default_ns; /* The timeout without --timeout.  0 means 10 seconds. */
	/* Allow hosts of different clusters, because the caller checks them itself. */
	bool any_cluster;
	struct store_target store;
	struct remote remote; /* May also be passed to the functions of raftd/client/client.h. */
	char advice[48];      /* Hint for the error message if the default daemon does not reply. */
};

/* Handles -s or --timeout, which every verb accepts. */
void client_option(struct daemon_client *st, const struct opts *o, int id);
/* Determines the daemon's address and starts the timeout.  Sends nothing yet. */
void client_init(struct daemon_client *st, const struct daemon_kind *kind);
void client_close(struct daemon_client *st);
/*
 * Returns an additional connection for an initialized client, which tries the host with index
 * `start` first.  The caller frees it with httpc_free().
 */
struct httpc *client_connection(const struct daemon_client *st, uint32_t start);
/* Returns the configuration of such a connection. */
struct httpc_config daemon_client_config(const struct daemon_client *st, uint32_t start);
/*
 * Queries each host of the URL for the cluster it belongs to.  Returns the number of hosts that
 * replied, or 0 if the URL has only one host.
 */
size_t client_probe_clusters(const struct daemon_client *st,
                             struct httpc_host_cluster ret[URL_HOSTS_MAX]);
/* Restarts the --timeout period.  Used by verbs that send many requests. */
void client_restart_timeout(struct daemon_client *st);

/*
 * Sends a request and waits for the reply.  Returns 0 or an exit status: TOOL_UNKNOWN if a write
 * may have been applied, and any other status if it certainly was not.
 */
int client_try_request(struct daemon_client *st, const struct remote_request *q,
                       const struct http_in **ret, struct err *e);
/* Sends a request and returns the reply, like client_try_request(), but exits on error. */
const struct http_in *client_request_or_die(struct daemon_client *st,
                                            const struct remote_request *q);

/* Returns the exit status for an error of net/client/remote.h. */
int client_exit_status(const struct err *e);
/*
 * Returns `result` if it is not negative.  Otherwise prints the error and exits with the status
 * from client_exit_status().
 */
int client_check(int result, const struct err *e);

#endif
