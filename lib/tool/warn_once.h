/* warn_once: warnings about uses that may be intended, which cron must not mail on every run. */
#ifndef SHOAL_TOOL_WARN_ONCE_H
#define SHOAL_TOOL_WARN_ONCE_H

#include "base/span.h"

struct warning_store {
	const char *dir; /* The store's directory, or NULL for a store on a server. */
	const unsigned char *uuid;
};

/*
 * Prints a warning once for each store, subject and format.  An empty file records the warning, in
 * the store's directory or else in the user's state directory.  If neither is writable, the warning
 * appears only on a terminal.
 */
void warn_once(struct warning_store s, struct span subject, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

#endif
