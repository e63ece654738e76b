/*
 * help: prints --help and --version of a tool or a verb, from its description in opt.h.
 *
 * The help begins with the synopsis as in the man page, one line per form: "usage: evlog get ID".
 * Further forms are aligned with the first.  It ends with an example and the name of the man page.
 * No line is wider than 80 columns.
 */
#ifndef SHOAL_TOOL_HELP_H
#define SHOAL_TOOL_HELP_H

#include "tool/opt.h"

/* Prints the help of a verb to stdout, or the help of the tool if verb is NULL. */
void help_print(const struct tool_spec *spec, const struct verb *verb);

/*
 * Returns an option table that contains only --json if the verb's flags enable that option, or NULL
 * otherwise.
 */
const struct opt *help_json_option(const struct verb *verb);

/* Prints the version, such as "evlog (shoal) 0.1.0". */
void help_print_version(const struct tool_spec *spec);

#endif
