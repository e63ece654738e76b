/*
 * shell_words: splits a sh(1) command line into tokens, without running anything.
 *
 * Pure.  The tokenizer understands quotes, comments, operators, redirections and plain variables.
 * Any other expansion stays inside its word, and the value of that word is then unknown.
 */
#ifndef SHOAL_VIGIL_CRON_SHELL_WORDS_H
#define SHOAL_VIGIL_CRON_SHELL_WORDS_H

#include <stddef.h>

#include "base/buf.h"
#include "base/span.h"

#define SHELL_VARIABLES_MAX    128
/* The shells that quote as sh(1) does, for shell_is_listed(). */
#define SHELL_NAMES            " sh dash bash ksh mksh zsh ash "
/* The first characters of an option and of its numeric argument, as in nice -n 5. */
#define SHELL_OPTION_OR_NUMBER "-0123456789"

enum shell_token_kind {
	SHELL_WORD,
	SHELL_REDIRECTION, /* A redirection together with its target, such as 2>&1 or >> log. */
	SHELL_AND,         /* && */
	SHELL_OR,          /* || */
	SHELL_PIPE,
	SHELL_SEMICOLON,
	SHELL_BACKGROUND, /* & */
	SHELL_PARENTHESIS,
	SHELL_UNCLOSED, /* The rest of a line in which a quote or a substitution is not closed. */
};

struct shell_token {
	enum shell_token_kind kind;
	struct span text; /* The token exactly as it was written. */
};

/*
 * Reads the next token and advances *rest past it.  Returns false at the end of the line or at a
 * comment.
 */
bool shell_next_token(struct span *rest, struct shell_token *ret);

/*
 * Returns true if the word is in the list.  The list must have a space before and after each word,
 * as in " if then ".
 */
bool shell_is_listed(struct span word, const char *list);

/* Returns the first occurrence of the text in a word or command, or NULL. */
const char *shell_find_text(struct span s, const char *text);

/* Returns true if the text contains an entry of a list like that of shell_is_listed(). */
bool shell_has_any(struct span s, const char *list);

/* Returns true for -c, -ec and similar options, which a script follows. */
bool shell_is_script_option(struct span word);

/* Returns the last component of a path. */
struct span shell_base_name(struct span path);

/*
 * Appends text for use between single quotes, writing each single quote as '\''.  cron treats a
 * backslash and the next character as a pair, and these four characters leave it in the same state
 * as the original quote did.
 */
void shell_put_escaped(struct buf *b, struct span s);

/* Returns the length of NAME if the word has the form NAME=VALUE, or 0 otherwise. */
size_t shell_assigned_name_len(struct span word);

/*
 * A set of shell variables.  A later variable hides an earlier variable with the same name.  The
 * spans are borrowed.
 */
struct shell_env {
	struct shell_variable {
		struct span name;
		/* The pointer is NULL if the variable is set but its value is unknown. */
		struct span value;
	} variable[SHELL_VARIABLES_MAX];
	size_t count;
	/* True if assignments are missing, so that any variable may have another value. */
	bool is_incomplete;
};

/* Adds a variable.  If the array is full, sets is_incomplete instead. */
void shell_env_add(struct shell_env *env, struct span name, struct span value);
/* Returns the value of a variable, or NULL if it is not set. */
const struct span *shell_env_find(const struct shell_env *env, struct span name);

/*
 * Expands a word into `to`: removes quotes, and replaces ~, $NAME and ${NAME} with values from
 * `env`.  The result's pointer is NULL if the value is unknown or longer than `size`.
 */
struct span shell_expand(struct span word, const struct shell_env *env, char *to, size_t size);

#endif
