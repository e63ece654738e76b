/*
 * api_access: checks which keys and sessions a client may read and change.
 *
 * No right is remembered for a call.  A read checks the token in the same state from which it
 * replies, so a removed token sees no later write.  Before a write, the node catches up with the
 * leader, because a follower may not have applied the removal yet.  The leader saves that round
 * trip, because the write itself proves that it was current, or else is checked again.
 *
 * A session that was created with ?for=KEY has the rights of that key.  Any other session of a
 * limited token belongs to the token's name.
 */
#ifndef SHOAL_RAFTD_API_ACCESS_H
#define SHOAL_RAFTD_API_ACCESS_H

#include "api.h"

/* The callback `grant` of struct api_spec. */
struct grant api_grant(void *state, struct http_call *c);
/* Checks a request's headers.  Returns false if it sends an error reply, now or later. */
bool api_admit(const struct api_request *r, const struct route_found *to);
/*
 * Returns false if an admitted request can be served now.  Otherwise returns true, and serves or
 * refuses the request when this node knows the current tokens.
 */
bool api_postpone_for_tokens(const struct api_request *r, const struct route_found *to);

/* Proposes an encoded command that api_refuse_command() has just accepted. */
struct node_ticket *api_propose_checked(struct api_wait *w, struct span command,
                                        node_done_fn *done);

bool api_may_use_session(const struct grant *g, enum grant_right needed,
                         const struct kv_session *s);
/* Builds the note of a new session from its note so far.  Returns false after an error reply. */
bool api_scope_session(const struct api_request *r, struct span note, struct buf *to);

/* Each of these returns false if the client has the right, or ends the wait with status 403. */
bool api_refuse_read(struct api_read *r);
bool api_refuse_command(struct api_wait *w, const struct kv_command *c);

#endif
