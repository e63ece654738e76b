/*
 * session: parses the body of PUT /v1/session/create, and formats sessions as Consul's JSON.
 *
 * Pure.  Field names are case-insensitive as in Consul, whose clients send both "ttl" and
 * "LockDelay".  Unknown fields are ignored, and if a field is repeated, the last occurrence is
 * used.
 *
 * The only supported health check is serfHealth, which always passes.  NodeChecks, ServiceChecks
 * and the legacy field Checks are stored in the session's note and returned unchanged.  Any other
 * check is refused, because it could never end the session.
 */
#ifndef SHOAL_RAFTD_CONSUL_SESSION_H
#define SHOAL_RAFTD_CONSUL_SESSION_H

#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/span.h"
#include "raftd/kv/kv.h"

/* Default minimum TTL, which a node's configuration can change. */
#define CONSUL_TTL_MIN_NS            UINT64_C(10000000000)
#define CONSUL_TTL_MAX_NS            UINT64_C(86400000000000)
#define CONSUL_LOCK_DELAY_DEFAULT_NS UINT64_C(15000000000)
/* A longer lock-delay is reduced to this value. */
#define CONSUL_LOCK_DELAY_MAX_NS     UINT64_C(60000000000)

struct consul_session_rules {
	struct span node; /* The node name to use if the request has none. */
	uint64_t ttl_min_ns;
	struct span user_agent; /* The request's User-Agent header, which may be empty. */
};

/*
 * Parses a request to create a session; an empty body selects all defaults.  The id is left zero
 * for the caller to generate.  The spans in *ret point into *room, which is cleared first, or to
 * rules->node.
 *
 * On failure, e->code is ENOMEM, or the HTTP status for the reply with the reply's text as the
 * message: 400 for a malformed body, or 500 for a value that Consul refuses.
 */
int consul_session_parse(struct span body, const struct consul_session_rules *rules,
                         struct buf *room, struct kv_session_spec *ret, struct err *e);

/* Appends a session as a JSON object. */
void consul_session_put(struct buf *to, const struct kv_session *s);

#endif
