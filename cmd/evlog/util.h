/* util: functions for errors, memory, names and timeouts that the verbs of evlog share. */
#ifndef SHOAL_EVLOG_CMD_UTIL_H
#define SHOAL_EVLOG_CMD_UTIL_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "base/span.h"
#include "evlog/store/remote.h"

/*
 * Prints the error and returns its exit status.  Use this instead of tool_fail() if the caller must
 * clean up before exiting.
 */
int report_error_status(const struct err *e);

/*
 * Makes room for one more element in an array that holds `count` elements and has room for *cap.
 * Returns the array's new address, and exits if memory runs out.
 */
void *reserve_element_or_die(void *array, size_t count, size_t *cap, size_t size);

/* Copies a string like strndup(), and exits if memory runs out. */
char *copy_string_or_die(const char *p, size_t len);

/* Returns the directory part of a path as a malloc'ed string, or "." if the path has no slash. */
char *directory_of_path(const char *path);

/* Return the name, or exit with a usage error if it is not a valid name of its kind. */
struct span require_stream_name(struct span name);
const char *require_cursor_name(const char *name);

/* Returns the milliseconds until the deadline, rounded up, within the range 0 to max_ms. */
int64_t poll_timeout_ms(int64_t deadline_ns, int64_t now_ns, int64_t max_ms);

#endif
