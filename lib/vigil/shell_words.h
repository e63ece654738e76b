/*
 * shell_words: splits a command line of sh(1) into tokens, without running anything.
 *
 * Pure.  It knows quotes, comments, operators, redirections and plain variables.  Any other
 * expansion stays inside its word, whose value is then unknown.
 */
#ifndef SHOAL_VIGIL_SHELL_WORDS_H
#define SHOAL_VIGIL_SHELL_WORDS_H

#include <stdbool.h>
#include <stddef.h>

#include "base/span.h"

#define SHELL_VARIABLES_MAX 128

enum shell_token_kind {
	SHELL_WORD,
	SHELL_REDIRECTION, /* with its target: 2>&1, >> log */
	SHELL_AND,         /* && */
	SHELL_OR,          /* || */
	SHELL_PIPE,
	SHELL_SEMICOLON,
	SHELL_BACKGROUND, /* & */
	SHELL_PARENTHESIS,
	SHELL_UNCLOSED, /* the rest of the line, in which a quote or a substitution does not end */
};

struct shell_token {
	enum shell_token_kind kind;
	struct span text; /* as it was written */
};

/* Takes the next token from *rest.  Returns false at the end of the line or at a comment. */
bool shell_next(struct span *rest, struct shell_token *ret);

/* Is the word in a list that has a blank before and after each of its words, as " if then "? */
bool shell_is_listed(struct span word, const char *list);

/* Returns the length of NAME if the word has the form NAME=VALUE, otherwise 0. */
size_t shell_assigned_len(struct span word);

/* A later variable hides an earlier one of the same name.  The spans are borrowed. */
struct shell_env {
	struct shell_variable {
		struct span name;
		struct span value; /* p NULL: it is set, but the value is unknown */
	} variable[SHELL_VARIABLES_MAX];
	size_t count;
	bool is_incomplete; /* any variable may have been changed */
};

/* Sets is_incomplete if there is no room. */
void shell_env_add(struct shell_env *env, struct span name, struct span value);
/* Returns NULL if the variable is not set. */
const struct span *shell_env_find(const struct shell_env *env, struct span name);

/*
 * Writes the value of a word to `to`: without quotes, and with ~, $NAME and ${NAME} replaced from
 * env.  The result has p NULL if the value is unknown or longer than size.
 */
struct span shell_expand(struct span word, const struct shell_env *env, char *to, size_t size);

#endif
