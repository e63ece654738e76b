/*
 * patterns: matches names against a list of fnmatch(3) patterns with spaces or commas between them.
 *
 * Pure.  A list may be NULL.
 */
#ifndef SHOAL_BASE_PATTERNS_H
#define SHOAL_BASE_PATTERNS_H

#include "base/span.h"

/* Steps through a list.  Returns false after its last pattern. */
bool patterns_next(const char **at, struct span *ret);

/* Returns true if any pattern matches.  Only the first 255 bytes of the name count. */
bool patterns_match(const char *patterns, struct span name);

#endif
