#include "sagarun/definition/shell_text.h"

#include <ctype.h>
#include <string.h>

#include "base/count.h"

#define BLANKS      " \t"
#define SEPARATORS  ";&|\n"
#define WORD_BREAKS BLANKS SEPARATORS "<>()"

static bool is_shell_name_char(char c)
{
	return isalnum((unsigned char)c) || c == '_';
}

/*
 * Returns true if a command that sets variables ("for" or "read") begins between `from` and `to`.
 */
static bool has_for_or_read(const char *from, const char *to)
{
	static const char *const setters[] = {"for", "read"};

	for (const char *p = from; p < to; p++)
		for (size_t i = 0; i < COUNT(setters); i++) {
			size_t len = strlen(setters[i]);

			if ((p == from || p[-1] == ' ') && (size_t)(to - p) > len &&
			    memcmp(p, setters[i], len) == 0 && p[len] == ' ')
				return true;
		}
	return false;
}

/* Returns the first place where the code sets the variable, or NULL. */
static const char *find_assignment(const char *text, struct span name)
{
	const char *command = text;

	for (const char *p = text; *p != '\0'; p++) {
		if (strchr(";&|(\n", *p) != NULL)
			command = p + 1;
		if ((p > text && strchr(" \t\n;&|(", p[-1]) == NULL) ||
		    strncmp(p, name.p, name.len) != 0 || is_shell_name_char(p[name.len]))
			continue;
		if (p[name.len] == '=' || has_for_or_read(command, p))
			return p;
	}
	return NULL;
}

/*
 * Returns true if a '#' outside quotes begins a word between the start of the line and `at`.
 * Quotes of earlier lines are not considered.
 */
static bool is_in_comment(const char *text, const char *at)
{
	const char *line = at;
	char quote = '\0';

	while (line > text && line[-1] != '\n')
		line--;
	for (const char *p = line, *word = line; p < at; p++)
		if (*p == '\\' && quote != '\'')
			p++;
		else if (quote != '\0')
			quote = *p == quote ? '\0' : quote;
		else if (*p == '\'' || *p == '"' || *p == '`')
			quote = *p;
		else if (strchr(BLANKS ";", *p) != NULL)
			word = p + 1;
		else if (*p == '#' && p == word)
			return true;
	return false;
}

/* ---- Variables. */

static bool has_default_expansion(const char *after_name)
{
	after_name += *after_name == ':';
	return *after_name != '\0' && strchr("-=+?", *after_name) != NULL;
}

bool shell_text_lists_name(struct span list, struct span name)
{
	while (list.len > 0)
		if (span_is(span_cut(&list, ' '), name))
			return true;
	return false;
}

bool shell_text_is_assigned(const char *text, struct span use)
{
	const char *at = find_assignment(text, use);

	return at != NULL && at + strcspn(at, SEPARATORS) < use.p;
}

bool shell_text_reads_code(const char *text)
{
	for (const char *p = text; *p != '\0'; p += strcspn(p, SEPARATORS)) {
		struct span word;

		p += strspn(p, BLANKS SEPARATORS "({");
		p += strncmp(p, "then ", strlen("then ")) == 0 ? strlen("then ") : 0;
		word = (struct span){p, strcspn(p, WORD_BREAKS)};
		if (span_is(word, span_str(".")) || span_is(word, span_str("source")) ||
		    span_is(word, span_str("eval")))
			return true;
	}
	return false;
}

static bool follows_test_command(const char *text, const char *at)
{
	while (at > text && (at[-1] == ' ' || at[-1] == '!'))
		at--;
	return (at > text && at[-1] == '[') || (at - text >= 4 && strncmp(at - 4, "test", 4) == 0);
}

/* Returns the start of the word "$NAME" or "${NAME}", given the position of the name. */
static const char *find_expansion_start(const char *text, const char *name)
{
	while (name > text && strchr("${#\"", name[-1]) != NULL)
		name--;
	return name;
}

/* Returns true if the word follows a test with one of these options.  `echo -n` is not a test. */
static bool is_operand_of_test(const char *text, const char *word, const char *options)
{
	while (word > text && word[-1] == ' ')
		word--;
	return word - text > 2 && word[-2] == '-' && strchr(options, word[-1]) != NULL &&
	       follows_test_command(text, word - 2);
}

