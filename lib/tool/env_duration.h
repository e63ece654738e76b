/* env_duration: reads a duration from a variable or from the settings file. */
#ifndef SHOAL_TOOL_ENV_DURATION_H
#define SHOAL_TOOL_ENV_DURATION_H

#include <stdint.h>

/*
 * Returns 0 if the variable is not set.  An invalid value also gives 0, with a warning, so that a
 * mistake in an optional setting does not stop the tool.
 */
int64_t env_duration_ns(const char *name);

#endif
