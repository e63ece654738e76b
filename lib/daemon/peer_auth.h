/*
 * peer_auth: authenticates the peers of a daemon that has access tokens but no cluster key.
 *
 * A peer proves that it shares a token with this node (proof.h).  So that tokens can be enabled one
 * node at a time, a node that gives no proof is admitted if the daemon already knows it and it runs
 * as root or the same user, and this is logged once.  Once a node has given a proof, this process
 * always requires a proof from it, so an impostor cannot take the place of a member that is briefly
 * offline.  If every user can read the token file, any user could give a proof, so only nodes of
 * root and of the same user are admitted.
 *
 * If the daemon has no tokens, or has a cluster key, no proof is required and only the checks of
 * access.h apply.
 */
#ifndef SHOAL_DAEMON_PEER_AUTH_H
#define SHOAL_DAEMON_PEER_AUTH_H

#include <stddef.h>
#include <stdint.h>

#include "daemon/tokens.h"
#include "net/peer/peer.h"
#include "net/server/http_server.h"
#include "os/log.h"

#define PEER_AUTH_SEEN_MAX        256
/* Minimum interval between two log lines about refusals. */
#define PEER_AUTH_LOG_INTERVAL_MS 60000

struct peer_auth_seen {
	uint64_t id; /* Id of the node, or 0 if this slot is unused. */
	bool has_proven;
};

struct peer_auth {
	/* The daemon's access tokens, or NULL if no proof is required. */
	const struct tokens *tokens;
	const struct log *log;
	struct peer_prover prover;
	struct peer_auth_seen seen[PEER_AUTH_SEEN_MAX];
	size_t next;
	/*
	 * Times at which we last logged that we refused a node, and that another node refused us.
	 */
	uint64_t inbound_logged_ms, outbound_logged_ms;
};

/* Initializes n.  `tokens` and `log` are borrowed, and the tokens may be reloaded in place. */
void peer_auth_open(struct peer_auth *n, const struct tokens *tokens, const struct log *log);

/*
 * Returns the callbacks, for peer_config, with which this node authenticates itself when it dials
 * another node.
 */
const struct peer_prover *peer_auth_prover(const struct peer_auth *n);

/* A caller that claims to be a node. */
struct peer_auth_caller {
	uint64_t id; /* The caller's node id, as in peer_config, or 0 if it has not given one. */
	const char *address; /* The address that the caller claims, for log messages. */
	bool is_known;       /* True if the daemon already counts this node among its peers. */
	uint64_t now_ms;
};

/*
 * Authenticates a call from another node.  Returns true if the call may continue, or false after
 * replying with a challenge or an error.
 */
bool peer_auth_admit(struct peer_auth *n, struct http_call *c,
                     const struct peer_auth_caller *caller);

#endif
