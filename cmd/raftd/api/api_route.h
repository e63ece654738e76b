/* api_route: declares the route tables of the API and the reply helpers that they share. */
#ifndef SHOAL_RAFTD_API_ROUTE_H
#define SHOAL_RAFTD_API_ROUTE_H

#include "api.h"

extern const struct route api_kv_routes[]; /* Routes under /v1/kv. */
/* Routes under /v1/session.  The other tables are named likewise. */
extern const struct route api_session_routes[];
extern const struct route api_txn_routes[];
extern const struct route api_status_routes[];
extern const struct route api_agent_routes[];
extern const struct route api_operator_routes[];
extern const struct route api_catalog_routes[];
extern const struct route api_log_routes[];
extern const struct route api_snapshot_routes[];
extern const struct route api_changes_routes[];

/*
 * Replies with JSON and frees the buffer.  Adds the headers of a read reply if `index` is not 0.
 * Replies with status 500 if the buffer ran out of memory.  A route that has waited calls this
 * after api_wait_end(), with a copy of the request.
 */
void api_reply_json_buf(const struct api_request *r, unsigned status, uint64_t index,
                        struct buf *json);
/*
 * Replies with plain text and frees the buffer.  Replies with status 500 if the buffer ran out of
 * memory.
 */
void api_reply_text_buf(struct http_call *c, unsigned status, struct buf *text);

/*
 * Replies with the message of an error.  The status is the error's code if that is an HTTP error
 * status, and 500 otherwise.
 */
void api_reply_err(const struct api_request *r, const struct err *e);

/*
 * Parses a numeric query parameter.  Returns 1 if it is present, 0 if it is absent, or -1 after
 * sending an error reply.
 */
int api_get_number_param(const struct api_request *r, const char *name, uint64_t max,
                         uint64_t *ret);

/*
 * Calls reply() with a copy of the request once a leader has confirmed that the local state is
 * current, or at once for a stale request.  If the confirmation fails, sends the same error as any
 * other read.
 */
void api_confirm_read(const struct api_request *r, api_route_fn *reply);

/* Makes w wait for the ticket t.  If t is NULL, ends the wait and replies with status 500. */
void api_wait_for(struct api_wait *w, struct node_ticket *t);

/*
 * Proposes a command, and calls done() with w as its argument when the outcome is known.  If the
 * client lacks a right or the command cannot be proposed, ends the wait with an error reply.
 */
void api_propose(struct api_wait *w, const struct kv_command *c, node_done_fn *done);
/*
 * Makes the command idempotent if the request has an Idempotency-Key: a repeated request is then
 * not applied again, and gets the original result.
 */
void api_apply_idempotency_key(const struct api_request *r, struct kv_command *c);

/* The checks that /readyz runs. */
extern const struct api_check api_ready_checks[];

#endif
