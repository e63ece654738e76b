/*
 * api: chordd's HTTP API, chordd(8).
 */
#ifndef SHOAL_CHORDD_API_H
#define SHOAL_CHORDD_API_H

#include <stdbool.h>

#include "daemon/dispatch.h"
#include "neighbours.h"
#include "node.h"

struct chordd_api {
	struct ring_node *node;
	struct neighbours *neighbours;
	bool leaving;
	void (*leave)(void *ctx); /* somebody asks this node to go */
	void *ctx;
};

extern const struct api_spec chordd_api;

static inline struct chordd_api *api_of(const struct api_request *r)
{
	return r->api;
}

/* api_records.c */
api_route_fn api_kv;        /* /v1/kv/NAME */
api_route_fn api_value;     /* /v1/values/ID */
api_route_fn api_add_value; /* /v1/values */
/* api_ring.c */
api_route_fn api_node;  /* /v1/node */
api_route_fn api_trace; /* /v1/trace */
api_route_fn api_sum;   /* /v1/sum */
api_route_fn api_names; /* /v1/names */
api_route_fn api_lost;  /* /v1/lost */
/* api_export.c */
api_route_fn api_export; /* /v1/records */
/* metrics.c */
void api_put_metrics(struct buf *to, const struct api_request *r);
extern const struct api_check api_ready_checks[]; /* of /readyz */

/* A parameter that is an id; false: it was answered. */
bool api_get_id(const struct api_request *r, const char *name, struct chord_id *ret);

/* Lines about a part of the arc; X-Chordd-Next is where to go on, unless that is its end. */
void api_send_lines(const struct api_request *r, const struct buf *lines,
                    const struct chord_arc *arc, const struct chord_id *next);

/* "id": and "address": of a node, between braces. */
void api_put_peer(struct buf *to, const struct chord_peer *p);
void api_put_id(struct buf *to, const char *name, const struct chord_id *id);

#endif
