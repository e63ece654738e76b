/*
 * toy_tool: a small tool that uses all of lib/tool, for testing that library.
 *
 * By default it is a tool with verbs.  With --plain as the first argument, it is a tool without
 * verbs that wraps a command, like dlock.  Its verbs print their options and operands, one per
 * line.
 */
#ifndef SHOAL_TESTS_TOY_TOOL_H
#define SHOAL_TESTS_TOY_TOOL_H

/* The names that TAB completes for `toy pick`.  The first two characters identify each name. */
#define TOY_ODD_NAMES                                                                 \
	"01plain", "02two  words", "03it's", "04say \"hi\"", "05$HOME$(touch hit)",   \
	    "06`touch hit`;touch hit", "07a:b=c@d", "08line\nend", "09\033[31mred\a", \
	    "10*?[a]{b,c}", "11back\\slash\\", "12!!", "13#~&|<>", "14\xc3\xa4\xe2\x82\xac"

/* Returns true if this program was started as "$TOY" from a script of shell.h. */
bool toy_wanted(void);

int toy_main(int argc, char **argv);

#endif
