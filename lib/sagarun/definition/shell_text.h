/*
 * shell_text: finds where shell code uses a value that may be missing.
 *
 * Pure.  This is not a parser for sh(1).  It knows only the common forms.
 */
#ifndef SHOAL_SAGARUN_DEFINITION_SHELL_TEXT_H
#define SHOAL_SAGARUN_DEFINITION_SHELL_TEXT_H

#include "base/span.h"
#include "sagarun/definition/placeholder.h"

/*
 * Finds the next variable or argument from *at on that the code uses without a default or a test.
 * Quotes are ignored, since an inner shell may expand what they contain.  Returns false if there
 * are no more.
 */
bool shell_text_next_variable(const char *text, const char **at, struct span *ret);

/* In the next two functions, `use` is a name that shell_text_next_variable() found in `text`. */

/* Returns true if an earlier command of the code sets the variable. */
bool shell_text_is_assigned(const char *text, struct span use);
enum value_place shell_text_variable_place(const char *text, struct span use);

/* Returns true if a list of the form " A B " has this name. */
bool shell_text_lists_name(struct span list, struct span name);

/* Returns true if the code runs other code with `.`, `source` or `eval`. */
bool shell_text_reads_code(const char *text);

/*
 * Returns true if the code puts an output into a place that is at least `least`, directly or
 * through a variable, without a test.  The command that reads the output contains `name`.
 */
bool shell_text_find_output(const char *text, const char *name, enum value_place least);

#endif
