/*
 * deadline: the environment variable DEADLINE, which gives a command the time by which it must
 * finish.
 *
 * Pure.  The value is a wall clock time in milliseconds since 1970, in decimal.
 */
#ifndef SHOAL_BASE_DEADLINE_H
#define SHOAL_BASE_DEADLINE_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"

#define DEADLINE_NEVER INT64_MAX

/*
 * Parses a value of DEADLINE into nanoseconds since 1970. Fails with EINVAL or ERANGE if the text
 * is invalid.
 */
int deadline_parse(const char *text, int64_t *ret_wall_ns, struct err *e);

/*
 * Returns false for a DEADLINE value that was probably meant for another program, such as 30 or a
 * time in seconds.  Any value is accepted on a machine whose clock is not set yet.
 */
bool deadline_is_plausible(int64_t deadline_ns, int64_t now_ns);

/* Returns the time left until a deadline, at least 0, or DEADLINE_NEVER if there is no deadline. */
int64_t deadline_left_ns(int64_t deadline_ns, int64_t now_ns);

/* Returns now_ns + left_ns, or DEADLINE_NEVER if the sum would overflow. */
int64_t deadline_after(int64_t now_ns, int64_t left_ns);

#define DEADLINE_TEXT_SIZE 32

/* Formats a waiting time for a message, such as "12.3 s", rounded up.  Returns the buffer. */
const char *deadline_format_wait(int64_t wait_ns, char text[DEADLINE_TEXT_SIZE]);

#endif
