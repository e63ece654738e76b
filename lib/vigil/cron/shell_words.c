#include "vigil/cron/shell_words.h"

#include <string.h>

#include "base/text.h"

#define NESTING_MAX 16 /* Deepest nesting of quotes and substitutions. */

static bool is_char_in_set(char c, const char *set)
{
	return c != '\0' && strchr(set, c) != NULL;
}

static size_t skip_shell_blanks(struct span s, size_t at)
{
	while (at < s.len && is_char_in_set(s.p[at], " \t"))
		at++;
	return at;
}

/* ---- Tokens. */

/*
 * If a quote or substitution begins at s.p[at], returns the character that will close it.
 * Otherwise returns '\0'.  `open` is the closing character of the enclosing construct.
 */
static char closing_char_at(struct span s, size_t at, char open)
{
	const char c = s.p[at];

	if (open == '\'' || open == '`')
		return '\0';
	if (c == '"' || c == '`' || (c == '\'' && open != '"'))
		return c;
	if (c == '$' && at + 1 < s.len && is_char_in_set(s.p[at + 1], "({"))
		return s.p[at + 1] == '(' ? ')' : '}';
	return c == '(' && open == ')' ? ')' : '\0';
}

/* Advances *at to the end of a word.  Returns false if the line ends inside a quote. */
static bool skip_shell_word(struct span s, size_t *at)
{
	char open[NESTING_MAX + 1] = "";
	size_t depth = 0;

	for (; *at < s.len; ++*at) {
		const char c = s.p[*at];
		const char closer = closing_char_at(s, *at, open[depth]);

		if (depth == 0 && is_char_in_set(c, " \t;&|()<>"))
			break;
		if (depth > 0 && c == open[depth]) {
			depth--;
		} else if (c == '\\' && open[depth] != '\'') {
			*at += *at + 1 < s.len;
		} else if (closer != '\0') {
			if (depth == NESTING_MAX)
				return false;
			open[++depth] = closer;
			*at += c == '$';
		}
	}
	return depth == 0;
}

static enum shell_token_kind skip_shell_token(struct span s, size_t *at)
{
	const char c = s.p[*at];
	enum shell_token_kind kind = SHELL_WORD;
	size_t end = *at;

	if (is_char_in_set(c, "&|") && *at + 1 < s.len && s.p[*at + 1] == c) {
		*at += 2;
		return c == '&' ? SHELL_AND : SHELL_OR;
	}
	if (is_char_in_set(c, ";&|()")) {
		++*at;
		if (is_char_in_set(c, "()"))
			return SHELL_PARENTHESIS;
		return c == ';' ? SHELL_SEMICOLON : c == '&' ? SHELL_BACKGROUND : SHELL_PIPE;
	}
	while (end < s.len && text_is_digit(s.p[end]))
		end++;
	if (end < s.len && is_char_in_set(s.p[end], "<>")) {
		end++;
		end += end < s.len && is_char_in_set(s.p[end], "<>&|");
		*at = skip_shell_blanks(s, end);
		kind = SHELL_REDIRECTION;
	}
	if (skip_shell_word(s, at))
		return kind;
	*at = s.len;
	return SHELL_UNCLOSED;
}

bool shell_next_token(struct span *rest, struct shell_token *ret)
{
	const size_t from = skip_shell_blanks(*rest, 0);
	size_t end = from;

	if (from == rest->len || rest->p[from] == '#')
		return false;
	ret->kind = skip_shell_token(*rest, &end);
	ret->text = (struct span){rest->p + from, end - from};
	span_take(rest, end);
	return true;
}

bool shell_is_listed(struct span word, const char *list)
{
	for (const char *p = list + 1, *end; (end = strchr(p, ' ')) != NULL; p = end + 1)
		if (span_is(word, (struct span){p, (size_t)(end - p)}))
			return true;
	return false;
}

const char *shell_find_text(struct span s, const char *text)
{
	return s.len > 0 ? memmem(s.p, s.len, text, strlen(text)) : NULL;
}

bool shell_has_any(struct span s, const char *list)
{
	for (const char *p = list + 1, *end; (end = strchr(p, ' ')) != NULL; p = end + 1)
		if (s.len > 0 && memmem(s.p, s.len, p, (size_t)(end - p)) != NULL)
			return true;
	return false;
}

bool shell_is_script_option(struct span word)
{
	return word.len > 1 && word.p[0] == '-' && word.p[1] != '-' && word.p[word.len - 1] == 'c';
}

