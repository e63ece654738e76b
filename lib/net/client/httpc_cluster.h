/* httpc_cluster: checks for httpc.c that replies come from the right cluster. */
#ifndef SHOAL_NET_CLIENT_HTTPC_CLUSTER_H
#define SHOAL_NET_CLIENT_HTTPC_CLUSTER_H

#include <stddef.h>

#include "base/err.h"
#include "net/client/httpc_probe.h"

struct httpc_cluster {
	/* Id or name of the required cluster, or NULL to accept the cluster that replies first. */
	const char *wanted;
	char id[HTTPC_CLUSTER_ID_LEN +
	        1]; /* Id of the cluster that has replied, or "" if no reply has named a cluster. */
	/* Times of the first and last reply of other clusters since its last reply, or 0. */
	int64_t first_other_ns, last_other_ns;
};

/* Records a reply from a cluster that may have replaced the cluster k->id. */
void httpc_cluster_record_other(struct httpc_cluster *k);

/*
 * Returns the value for the X-Raftd-Cluster header of a request, or a span with p == NULL if any
 * cluster is acceptable.
 */
struct span httpc_cluster_expected(const struct httpc_cluster *k);

/*
 * Checks the cluster that the head of a reply names.  Returns 0, or -1 with EXDEV if the reply
 * comes from the wrong cluster.  A reply that names no cluster is accepted unless a certain cluster
 * is required.
 */
int httpc_cluster_check_reply(struct httpc_cluster *k, const struct http_in *reply, struct err *e);

/*
 * Compares the cluster of `host`, which has replied, with the clusters that the other hosts
 * reported.  Returns 0, or -1 with EXDEV if there are two clusters, in which case the reply must be
 * discarded.
 */
int httpc_cluster_compare(struct httpc_cluster *k, const char *host,
                          const struct httpc_host_cluster *probed, size_t count, struct err *e);

#endif
