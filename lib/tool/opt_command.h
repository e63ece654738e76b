/*
 * opt_command: reports a wrapped command that lacks the "--" before it.
 *
 * The synopsis of a verb shows which operands belong to the verb; the command begins after them.
 * The corrected line is shown only if that word is an executable program and no other reading is
 * plausible.  Otherwise the message shows the synopsis.
 *
 * A corrected command line is shown only if there is one plausible correction, because a wrong
 * suggestion is worse than the synopsis.
 */
#ifndef SHOAL_TOOL_OPT_COMMAND_H
#define SHOAL_TOOL_OPT_COMMAND_H

#include "tool/opt.h"

/*
 * Exits with status 64 if the operands include the start of a command and no "--" follows.  It also
 * exits if a "--" follows but probably belongs to the command: when the command starts among
 * labels, or when is_help is set, in which case the -h belongs to the command too.  The parser
 * calls this after each operand and before it acts on -h.  `next` is the argv index of the first
 * unparsed word.
 */
void opts_check_dashes(const struct opts *o, int next, bool is_help);

/*
 * Exits with status 64 and a suggestion if the first operand resembles a verb, is not a program,
 * and the line has no "--".  This is for tools whose first operand may be a verb.
 */
void opts_check_verb_typo(const struct opts *o, const struct tool_spec *verbs);

#endif
