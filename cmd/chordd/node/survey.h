/*
 * survey: lets a new node map the ring and choose its id before it joins (chordd/ring/placement.h).
 *
 * Nodes that start together would see the same ring and choose the same part of it.  Each node
 * therefore waits for a random time first.  A node that cannot complete the map in time keeps its
 * random id.
 */
#ifndef SHOAL_CHORDD_SURVEY_H
#define SHOAL_CHORDD_SURVEY_H

#include "chordd/ring/placement.h"
#include "daemon/alarm.h"

struct ring;

enum survey_state {
	SURVEY_IDLE,
	SURVEY_PROBING, /* The first reply shows whether the ring is large enough for a choice. */
	SURVEY_MAPPING,
};

struct ring_survey {
	enum survey_state state;
	struct alarm alarm;
	struct chord_peer seed;
	uint64_t started_ns;
	uint64_t context; /* The id of the last request. */
	struct chord_map map;
};

/* Starts the survey, which ends with a call of ring_join(). */
void survey_start(struct ring *r, const struct chord_peer *seed);
void survey_cancel(struct ring *r);

/* Returns false if the message does not belong to the survey. */
bool survey_handle_reply(struct ring *r, const struct chord_message *m);

#endif
