/*
 * token: the ids of the sessions that hold the cluster's access tokens.
 *
 * Pure.  A token is stored as a session that never expires.  It is thus replicated without a new
 * command or snapshot format, and no listing, export or deletion of keys touches it.  The ids begin
 * with a marker that no random UUID has.  A restore keeps these sessions and loads no others.
 */
#ifndef SHOAL_RAFTD_KV_TOKEN_H
#define SHOAL_RAFTD_KV_TOKEN_H

#include "raftd/kv/kv.h"

void kv_token_id(unsigned char ret[ID_LEN], struct span name);
bool kv_is_token_id(const unsigned char id[ID_LEN]);
/* Advances *s, which must be zero at first, to the next token.  Returns false at the end. */
bool kv_token_next(const struct kv *kv, struct kv_session *s);
size_t kv_token_count(const struct kv *kv);

#endif
