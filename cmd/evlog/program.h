/*
 * program: loads a user's jq program from a file.
 *
 * The text becomes a command-line argument of jq, so it is limited to JQ_PROGRAM_MAX bytes and must
 * not contain a NUL.
 */
#ifndef SHOAL_EVLOG_CMD_PROGRAM_H
#define SHOAL_EVLOG_CMD_PROGRAM_H

#include "base/buf.h"

struct program {
	struct buf text; /* The program text, NUL-terminated. */
	bool imports; /* The program imports other files, so its text alone does not define it. */
	bool accepts_partial; /* The program has "def partial: true;". */
};

/* Returns the program text without the terminating NUL. */
struct span program_span(const struct program *p);

/* Returns the length of the directives, such as `import`, which must precede all definitions. */
size_t program_header_len(const struct program *p);

/*
 * Reads a jq program from a file.  Exits if the file cannot be read, is too large or contains a
 * NUL.
 */
void program_read(struct program *p, const char *file);
void program_done(struct program *p);

#endif
