/*
 * cursor_slot: encodes and parses the saved state of a cursor as a line of text (evlog-format(5)).
 *
 * Pure.  The line is padded with spaces to CURSOR_SLOT bytes, including the LF.  Its CRC is seeded
 * with the store's salt, so a cursor from another store is invalid.
 */
#ifndef SHOAL_EVLOG_CURSOR_CURSOR_SLOT_H
#define SHOAL_EVLOG_CURSOR_CURSOR_SLOT_H

#include <stddef.h>
#include <stdint.h>

#define CURSOR_SELECTOR_MAX 255
#define CURSOR_PROGRAM_LEN  32
#define CURSOR_SLOT         512u
#define CURSOR_FILE         ((size_t)2 * CURSOR_SLOT)

struct cursor_state {
	uint64_t sequence; /* The last sequence that has been processed. */
	/* Number of saves so far.  The slot with the higher number is the newer one. */
	uint64_t save;
	int64_t time_ns;   /* Time of the last save, rounded to microseconds in the file. */
	uint64_t event_ns; /* Recorded time of the event at `sequence`, or 0 if unknown. */
	uint32_t tries;    /* Number of failed attempts to process what follows `sequence`. */
	/* The selector, such as "order-*" or "--all", or "-" if there is none yet. */
	char selector[CURSOR_SELECTOR_MAX + 1];
	/* BLAKE2b-128 hash of a projection's program in hex, or "-". */
	char program[CURSOR_PROGRAM_LEN + 1];
};

/*
 * Formats a state as one slot.  Its selector and program must be non-empty, without spaces or
 * control characters.
 */
void cursor_slot_put(char to[CURSOR_SLOT], const struct cursor_state *state, uint32_t salt);

/* Formats a whole cursor file, with the state in the first slot and a blank second slot. */
void cursor_file_put(char to[CURSOR_FILE], const struct cursor_state *state, uint32_t salt);

/* Parses one slot.  Returns false if it is not valid. */
bool cursor_slot_get(const char from[CURSOR_SLOT], uint32_t salt, struct cursor_state *ret);

#endif
