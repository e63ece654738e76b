/*
 * ring: manages this node's membership in the ring, and looks up the owners of keys.
 *
 * The Chord core in lib/chordd makes the decisions; this module transports its messages and runs
 * its timers.  A node that is not in a ring announces itself to all its contacts, until a member
 * replies or until enough nodes have found each other to create a ring (see
 * chordd/ring/bootstrap.h).  A member that has lost all other nodes announces itself too, so that
 * it rejoins after a network outage.  Larger parts of a split ring find each other as described in
 * chordd/replica/roster.h.
 */
#ifndef SHOAL_CHORDD_RING_H
#define SHOAL_CHORDD_RING_H

#include <stddef.h>
#include <stdint.h>

#include "base/span.h"
#include "chordd/ring/bootstrap.h"
#include "chordd/ring/chord.h"
#include "chordd/ring/lookup.h"
#include "daemon/alarm.h"
#include "node/survey.h"

struct ring_node;

#define RING_CONTACTS_MAX 64

/* An address at which another node may be found. */
struct contact {
	/* HOST:PORT as the user gave it, or NULL if the contact was learned from other nodes. */
	const char *name;
	/* The resolved address.  Its port is 0 if the name has not been resolved yet. */
	struct chord_peer at;
	uv_getaddrinfo_t resolve;
	bool resolving;
};

struct ring_lookup;

struct ring {
	struct ring_node *node;
	struct chord_config cfg;
	struct chord_lookup_config lookup;
	struct chord *core;
	uint64_t id; /* Id of the ring, or 0 if the node has never been in a ring. */
	struct chord_bootstrap bootstrap;
	struct ring_survey survey;
	struct contact contact[RING_CONTACTS_MAX];
	size_t contacts;
	struct alarm tick, announce;
	uint64_t opened;
	uint64_t saved_ns; /* When the successors last changed or were saved. */
	struct chord_peer saved[CHORD_PEERS_MAX]; /* The successors that were last saved to disk. */
	size_t saved_count;
	uint64_t joining_until; /* Deadline of the current attempt to join. */
	/* The address of the sender of the message that is being processed. */
	const struct chord_peer *reply_to;
	struct ring_lookup *lookups;
	struct buf logged_wait; /* The result of ring_describe_wait() that was last logged. */
	/* Neighbours that were last seen before this time do not make ring_is_cut_off() true. */
	uint64_t departed_ms;
	bool leaving; /* True once the node is leaving and must not join a ring again. */
};

/* A single request of a lookup and its reply, recorded for /v1/trace. */
struct ring_lookup_step {
	struct chord_peer at;
	enum chord_find_mode how;
	/*
	 * When the request was sent and when the reply arrived.  replied_ns is 0 if there was no
	 * reply.
	 */
	uint64_t sent_ns, replied_ns;
	enum chord_find_result found;
};

struct ring_lookup {
	struct alarm alarm; /* Must be the first member. */
	struct chord_lookup l;
	struct ring *ring;
	struct ring_lookup *next, **pprev; /* Links in the list ring->lookups. */
	/*
	 * Called when the lookup has ended, with l.state set to CHORD_LOOKUP_FOUND or
	 * CHORD_LOOKUP_FAILED.  It is never called from within ring_lookup_start().
	 */
	void (*done)(struct ring_lookup *f);
	/* An array of CHORD_LOOKUP_REQUESTS_MAX elements in which to record the steps, or NULL. */
	struct ring_lookup_step *steps;
	size_t step_count;
};

int ring_open(struct ring *r, struct ring_node *n, struct err *e);
void ring_close(struct ring *r);

void ring_handle_message(struct ring *r, const struct chord_peer *from, struct span bytes);
void ring_handle_bootstrap(struct ring *r, const struct chord_peer *from, struct span bytes);
void ring_peer_unreachable(struct ring *r, const struct chord_peer *at);

/*
 * For a node without successors, returns true if the rest of its ring may still exist, because the
 * last neighbours did not announce that they were leaving.
 */
bool ring_is_cut_off(const struct ring *r);

/* Gets a view of the Chord core's state.  Its pointers are valid until the core's next step. */
static inline struct chord_view ring_get_view(const struct ring *r)
{
	return chord_get_view(r->core);
}

static inline bool ring_is_member(const struct ring *r)
{
	return ring_get_view(r).state == CHORD_MEMBER;
}

/*
 * Returns true if `at` is the address of the predecessor, a successor, a finger or a contact.  The
 * contacts include the addresses from --join and the saved peers.
 */
bool ring_knows_address(const struct ring *r, const struct chord_peer *at);
/* Returns the peer of a list that has this id, or NULL. */
const struct chord_peer *ring_find_peer(const struct chord_peer *peers, size_t count,
                                        const struct chord_id *id);
/* Returns the predecessor or successor that has this id, or NULL. */
const struct chord_peer *ring_find_neighbour(const struct chord_view *v, const struct chord_id *id);
/* Returns true if this node owns the key according to its current predecessor. */
bool ring_owns_key(const struct ring *r, const struct chord_id *key);

/* Appends what a node outside the ring is waiting for, and why its contacts do not reply. */
void ring_describe_wait(const struct ring *r, struct buf *to);

/* Notifies the neighbours that this node is leaving, and leaves the ring. */
void ring_leave(struct ring *r);

/*
 * Starts a lookup of the key's owner.  The caller must have set f->done and optionally f->steps,
 * and zeroed the other fields.
 */
void ring_lookup_start(struct ring *r, struct ring_lookup *f, const struct chord_id *key);
/*
 * Cancels a lookup without calling its callback.  It is safe to call for a lookup that has ended.
 */
void ring_lookup_cancel(struct ring_lookup *f);

/* ---- Shared only by ring.c, ring_lookup.c and survey.c. */

void ring_join(struct ring *r, const struct chord_peer *seed);

/*
 * Passes a reply to the running lookup that it belongs to.  Returns false if there is no such
 * lookup.
 */
bool ring_lookup_handle_reply(struct ring *r, const struct chord_message *m);
void ring_lookup_peer_down(struct ring *r, const struct chord_peer *at);
void ring_send_message(struct ring *r, const struct chord_message *m);

#endif
