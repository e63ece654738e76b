/*
 * join_checks: checks that the --join addresses of an existing member belong to its own cluster.
 *
 * The member contacts each address until it replies with a cluster id.  A member never changes its
 * cluster, but another cluster at such an address is a mistake that must be reported.  The
 * contacted node also learns our current address, so one known address is enough after all ports
 * have changed.
 */
#ifndef SHOAL_RAFTD_JOIN_CHECKS_H
#define SHOAL_RAFTD_JOIN_CHECKS_H

#include <stddef.h>

#include <uv.h>

#include "base/err.h"
#include "net/peer/peer.h"
#include "raftd/replica/hello.h"

#define JOIN_CHECKS_MAX 16

struct join_checks;

struct join_check {
	struct join_checks *join_checks;
	struct peer *peer; /* The connection to the address, or NULL once the check is finished. */
	char address[HELLO_ADDRESS_MAX + 1];
	bool is_done;
};

struct join_checks {
	const struct hello *self; /* This node's hello (borrowed). */
	/* Called if `address` belongs to another cluster. */
	void (*foreign)(void *ctx, const char *address);
	void *ctx;
	struct join_check check[JOIN_CHECKS_MAX];
};

/*
 * Starts to check the addresses.  The caller must have set s->self, s->foreign and s->ctx.  Fails
 * with EINVAL, E2BIG or ENOMEM, and join_checks_end() must be called even then.
 */
int join_checks_begin(struct join_checks *s, uv_loop_t *loop, const char *const *addresses,
                      size_t count, struct err *e);
void join_checks_end(struct join_checks *s);

#endif
