/*
 * chord_impl: the private definition of struct chord, shared by the files of the Chord core.
 *
 * Pure.  chord.c dispatches events.  member.c maintains the successors and the predecessor.  walk.c
 * runs the lookups for joining and for refreshing fingers.  table.c manages the lists of peers.
 * find.c determines the owner of a key from those lists.
 *
 * Two requests may be in flight at a time.  `pending` is a request whose reply can change our
 * neighbours; until it ends, the node does not reveal its state to other nodes.  `walk` is a lookup
 * for a finger, or for the successor of a joining node; its replies do not set a successor or
 * predecessor.
 */
#ifndef SHOAL_CHORDD_RING_CHORD_IMPL_H
#define SHOAL_CHORDD_RING_CHORD_IMPL_H

#include <string.h>

#include "base/prng.h"
#include "chordd/ring/chord.h"

/*
 * Maximum number of predecessor pointers that one round follows in search of the closest successor.
 * The next round continues the search.
 */
#define CHORD_PRED_HOPS_MAX 16

/* Maximum number of hops in a walk.  This is more than a ring of 2^32 nodes needs. */
#define CHORD_WALK_MAX 64

struct chord_walk {
	bool active;
	/*
	 * True if `at` was named as the owner of the target and we are asking it to confirm that.
	 */
	bool confirms;
	uint8_t steps;
	uint8_t octave; /* The octave whose finger is being looked up, or 0 while joining. */
	struct chord_id target;
	struct chord_peer at; /* The node to which the current request was sent. */
	/* The node that referred us to `at`.  Its port is 0 if `at` came from our own tables. */
	struct chord_peer referrer;
	uint64_t context;
	uint64_t deadline;
};

struct chord {
	const struct chord_config *cfg;
	struct chord_peer me;
	uint64_t random;
	uint64_t now;
	uint64_t context; /* The context (request id) of the most recent request. */
	uint64_t rounds;

	enum chord_state state;
	enum chord_pending pending;
	uint8_t steps;  /* Number of predecessor pointers followed in this round. */
	uint8_t octave; /* The octave of the next finger to refresh. */
	bool has_pred;
	bool has_pred_candidate;
	/* True if `target_peer` is not the first successor but a candidate to replace it. */
	bool probing_closer;
	bool changed;             /* True if the neighbours changed during the current step. */
	bool changed_since_round; /* True if the neighbours changed since the last round ended. */
	/* True if the next round should start without waiting for the usual interval. */
	bool next_round_soon;
	uint16_t fingers_due;
	uint16_t seed; /* While joining, the index of the next seed to contact. */

	/* Number of successors.  While joining, the successor list holds the seeds instead. */
	uint16_t successors;
	uint16_t fingers;
	uint16_t known;
	/*
	 * A logical clock that counts messages from members.  It is used to evict the least
	 * recently seen node.
	 */
	uint32_t clock;

	struct chord_peer pred;
	struct chord_peer pred_candidate;
	struct chord_peer target_peer;
	uint64_t pending_context;
	uint64_t pending_deadline;
	uint64_t pred_last_seen;
	/* Time of the next stabilization round or, while joining, of the next attempt to join. */
	uint64_t round_at;
	uint64_t round_ended;
	uint64_t interval;
	struct chord_walk walk;

	/*
	 * Three consecutive arrays: the successors, fingers and known nodes, with the capacities
	 * given in cfg.  They are followed by an array with the value of `clock` at which each
	 * known node was last seen.
	 */
	struct chord_peer peers[];
};

/* The successors need no accessor, because they start at c->peers. */
static inline struct chord_peer *chord_fingers(const struct chord *c)
{
	return (struct chord_peer *)(uintptr_t)(c->peers + c->cfg->successors);
}

static inline struct chord_peer *chord_known(const struct chord *c)
{
	return chord_fingers(c) + c->cfg->fingers;
}

static inline uint32_t *chord_known_last_seen(struct chord *c)
{
	return (uint32_t *)(void *)(chord_known(c) + c->cfg->known);
}

/* Returns the number of octaves that the successor list covers.  The list must not be empty. */
static inline unsigned chord_covered_octaves(const struct chord *c)
{
	return chord_octave(&c->me.id, &c->peers[c->successors - 1].id) + 1;
}

/* ---- chord.c */

/*
 * Appends a message addressed to `to` to the output, and returns it so that the caller can fill in
 * the remaining fields.
 */
struct chord_message *chord_emit_message(struct chord *c, struct chord_output *out,
                                         enum chord_message_type type, const struct chord_peer *to);

/* Returns a random time between 0.5 * ns and 1.5 * ns from now. */
uint64_t chord_jittered_deadline(struct chord *c, uint64_t ns);

/* Records that the predecessor or a successor has changed. */
static inline void chord_mark_neighbours_changed(struct chord *c)
{
	c->changed = true;
	c->changed_since_round = true;
}

/* Puts the node into the state CHORD_OUTSIDE and abandons its pending requests. */
void chord_reset_membership(struct chord *c);

/* ---- table.c */

/*
 * Replaces our successor list with `head`, a successor that has just replied, followed by its
 * successor list.
 */
void chord_adopt_successors(struct chord *c, const struct chord_peer *head,
                            const struct chord_peer *list, size_t count);

/*
 * Removes a dead or departed node from the successors, fingers and known nodes, and clears the
 * predecessor if it is that node.
 */
void chord_remove_peer(struct chord *c, const struct chord_id *id);

/* Removes a node from the fingers and known nodes, but keeps it as a successor or predecessor. */
void chord_remove_hint(struct chord *c, const struct chord_id *id);

/*
 * chord_set_finger() makes `p` the finger of its octave.  chord_clear_fingers() removes the fingers
 * of the octaves [from, to).
 */
void chord_set_finger(struct chord *c, const struct chord_peer *p);
void chord_clear_fingers(struct chord *c, unsigned from, unsigned to);

/*
 * Adds a member that has just sent a message to the cache of known nodes, or refreshes its entry.
 */
void chord_add_known(struct chord *c, const struct chord_peer *p);

/* ---- member.c */

void chord_member_tick(struct chord *c, struct chord_output *out);
void chord_member_timeout(struct chord *c, struct chord_output *out);
void chord_member_handle_reply(struct chord *c, const struct chord_message *m,
                               struct chord_output *out);
void chord_member_handle_notify(struct chord *c, const struct chord_peer *from,
                                struct chord_output *out);

/*
 * Sends a state request or a ping to `peer`.  `pending` determines which is sent, and how the reply
 * or timeout is handled.
 */
void chord_start_request(struct chord *c, enum chord_pending pending, const struct chord_peer *peer,
                         struct chord_output *out);

/* ---- walk.c */

void chord_join_tick(struct chord *c, struct chord_output *out);
void chord_finger_tick(struct chord *c, struct chord_output *out);
void chord_walk_timeout(struct chord *c, struct chord_output *out);
void chord_walk_handle_reply(struct chord *c, const struct chord_message *m,
                             struct chord_output *out);

/*
 * Handle the future successor's reply to a joining node's state request, and the timeout of that
 * request.
 */
void chord_join_handle_reply(struct chord *c, const struct chord_message *m,
                             struct chord_output *out);
void chord_join_timeout(struct chord *c);

#endif
