/*
 * chart: a ring buffer of recent events, which is printed when an invariant is violated.
 *
 * Messages are stored as numbers, and are formatted only when they are printed.
 */
#ifndef SHOAL_SIM_CHART_H
#define SHOAL_SIM_CHART_H

#include <stdint.h>
#include <stdio.h>

#include "raftd/raft/message.h"

#define CHART_LINES 2048
#define CHART_TEXT  88

struct chart_line {
	uint64_t at;
	uint64_t from, to; /* node ids; if `to` is 0, the line is a note about `from` */
	bool sent;         /* true if the message was sent, false if it was received */
	struct chart_message {
		uint8_t type;
		bool granted, forced;
		uint16_t count;
		uint64_t term, prev_index, prev_term, commit, context, offset;
	} m;
	char text[CHART_TEXT]; /* the text, if the line is a note and not a message */
};

struct chart {
	struct chart_line *lines;
	uint64_t count; /* all lines added, including overwritten lines */
	FILE *follow;   /* if not NULL, each line is printed here immediately */
	uint64_t last;  /* the number of lines that chart_print() prints */
};

void chart_message(struct chart *c, uint64_t at, const struct raft_message *m, bool sent);
void chart_note(struct chart *c, uint64_t at, uint64_t node, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));
void chart_print(const struct chart *c, FILE *f);
void chart_done(struct chart *c);

#endif
