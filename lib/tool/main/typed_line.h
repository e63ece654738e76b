/*
 * typed_line: parses a command line that is being typed in a shell, up to the cursor.
 *
 * Quotes, backslashes, "~" and $NAME are interpreted as in bash, zsh and fish.  Nothing is
 * executed, so the value of a word with $(...)  or an unknown variable is marked as unknown.
 */
#ifndef SHOAL_TOOL_MAIN_TYPED_LINE_H
#define SHOAL_TOOL_MAIN_TYPED_LINE_H

#include "base/buf.h"
#include "base/span.h"
#include "tool/opt.h"

struct typed_word {
	struct span raw;
	struct buf text; /* The expanded word, NUL-terminated.  Free it with buf_done(). */
	char quote;      /* The quote character that is still open at the end of the word, or 0. */
	bool is_known;   /* False if only the shell can expand the word. */
};

/*
 * Parses the word that begins at p and extends to an unquoted blank or to `end`.  Returns a pointer
 * just past the word.
 */
const char *typed_word_read(struct typed_word *w, const char *p, const char *end, bool is_fish);

struct typed_line {
	bool is_fish;
	const struct opt *option; /* The tool's --store option, or NULL if it has none. */
	char *store; /* The argument of --store, or NULL if none was given.  The caller frees it. */
	bool is_known; /* False if the line selects a store that only the shell can expand. */
	/* The word before the current word, or NULL if unknown.  The caller frees it. */
	char *previous;
	/* The word at the cursor.  For --type=PART, only the part after the '='. */
	struct typed_word now;
};

/*
 * Parses the line.  The caller sets is_fish and option first.  Returns false if only the shell can
 * expand the store or the word at the cursor.  Store variables that are assigned before the
 * command, as in `EVLOG_STORE=x evlog`, are set in our environment.
 */
bool typed_line_read(struct typed_line *l, const char *text);

#endif
