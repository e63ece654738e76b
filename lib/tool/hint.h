/*
 * hint: adds advice to the usage error for a common wrong guess, such as a verb of a similar tool.
 *
 *	{NULL, "set", "use 'put'"}	raftctl: unknown verb 'set' (use 'put'); see ...
 *
 * tool_usage() looks up every message, so a new hint needs only a line in the tool's table.  A hint
 * never makes a command line valid, and does not change the exit status.
 */
#ifndef SHOAL_TOOL_HINT_H
#define SHOAL_TOOL_HINT_H

struct hint {
	/* The running verb, or NULL for errors before a verb is known. */
	const char *verb;
	/*
	 * Patterns of fnmatch(3), separated by '|'.  The hint applies if a pattern matches the
	 * whole message, a word that the message quotes, or the tool's first argument.  NULL ends
	 * the table.
	 */
	const char *guesses;
	const char *text;
};

/* Selects the table of the running tool.  Both arguments are borrowed, and may be NULL. */
void hint_set_table(const struct hint *hints, const char *first_argument);

/*
 * Returns the first hint for a message or a single word, or NULL.  `verb` is "" if no verb is
 * running.
 */
const char *hint_find(const char *verb, const char *message);

#endif
