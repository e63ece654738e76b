/*
 * model: a model checker that explores every possible execution of a small ring.
 *
 * A state consists of byte copies of the real nodes and of the messages in flight.  From each
 * state, the checker tries every possible next event: any message arrives, a node starts a
 * stabilization round, a request to a dead node times out, a node joins, or a node dies.  A node's
 * request and the change that follows from the reply are thus separate events, and any other events
 * may occur between them.
 */
#ifndef SHOAL_CHORDSIM_MODEL_H
#define SHOAL_CHORDSIM_MODEL_H

#include "chordd/ring/chord.h"

#define MODEL_SUCCESSORS   2
#define MODEL_NODES_MAX    6
#define MODEL_NODE_BYTES   1024
#define MODEL_MESSAGES_MAX 24
#define MODEL_DEPTH_MAX    400
/* Maximum number of events that are possible in one state. */
#define MODEL_CHOICES_MAX  (MODEL_MESSAGES_MAX + 2 * MODEL_NODES_MAX)

/* A message in compact form, with node numbers in place of peers. */
struct model_message {
	uint8_t type, from, to, how, found;
	uint8_t pred; /* The predecessor's number, or NO_NODE if the message has no predecessor. */
	uint8_t count;
	uint8_t member; /* 1 if the sender is a member of the ring. */
	uint8_t peers[MODEL_SUCCESSORS + 2];
	uint64_t context;
};

struct model_state {
	alignas(8) unsigned char node[MODEL_NODES_MAX][MODEL_NODE_BYTES];
	bool dead[MODEL_NODES_MAX];
	bool began[MODEL_NODES_MAX]; /* True if the node is a member or has started to join. */
	uint8_t deaths;              /* Number of failures that may still happen. */
	uint8_t message_count;
	struct model_message message[MODEL_MESSAGES_MAX];
};

enum model_event_type { MODEL_ROUND, MODEL_ARRIVES, MODEL_TIMES_OUT, MODEL_JOINS, MODEL_DIES };

/*
 * An event: its type, the node that it happens to and, for MODEL_ARRIVES, the index of the message.
 */
struct model_event {
	enum model_event_type type;
	uint8_t node;
	uint8_t message;
};

struct ring_model {
	uint32_t n;
	uint32_t begin;  /* Number of nodes that form the initial ring. */
	uint32_t deaths; /* Maximum number of failures. */
	uint64_t limit;  /* Maximum number of states to explore. */

	struct chord_config cfg;
	struct chord_peer peer[MODEL_NODES_MAX];
	uint64_t states, events;
	const char *violation; /* A description of the violation that was found, or NULL. */
	bool exhaustive; /* True if all reachable states were explored without hitting a limit. */
	unsigned depth;  /* Number of events in `trace` that lead to the violation. */
	char trace[MODEL_DEPTH_MAX][80];

	uint64_t *seen;
	uint64_t seen_mask;
	struct model_state *stack;
};

/* ---- model_state.c */

void ring_model_begin(struct ring_model *m, struct model_state *s);
void ring_model_apply_event(const struct ring_model *m, struct model_state *s,
                            struct model_event e);

/* Stores all events that are possible in state `s` in `ret`, and returns their number. */
unsigned ring_model_list_events(const struct ring_model *m, const struct model_state *s,
                                struct model_event ret[MODEL_CHOICES_MAX]);
void ring_model_describe(const struct model_state *s, struct model_event e, char text[80]);

/* Returns a hash that is equal for states that behave identically from now on. */
uint64_t ring_model_hash(const struct ring_model *m, const struct model_state *s);

/*
 * ring_model_check_safety() checks the invariants of a state.  ring_model_check_liveness() checks
 * that the ring converges from that state if no more nodes join or die.  Both return a description
 * of the violation, or NULL.
 */
const char *ring_model_check_safety(const struct ring_model *m, const struct model_state *s);
const char *ring_model_check_liveness(const struct ring_model *m, const struct model_state *s);

#endif
