/*
 * agenda: the future events of a simulation, ordered by their times.
 *
 * Events with the same time come in the order in which they were pushed, so that a run is the same
 * each time.
 */
#ifndef SHOAL_SIM_AGENDA_H
#define SHOAL_SIM_AGENDA_H

#include <stddef.h>
#include <stdint.h>

struct happening {
	uint64_t at;   /* simulated time in ns */
	uint64_t turn; /* breaks ties in time; set by agenda_push() */
	uint32_t kind;
	uint32_t slot; /* the node or client that the event is for */
	uint64_t life; /* the node's incarnation; events for an earlier one are ignored */
	uint64_t n;
	void *p;
};

struct agenda {
	struct happening *items;
	size_t count;
	size_t cap;
	uint64_t turns;
};

void agenda_push(struct agenda *h, struct happening x);
/* Removes the earliest event into *ret.  Returns false if the agenda is empty. */
bool agenda_pop(struct agenda *h, struct happening *ret);
void agenda_done(struct agenda *h);

#endif
