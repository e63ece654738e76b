/*
 * httpc_probe: asks each host of a URL which cluster it belongs to.
 *
 * All hosts are probed in parallel, so probing takes as long as the slowest host, and at most
 * HTTPC_PROBE_MS.  With TLS, the hosts are probed one after the other.
 *
 * A daemon that belongs to a cluster sends the cluster's id in X-Raftd-Cluster and its name in
 * X-Raftd-Cluster-Name.  Other servers send neither header.
 */
#ifndef SHOAL_NET_CLIENT_HTTPC_PROBE_H
#define SHOAL_NET_CLIENT_HTTPC_PROBE_H

#include <stddef.h>

#include "net/client/httpc.h"

#define HTTPC_PROBE_MS   300
/* This endpoint needs no access token and replies immediately. */
#define HTTPC_PROBE_PATH "/v1/status/leader"

/* The cluster that a host named in its reply. */
struct httpc_host_cluster {
	char host[HTTPC_HOST_MAX];
	/* The cluster's id, or "" if the host sent no valid id. */
	char id[HTTPC_CLUSTER_ID_LEN + 1];
	/* The cluster's name, or "" if the host sent no name. */
	char name[HTTPC_CLUSTER_NAME_MAX + 1];
};

void httpc_host_cluster_read(struct httpc_host_cluster *to, const struct http_in *reply);

/* Describes how to probe a daemon other than raftd. */
struct httpc_probe_kind {
	const char *path;      /* An endpoint that needs no access token and replies immediately. */
	const char *id_header; /* Name of the reply header that holds the cluster id. */
};

/*
 * Probes all hosts and waits for their replies.  `kind` is NULL for raftd.  Returns the number of
 * results in `ret`.
 */
size_t httpc_probe_all(const struct httpc_config *cfg, const struct httpc_probe_kind *kind,
                       struct httpc_host_cluster ret[URL_HOSTS_MAX]);

struct httpc_probe;

/*
 * Starts probing all hosts except the host with index `except`.  httpc_probe_end() collects the
 * replies.  Returns NULL, without probing any host, if out of memory.
 */
struct httpc_probe *httpc_probe_begin(const struct httpc_config *cfg, size_t except);
/*
 * Waits for the replies, stores the results in `ret`, and frees l, which may be NULL.  Returns the
 * number of hosts that were probed.
 */
size_t httpc_probe_end(struct httpc_probe *l, struct httpc_host_cluster ret[URL_HOSTS_MAX]);

#endif
