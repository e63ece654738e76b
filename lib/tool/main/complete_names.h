/*
 * complete_names: prints the names that TAB completes, such as streams, keys, locks and jobs.
 *
 * The scripts of tool/complete/complete.h call the tool to get these names.  The tool runs its own
 * listing verb (struct name_list in tool/opt.h) on the store that the typed command line selects:
 *
 *	evlog --complete-names bash stream 'evlog -s ~/shop read or' or
 *
 * The scripts never run an alias, a shell function or a command-not-found hook in place of the
 * tool.
 *
 * The arguments are the shell, the kind of names, the command line up to the cursor as it was
 * typed, and, for bash, the part of the line that a completion will replace.  bash gets one name
 * per line, quoted for its position so that the shell never interprets it.  zsh and fish quote
 * names themselves, and get them unchanged and NUL-terminated.
 *
 * The user is waiting after pressing TAB, so nothing is printed if the names are not ready within
 * $SHOAL_COMPLETE_WAIT (default: NAMES_WAIT_MS).  The tool does not prompt, write to stderr or
 * create anything.  Nothing is printed either if only the shell can expand a word, as with $(...),
 * or if the names exceed NAMES_LEN_MAX bytes.
 */
#ifndef SHOAL_TOOL_MAIN_COMPLETE_NAMES_H
#define SHOAL_TOOL_MAIN_COMPLETE_NAMES_H

#include "tool/opt.h"

#define NAMES_OPTION  "--complete-names"
#define NAMES_WAIT_MS 150
#define NAMES_LEN_MAX 262144

/*
 * Prints the matching names, and exits with status 0 whatever the outcome.  `words` are the
 * arguments after NAMES_OPTION.
 */
[[noreturn]] void complete_names(const struct tool_spec *spec, int count, char **words);

#endif
