/*
 * api_token: the cluster's own access tokens, and the routes that manage them.
 *
 * A token has the form raftd-NAME-SECRET.  Its session (raftd/kv/token.h) has NAME as its name, the
 * right as its node, and the token's hash and the prefixes as its note.
 */
#ifndef SHOAL_RAFTD_API_TOKEN_H
#define SHOAL_RAFTD_API_TOKEN_H

#include "api.h"

extern const struct route api_token_routes[]; /* Routes under /v1/tokens. */
extern const struct route api_self_routes[];

/* Returns the rights of a token of this form, according to this node's current state. */
struct grant api_token_grant(const struct raftd_api *api, struct span token);
/* The callback find_token_key of struct api_spec. */
void api_find_token_key(void *state, struct channel *s);

#endif