/* Returns true if the code tests the variable, as in [ -n "$NAME" ], or assigns it a default. */
static bool allows_unset(const char *text, struct span use)
{
	for (const char *p = strchr(text, '$'); p != NULL; p = strchr(p + 1, '$')) {
		const char *name = p + 1 + (p[1] == '{');
		const char *word = find_expansion_start(text, name);
		const char *after;

		if (strncmp(name, use.p, use.len) != 0 || is_shell_name_char(name[use.len]))
			continue;
		after = name + use.len;
		if (is_operand_of_test(text, word, "nz") ||
		    (p[1] == '{' && name < use.p && strspn(after + (*after == ':'), "=?") > 0))
			return true;
		/* A comparison says nothing about the other uses of the variable. */
		if (follows_test_command(text, word) &&
		    (name == use.p || strchr("]" SEPARATORS, after[strspn(after, "}\" ")]) != NULL))
			return true;
		if (name == use.p && word - text >= 5 && strncmp(word - 5, "case ", 5) == 0)
			return true;
	}
	return false;
}

enum value_place shell_text_variable_place(const char *text, struct span use)
{
	const char *from = find_expansion_start(text, use.p);
	const char *to = use.p + use.len + (use.p[use.len] == '}');

	return placeholder_find_place(text, (struct span){from, (size_t)(to - from)}, WORD_BREAKS);
}

bool shell_text_next_variable(const char *text, const char **at, struct span *ret)
{
	for (const char *p = *at; *p != '\0'; p++) {
		const bool braces = *p == '$' && p[1] == '{';
		struct span name = {p + 1 + braces, 0};

		if ((*p == '\\' && p[1] != '\0') || (*p == '$' && p[1] == '$')) {
			p++;
			continue;
		}
		if (*p != '$')
			continue;
		name.p += braces && *name.p == '#';
		while (is_shell_name_char(name.p[name.len]))
			name.len++;
		if (name.len == 0 || (braces && has_default_expansion(name.p + name.len)) ||
		    allows_unset(text, name) || is_in_comment(text, p))
			continue;
		*ret = name;
		*at = name.p + name.len;
		return true;
	}
	return false;
}

/* ---- The output in an undo. */

/* Returns the position after the group in parentheses or backquotes that opens at p. */
static const char *skip_group(const char *p)
{
	int depth = 0;
	char quote = '\0';

	do {
		if (*p == '\\' && quote != '\'' && p[1] != '\0')
			p++;
		else if (quote != '\0')
			quote = *p == quote ? '\0' : quote;
		else if (*p == '\'' || *p == '"' || *p == '`')
			quote = *p;
		else if (*p == '(')
			depth++;
		else if (*p == ')')
			depth--;
		p++;
	} while (*p != '\0' && (quote != '\0' || depth > 0));
	return p;
}

/* Returns the $(...) or `...` around a position, or an empty span. */
static struct span find_substitution(const char *text, const char *at)
{
	for (const char *p = text; p < at; p++) {
		const char *end;

		if (*p != '`' && (*p != '$' || p[1] != '('))
			continue;
		end = skip_group(p + (*p == '$'));
		if (end > at)
			return (struct span){p, (size_t)(end - p)};
		p = end - 1;
	}
	return (struct span){at, 0};
}

/* Like shell_text_find_output(), for the variables that the command around `at` sets. */
static bool find_output_variable(const char *text, const char *at, enum value_place least)
{
	struct span use;

	for (const char *next = at; shell_text_next_variable(text, &next, &use);) {
		const char *set = find_assignment(text, use);

		if (set != NULL && set < at && set + strcspn(set, SEPARATORS) > at &&
		    shell_text_variable_place(text, use) >= least)
			return true;
	}
	return false;
}

bool shell_text_find_output(const char *text, const char *name, enum value_place least)
{
	for (const char *p = strstr(text, name); p != NULL; p = strstr(p + 1, name)) {
		const struct span use = find_substitution(text, p);

		if (is_operand_of_test(text, find_expansion_start(text, use.p),
		                       use.len > 0 ? "nz" : "s"))
			return false;
		if (is_in_comment(text, p))
			continue;
		if ((use.len > 0 && placeholder_find_place(text, use, WORD_BREAKS) >= least) ||
		    find_output_variable(text, p, least))
			return true;
	}
	return false;
}
