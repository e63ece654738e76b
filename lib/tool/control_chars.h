/*
 * control_chars: refuses control characters in the names of stores, paths and addresses.
 *
 * When a file with Windows line endings sets a variable, the value ends in a carriage return.  A
 * directory of that name would silently become a second store: two jobs could hold the same lock,
 * and events would be written to the wrong place.  Every value that names a store, a path or an
 * address is therefore checked here: variables by location_env(), and option arguments by
 * opts_next().
 *
 * The check also refuses quotes around a value, which `docker run --env-file` does not remove, and
 * a "~" that no shell has expanded.  A trailing space or comment is refused unless that path
 * exists.  The name of a store must not be a connection string of libpq.  A file: URL may contain a
 * control character on purpose, spelled as %0D.
 */
#ifndef SHOAL_TOOL_CONTROL_CHARS_H
#define SHOAL_TOOL_CONTROL_CHARS_H

#include "base/err.h"

/* Fails with EINVAL where refuse_control_chars() would exit, for tools that have to continue. */
int location_check(const char *from, const char *text, struct err *e);

/*
 * Exits with status 78 if text contains a control character or unexpanded shell syntax.  `from`
 * names the source of the text for the message ("DLOCK_STORE", "option '--data'").
 */
void refuse_control_chars(const char *from, const char *text);

/*
 * Returns the value of a variable that names a location, like tool_env(), after checking it with
 * refuse_control_chars() and refuse_empty_store_variable().
 */
const char *location_env(const char *name);

#endif
