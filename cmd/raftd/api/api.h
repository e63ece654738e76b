/*
 * api: declares the state and the helper functions that the routes of raftd's HTTP API share.
 *
 * A route owns its call until it has replied.  A route that has to wait keeps its state in a struct
 * that begins with struct api_wait, so that the state can be freed if the client disconnects.
 */
#ifndef SHOAL_RAFTD_API_H
#define SHOAL_RAFTD_API_H

#include "cluster/cluster.h"
#include "cluster/elections.h"
#include "daemon/dispatch.h"
#include "node/node.h"

struct raftd_api {
	/* The local node, or NULL if it does not belong to a cluster yet. */
	struct raftd_node *node;
	struct cluster *cluster;
	const struct hello *self;
	struct serve *serve;
	struct elections elections;
	char id[37];     /* The node id as a UUID. */
	const char *dir; /* Path of the data directory. */
	uint64_t session_ttl_min_ns;
	/* The cluster id in hexadecimal. It is not set until the node belongs to a cluster. */
	char cluster_text[17];
	/* Headers that are added to every reply: the cluster's id (or "none") and its name. */
	struct http_field cluster_headers[2];
};

struct api_wait {
	struct raftd_api *api;
	struct http_call *call;
	/* Ticket of the node request that the route waits for, or NULL if there is none. */
	struct node_ticket *ticket;
	void (*free)(struct api_wait *w);
};

extern const struct api_spec raftd_api;

static inline struct raftd_api *raftd_api_of(const struct api_request *r)
{
	return r->api;
}

/* Name of the only datacenter.  A request for any other datacenter is refused. */
#define API_DATACENTER "dc1"

/*
 * Maximum size of a request body in bytes.  API_RESTORE_MAX applies to a backup that is uploaded
 * for a restore.
 */
#define API_BODY_MAX    (1u << 20)
#define API_RESTORE_MAX (UINT64_C(4) << 30)

/*
 * Returns the maximum body size for a request, as a callback in struct http_limits.  `arg` points
 * to the struct raftd_api.
 */
uint64_t api_body_max(void *arg, const struct http_in *in);

/* ---- Replies */

/*
 * Adds the headers of a read reply to h: X-Consul-Index (unless `index` is 0), X-Consul-KnownLeader
 * and so on.  In this and the following functions, `index` and `fence` are raw log indexes; clients
 * receive them with the offsets of raftd/kv/offset.h added.
 */
void api_add_read_headers(struct api_head *h, struct raftd_api *api, const struct consul_query *q,
                          uint64_t index);
/*
 * Returns the ?index of a blocking query as a raw log index.  Returns 0 if the index predates a
 * restore; the client has missed that restore, so the query must not block.
 */
uint64_t api_blocking_index(const struct raftd_api *api, const struct consul_query *q);
/* Returns a raw log index as clients see it, that is, with the offset added. */
uint64_t api_client_index(const struct raftd_api *api, uint64_t index);
/* Adds the header X-Raftd-Fence with the fencing token to h. */
void api_add_fence_header(struct api_head *h, struct raftd_api *api, uint64_t fence);
/* Replies with the headers in h and with JSON, which is compact unless the query has ?pretty. */
void api_reply_json_headers(struct http_call *c, const struct consul_query *q, unsigned status,
                            struct api_head *h, struct span json);
/*
 * Replies with the error for an outcome other than NODE_DONE, such as 500 "No cluster leader" or
 * 503. The header X-Raftd-Outcome is "none" if the request certainly had no effect, and "unknown"
 * otherwise.  After NODE_TERM_ENDED, the request is handled again from its start.
 */
void api_reply_outcome(struct http_call *c, enum node_outcome outcome);

/*
 * Appends a message about the full disk if there is no space for the log.  Appends nothing
 * otherwise.
 */
void api_put_disk_full(struct buf *to, const struct raftd_api *api);

/*
 * Makes all future replies carry the cluster's id and name.  Must be called again when the cluster
 * id changes.
 */
void api_set_cluster_headers(struct raftd_api *api);
/*
 * Replies with status 421 and returns true if the request's X-Raftd-Cluster header has the id or
 * name of another cluster.
 */
bool api_reject_wrong_cluster(const struct api_request *r);

/* ---- Parsing requests */

/*
 * Decodes the percent escapes in part of a path.  *ret_text borrows from `text` if there are no
 * escapes, and from `room` otherwise.  Returns 0, or -1 after it has sent an error reply (invalid
 * escape, or out of memory).
 */
int api_decode_path(const struct api_request *r, struct span text, struct buf *room,
                    struct span *ret_text);

/* ---- Requests that wait */

/*
 * Allocates `size` bytes of zeroed state that begins with an initialized struct api_wait, and
 * attaches the state to the call.  Returns NULL after replying with status 500 if memory runs out.
 * The `free` callback defaults to free(3).  The byte spans of the request stay valid until the
 * reply is sent.
 */
void *api_wait_new(const struct api_request *r, size_t size);
/* Detaches w from its call, frees w and returns the call.  Must be called before replying. */
struct http_call *api_wait_end(struct api_wait *w);

/*
 * The state of a read request.  The read is linearizable or stale, as the query specifies, and it
 * blocks if the query has an index.  reply(r) is called once, when the store is in the state to
 * report; it must end the wait and send the reply.  For a stale read that does not block, reply(r)
 * may be called from within api_read_begin().
 */
struct api_read {
	struct api_wait wait;
	struct consul_query query;
	/* Holds the decoded part of the path.  Used only with api_read_new(). */
	struct buf room;
	/*
	 * The kind and key that a blocking query watches.  The key must stay valid as long as this
	 * struct.
	 */
	struct kv_watch_spec watch;
	/*
	 * The read waits until kv_pending_work() is less than this value.  0 means
	 * KV_PENDING_INDEXES, which the index of a prefix requires.
	 */
	enum kv_pending needs;
	void (*reply)(struct api_read *r);
	/*
	 * Private to api_read.c: the function to continue with when the pending request to the
	 * node has succeeded.
	 */
	void (*resume)(struct api_read *r);
};
/*
 * Works like api_wait_new() for state that begins with a struct api_read, and sets its query.  The
 * `free` callback also frees `room`.
 */
void *api_read_new(const struct api_request *r, size_t size);

/*
 * Starts a read and takes ownership of r.  The caller must have set wait, query, watch and reply.
 */
void api_read_begin(struct api_read *r);

#endif
