/*
 * shell_text: finds likely mistakes in the shell code of a definition, without running it.
 *
 * Pure.  This is not a parser for sh(1).  It looks for common oversights, and reports nothing when
 * in doubt.
 */
#ifndef SHOAL_SAGARUN_DEFINITION_SHELL_TEXT_H
#define SHOAL_SAGARUN_DEFINITION_SHELL_TEXT_H

#include <stdbool.h>

#include "base/span.h"
#include "sagarun/definition/def.h"
#include "sagarun/definition/placeholder.h"

/*
 * Returns true if the shell code sets this variable, as in "id=$(...)", "for id in" or "read -r
 * id".
 */
bool shell_text_sets_variable(const char *text, struct span name);
/* Returns true if the saga's `env` defines this variable. */
bool shell_text_has_env(const struct saga_def *d, struct span name);

/* Returns true if the character at `at` is part of a comment, or false when in doubt. */
bool shell_text_is_comment(const char *text, const char *at);

enum shell_text_risk {
	SHELL_TEXT_FINE,
	SHELL_TEXT_PIPE, /* A command is followed by a pipe, where only the last status counts. */
	SHELL_TEXT_LINE  /* A command is followed by others, which run even if it fails. */
};

/*
 * Finds the first command whose failure would go unnoticed, and stores it in *ret.  `shell` has the
 * words that run the code, or is NULL for /bin/sh -c.
 */
enum shell_text_risk shell_text_find_unchecked(const char *text, char *const *shell,
                                               struct span *ret);

/*
 * Finds the next variable from *at on that an interactive shell may have but cron would not: it is
 * not set by the code, by `env`, by cron or by sagarun.  Returns false if there are no more.
 */
bool shell_text_next_missing(const struct saga_def *d, const char *text, const char **at,
                             struct span *ret);

/*
 * Finds the next variable from *at on that the code may read from its environment without a
 * default.  Quotes are ignored, since an inner shell may expand what they contain.  Returns false
 * if there are no more.
 */
bool shell_text_next_variable(const struct saga_def *d, const char **at, struct span *ret);

/*
 * Finds a use of $1 to $9 whose enum value_place is at least `least`.  Finds nothing if the code
 * may set these parameters itself.  They are empty in an undo, whose shell gets no arguments.
 */
bool shell_text_find_argument(const char *text, enum value_place least, struct span *ret);

/* Returns true if a list of the form " A B " has this name. */
bool shell_text_lists_name(struct span list, struct span name);

/* In the next three functions, `use` is a name that shell_text_next_variable() found in `text`. */

/* Returns true if an earlier command of the code sets the variable. */
bool shell_text_is_assigned(const char *text, struct span use);
/* Returns true if the code tests the variable, as in [ -n "$NAME" ], or assigns it a default. */
bool shell_text_allows_unset(const char *text, struct span use);
enum value_place shell_text_variable_place(const char *text, struct span use);

/* Returns true if the code runs other code with `.`, `source` or `eval`. */
bool shell_text_reads_code(const char *text);

/*
 * Returns true if the code puts an output into a place that is at least `least`, directly or
 * through a variable, without a test.  The command that reads the output contains `name`.
 */
bool shell_text_find_output(const char *text, const char *name, enum value_place least);

/* Returns true if the name begins with "SAGA_", like the variables that sagarun sets. */
bool shell_text_is_saga_name(struct span name);

#endif