struct span shell_base_name(struct span path)
{
	const char *slash = path.len > 0 ? memrchr(path.p, '/', path.len) : NULL;

	if (slash != NULL)
		span_take(&path, (size_t)(slash + 1 - path.p));
	return path;
}

void shell_put_escaped(struct buf *b, struct span s)
{
	for (size_t i = 0; i < s.len; i++)
		if (s.p[i] == '\'')
			buf_add_str(b, "'\\''");
		else
			buf_add_char(b, s.p[i]);
}

/* ---- Variables. */

static size_t variable_name_len(struct span s, size_t from)
{
	size_t at = from;

	for (; at < s.len; at++) {
		const char lower = (char)(s.p[at] | 0x20);

		if (s.p[at] != '_' && (lower < 'a' || lower > 'z') &&
		    (at == from || !text_is_digit(s.p[at])))
			break;
	}
	return at - from;
}

size_t shell_assigned_name_len(struct span word)
{
	const size_t len = variable_name_len(word, 0);

	return len < word.len && word.p[len] == '=' ? len : 0;
}

void shell_env_add(struct shell_env *env, struct span name, struct span value)
{
	if (env->count == SHELL_VARIABLES_MAX)
		env->is_incomplete = true;
	else
		env->variable[env->count++] = (struct shell_variable){name, value};
}

const struct span *shell_env_find(const struct shell_env *env, struct span name)
{
	for (size_t i = env->count; i-- > 0;)
		if (span_is(env->variable[i].name, name))
			return &env->variable[i].value;
	return NULL;
}

static struct span shell_variable_value(const struct shell_env *env, struct span name)
{
	const struct span *value = shell_env_find(env, name);

	return value != NULL ? *value : (struct span){NULL, 0};
}

/*
 * Returns the value of the variable whose '$' is at *at, and moves *at to the last character of the
 * reference.
 */
static struct span expand_variable_at(struct span word, size_t *at, const struct shell_env *env,
                                      bool is_quoted)
{
	const bool has_braces = *at + 1 < word.len && word.p[*at + 1] == '{';
	const size_t from = *at + 1 + has_braces;
	const size_t end = from + variable_name_len(word, from);
	struct span value;

	if (end == from || (has_braces && (end == word.len || word.p[end] != '}')))
		return (struct span){NULL, 0};
	*at = end - 1 + has_braces;
	value = shell_variable_value(env, (struct span){word.p + from, end - from});
	/*
	 * Without quotes, the shell would split such a value into several words or expand it as a
	 * file pattern.
	 */
	for (size_t i = 0; !is_quoted && i < value.len; i++)
		if (is_char_in_set(value.p[i], " \t*?["))
			return (struct span){NULL, 0};
	return value;
}

/*
 * Returns the expansion of the character, escape or variable at *at, and moves *at to the last
 * character that was consumed.
 */
static struct span expand_piece_at(struct span word, size_t *at, const struct shell_env *env,
                                   char quote)
{
	const char c = word.p[*at];
	const bool has_next = *at + 1 < word.len;

	if (quote == '\'')
		return (struct span){word.p + *at, 1};
	if (c == '$')
		return expand_variable_at(word, at, env, quote != '\0');
	if (c == '~' && *at == 0 && (!has_next || word.p[1] == '/'))
		return shell_variable_value(env, span_str("HOME"));
	if (c == '`' || (c == '~' && *at == 0) || (quote == '\0' && is_char_in_set(c, "*?")))
		return (struct span){NULL, 0};
	if (c == '\\' && has_next && (quote == '\0' || is_char_in_set(word.p[*at + 1], "$`\"\\")))
		++*at;
	return (struct span){word.p + *at, 1};
}

struct span shell_expand(struct span word, const struct shell_env *env, char *to, size_t size)
{
	char quote = '\0';
	size_t len = 0;

	for (size_t at = 0; at < word.len; at++) {
		const char c = word.p[at];
		struct span piece;

		if (quote != '\0' ? c == quote : is_char_in_set(c, "'\"")) {
			quote = (char)(quote != '\0' ? '\0' : c);
			continue;
		}
		piece = expand_piece_at(word, &at, env, quote);
		if (piece.p == NULL || piece.len > size - len)
			return (struct span){NULL, 0};
		memcpy(to + len, piece.p, piece.len);
		len += piece.len;
	}
	return (struct span){to, len};
}
