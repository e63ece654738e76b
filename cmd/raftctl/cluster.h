/*
 * cluster: what a member knows of its cluster: GET /v1/status/raft of raftd.
 */
#ifndef SHOAL_RAFTCTL_CLUSTER_H
#define SHOAL_RAFTCTL_CLUSTER_H

#include "raftctl.h"

struct member_view {
	struct buf name, id, address;
	struct buf link; /* "up", or why it is not */
	bool votes, leads, is_self;
	uint64_t match;    /* how far its log is known to be the leader's */
	uint64_t had;      /* it acknowledged so much, and has less; 0: it has all */
	uint64_t heard_ms; /* UINT64_MAX: not heard of */
};

struct cluster_view {
	struct buf by, id, state; /* who answered: its name, id and role */
	struct buf name, why;     /* the cluster's id; why there is no leader */
	struct buf called;        /* its name; empty: none */
	struct buf disk_full;     /* of who answered: what it has no room for; empty: it has */
	struct buf refused; /* who of another cluster looks for a member here; empty: nobody */
	struct buf leader;  /* its name; empty: none */
	struct buf leader_id, leader_address;
	uint64_t term, last, commit, applied, snapshot, log_bytes, stalled_ms;
	struct member_view *members;
	size_t count;
	struct httpc_host_cluster
	    others[URL_HOSTS_MAX]; /* hosts of the URL that belong elsewhere */
	size_t other_count;
};

/* raftd_open(), for who looks at a store that has come apart as well. */
void cluster_view_open(struct daemon_client *st);
/* Ask, and die when the store is no raftd.  At the end cluster_view_done(). */
void cluster_view_get(struct daemon_client *st, struct cluster_view *c);
/*
 * The same of the host number i of the URL alone, in a second or two.  False: it does not answer,
 * and there is nothing to end.
 */
bool cluster_view_host(const struct daemon_client *st, size_t i, struct cluster_view *c);
/* Appends the metrics of that host, or nothing if it does not answer. */
void cluster_host_metrics(const struct daemon_client *st, size_t i, struct buf *ret);
void cluster_view_done(struct cluster_view *c);

/*
 * The member of that id, or that name if only one has it; NULL: there is none.  Dies when several
 * have the name.
 */
const struct member_view *cluster_view_find(const struct cluster_view *c, const char *who);

#endif
