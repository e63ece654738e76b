/*
 * api_session_list: writes sessions as JSON.
 *
 * A long list is streamed in chunks (api_stream.h) from the state at the time of the read.
 */
#ifndef SHOAL_RAFTD_API_SESSION_LIST_H
#define SHOAL_RAFTD_API_SESSION_LIST_H

#include "api.h"

/*
 * Appends a session as JSON.  Unlike Consul, it adds "LeftMs", the time until the session expires
 * unless it is renewed.
 */
void api_put_session(struct buf *to, struct raftd_node *node, const struct kv_session *s);

/*
 * Sends the sessions of the node whose name is in r->room, or all sessions if that is empty.  This
 * is a `reply` callback for struct api_read.
 */
void api_reply_session_list(struct api_read *r);

#endif
