/*
 * peer_world: a test fixture with a net/peer link and the server that it connects to, on one event
 * loop.
 *
 * Any error fails the test, and so does an awaited condition that is not true within a minute.
 */
#ifndef SHOAL_TESTS_LIB_PEER_WORLD_H
#define SHOAL_TESTS_LIB_PEER_WORLD_H

#include "net/peer/peer.h"
#include "net/server/http_server.h"

struct peer_world {
	/* The server's cluster keys, or NULL.  Set them before peer_world_begin(). */
	const unsigned char *key, *second;

	uv_loop_t loop;
	struct http_server *server;
	struct peer *peer;
	struct http_call *link; /* The server's end of the link. */
	uv_timer_t deadline;
	char address[64];
	struct buf got;
	unsigned refuse; /* Number of further requests to refuse with status 409. */
	int takes, gone, lost, lost_up, other;
	bool leave; /* The server closes the link when the first bytes arrive. */
	bool asks;  /* The server replies 401 to requests without an X-Shown header. */
	int asked;
	const struct peer_prover *prover;
};

void peer_world_begin(struct peer_world *w);
/* Closes the peer and the server, and checks that the loop has no handles left. */
void peer_world_end(struct peer_world *w);
/* Opens w->peer, which connects to this address with this cluster key. */
void peer_world_dial(struct peer_world *w, const char *address, const unsigned char *key);

/* Flushes the peer's output, and runs one iteration of the event loop. */
void peer_world_turn(struct peer_world *w);
void peer_world_set_timeout(struct peer_world *w, bool on);

#define peer_world_until(w, condition)              \
	do {                                        \
		peer_world_set_timeout((w), true);  \
		while (!(condition))                \
			peer_world_turn(w);         \
		peer_world_set_timeout((w), false); \
	} while (0)

#endif
