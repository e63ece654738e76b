/* api: the HTTP API of chordd, which is documented in chordd(8). */
#ifndef SHOAL_CHORDD_API_H
#define SHOAL_CHORDD_API_H

#include "api/raftd_tokens.h"
#include "base/text.h"
#include "daemon/dispatch.h"
#include "node/neighbours.h"
#include "node/node.h"

struct chordd_api {
	struct ring_node *node;
	struct neighbours *neighbours;
	struct serve *serve;
	struct raftd_tokens raftd;
	bool leaving;
	unsigned downloads;       /* Number of large values that are being sent. */
	void (*leave)(void *ctx); /* Called when a client asks this node to leave the ring. */
	void *ctx;
	/* The request to leave, which gets its reply after the handover.  Its call may be NULL. */
	struct pending_call leave_request;
};

void chordd_api_confirm_leave(struct chordd_api *api, bool keeps_records);

extern const struct api_spec chordd_api;

static inline struct chordd_api *chordd_api_of(const struct api_request *r)
{
	return r->api;
}

/* Defined in api_records.c. */
api_route_fn api_kv;        /* /v1/kv/NAME */
api_route_fn api_value;     /* /v1/values/ID */
api_route_fn api_add_value; /* /v1/values */
api_route_fn api_large;     /* /v1/large/NAME */
api_route_fn api_piece;     /* /v1/pieces/NAME */
/* Defined in api_ring.c. */
api_route_fn api_groups; /* /v1/groups */
api_route_fn api_node;   /* /v1/node */
api_route_fn api_trace;  /* /v1/trace */
api_route_fn api_sum;    /* /v1/sum */
api_route_fn api_names;  /* /v1/names */
api_route_fn api_lost;   /* /v1/lost */
/* Defined in api_export.c. */
api_route_fn api_export; /* /v1/records */
/* Defined in api_import.c. */
api_route_fn api_import; /* /v1/records */
/* Defined in metrics.c. */
void api_put_metrics(struct buf *to, const struct api_request *r);
extern const struct api_check api_ready_checks[]; /* The readiness checks that /readyz runs. */

/*
 * Parses the query parameter `name`, or the rest of the path if `name` is NULL, as an id.  On
 * failure, sends an error reply and returns false.
 */
bool api_get_id(const struct api_request *r, const char *name, struct chord_id *ret);

/* Parses the query parameters "from" and "to" in the same way. */
bool api_get_arc(const struct api_request *r, struct chord_arc *ret);

/*
 * Returns true if the client has the right for all names that begin with `name`.  Otherwise sends
 * an error reply and returns false.
 */
bool api_admit_name(const struct api_request *r, enum grant_right needed, struct span name);

/*
 * Sends one page of JSON lines about an arc.  Unless `next` is the end of the arc, the header
 * X-Chordd-Next has the position of the next page.  The header X-Chordd-Partial warns
 * that this node may lack records of the arc.
 */
void api_send_lines(const struct api_request *r, const struct buf *lines,
                    const struct chord_arc *arc, const struct chord_id *next);

/* Storage for an ETag header: a version in double quotes. */
struct etag {
	char text[CHORD_VERSION_TEXT + 3];
};

void api_add_etag(struct api_head *h, struct etag *room, const struct chord_version *v);
void api_add_expiry(struct api_head *h, char room[TEXT_TIME_LEN], uint64_t expires_ms);

/* Appends the JSON member "expires", unless the record never expires. */
void api_put_expiry(struct buf *to, uint64_t expires_ms);

#endif
