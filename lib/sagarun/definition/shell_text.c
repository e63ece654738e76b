#include "sagarun/definition/shell_text.h"

#include <string.h>

#include "base/count.h"

#define BLANKS      " \t"
#define SEPARATORS  ";&|\n"
#define WORD_BREAKS BLANKS SEPARATORS "<>()"
#define NESTING_MAX 16

static const struct saga_def no_definition;

static bool is_shell_name_char(char c)
{
	return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
	       c == '_';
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

bool shell_text_sets_variable(const char *text, struct span name)
{
	return find_assignment(text, name) != NULL;
}

bool shell_text_has_env(const struct saga_def *d, struct span name)
{
	for (const char *const *v = d->env; v != NULL && *v != NULL; v++)
		if (strncmp(*v, name.p, name.len) == 0 && (*v)[name.len] == '=')
			return true;
	return false;
}

/* ---- Comments. */

/* Returns the end of the here-document that follows the newline at p.  `word` follows its "<<". */
static const char *skip_here_document(const char *p, const char *word)
{
	const char *indent = *word == '-' ? "\t" : "";
	const char *name = word + strspn(word, BLANKS "-\\'\"");
	const struct span delimiter = {name, strcspn(name, WORD_BREAKS "'\"")};

	while (*p != '\0') {
		const char *line = p + 1 + strspn(p + 1, indent);

		p = strchrnul(line, '\n');
		if (span_is((struct span){line, (size_t)(p - line)}, delimiter))
			break;
	}
	return p;
}

/* Returns the character that closes a quote or group that opens at p, or NUL if nothing opens. */
static char find_closer(const char *p, char outer_closer)
{
	if (outer_closer == '\'' || outer_closer == '`')
		return '\0';
	if (*p == '$' && p[1] == '{')
		return '}';
	if ((*p == '$' && p[1] == '(') || (*p == '(' && outer_closer != '"'))
		return ')';
	return *p == '"' || *p == '`' || (*p == '\'' && outer_closer != '"') ? *p : '\0';
}

bool shell_text_is_comment(const char *text, const char *at)
{
	char closers[NESTING_MAX + 1] = "";
	size_t depth = 0;
	const char *word = text; /* A '#' begins a comment only at the start of a word. */
	const char *here = NULL; /* The delimiter of a here-document that begins after this line. */

	for (const char *p = text; p <= at && depth < NESTING_MAX; p++) {
		const bool is_code = depth == 0 || closers[depth] == ')';
		const char closer = find_closer(p, closers[depth]);

		if (*p == '\\' && closers[depth] != '\'') {
			p++;
			continue;
		}
		if (is_code && p == word && *p == '#' && (p = strchrnul(p, '\n')) > at)
			return true;
		if (depth > 0 && *p == closers[depth]) {
			depth--;
		} else if (closer != '\0') {
			closers[++depth] = closer;
			p += *p == '$';
		} else if (is_code && *p == '<') {
			here = strspn(p, "<") == 2 ? p + 2 : here;
			p += strspn(p + 1, "<");
		} else if (is_code && *p == '\n' && here != NULL) {
			p = skip_here_document(p, here);
			here = NULL;
		}
		if (strchr(BLANKS SEPARATORS "(", *p) != NULL)
			word = p + 1;
	}
	return false;
}

/* ---- Commands whose failure goes unnoticed. */

/* Returns the position after the character, quoted string or parenthesized group at p. */
static const char *skip_shell_text_piece(const char *p)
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

static bool first_word_is_among(struct span command, const char *const *words)
{
	size_t len = 0;

	while (len < command.len && strchr(BLANKS "\n;&|(", command.p[len]) == NULL)
		len++;
	for (; *words != NULL; words++)
		if (span_is((struct span){command.p, len}, span_str(*words)))
			return true;
	return false;
}

/*
 * Returns true if the command is part of the shell's control syntax or a test, where a nonzero
 * status is not an error.
 */
static bool is_control_syntax(struct span command)
{
	static const char *const words[] = {"if",    "then", "else", "elif", "fi",   "for", "while",
	                                    "until", "do",   "done", "case", "esac", "{",   "}",
	                                    "!",     "[",    "[[",   "test", NULL};

	return command.len == 0 || strchr("()#", *command.p) != NULL ||
	       first_word_is_among(command, words);
}

/* Returns true if the command rarely fails, or its failure does not matter. */
static bool is_harmless_command(struct span command)
{
	static const char *const words[] = {"echo",   "printf", ":",     "true",  "set",
	                                    "export", "umask",  "trap",  "exit",  "sleep",
	                                    "return", "wait",   "unset", "local", NULL};

	for (size_t i = 0; i < command.len && is_shell_name_char(command.p[i]); i++)
		if (command.p[i + 1] == '=')
			return true;
	return is_control_syntax(command) || first_word_is_among(command, words);
}

static struct span trim_shell_blanks(const char *from, const char *to)
{
	while (from < to && strchr(BLANKS "\n", *from) != NULL)
		from++;
	while (to > from && strchr(BLANKS "\n", to[-1]) != NULL)
		to--;
	return (struct span){from, (size_t)(to - from)};
}

static bool has_shell_option(const char *text, char *const *shell, char letter, const char *name)
{
	for (const char *p = strstr(text, "set -"); p != NULL; p = strstr(p + 1, "set -"))
		for (const char *o = p + 5; *o != '\0' && strchr(BLANKS "\n;", *o) == NULL; o++)
			if (*o == letter)
				return true;
	for (; shell != NULL && *shell != NULL; shell++)
		if (strcmp(*shell, name) == 0 || (**shell == '-' && strchr(*shell, letter) != NULL))
			return true;
	return strstr(text, name) != NULL;
}

enum shell_text_risk shell_text_find_unchecked(const char *text, char *const *shell,
                                               struct span *ret)
{
	const bool ends = has_shell_option(text, shell, 'e', "errexit");
	const bool sees_pipes = has_shell_option(text, shell, '\1', "pipefail");
	const char *from = text; /* Start of the current command. */
	bool is_handled = false; /* The command follows "||", so a failure is being handled. */

	for (const char *p = text; *p != '\0';) {
		const struct span command = trim_shell_blanks(from, p);
		const char *after = p + 1;
		bool is_end = *p == ';' || *p == '\n';

		if (strchr("|&;\n", *p) == NULL) {
			p = skip_shell_text_piece(p);
			continue;
		}
		if (*p == '|' && p[1] != '|' && !sees_pipes && !is_harmless_command(command) &&
		    !shell_text_is_comment(text, p)) {
			*ret = command;
			return SHELL_TEXT_PIPE;
		}
		if (is_end && !ends && !is_handled && !is_harmless_command(command) &&
		    !is_control_syntax(trim_shell_blanks(after, after + strlen(after))) &&
		    !shell_text_is_comment(text, command.p) && !shell_text_is_comment(text, p)) {
			*ret = command;
			return SHELL_TEXT_LINE;
		}
		is_handled = *p == '|' && p[1] == '|' ? true : is_end ? false : is_handled;
		from = p = after + (p[1] == *p && *p != '\n');
	}
	return SHELL_TEXT_FINE;
}

/* ---- Variables. */

bool shell_text_is_saga_name(struct span name)
{
	return name.len > strlen("SAGA_") && memcmp(name.p, "SAGA_", strlen("SAGA_")) == 0;
}

/* Returns true if sagarun sets this variable for any command of the definition. */
static bool is_set_by_sagarun(const struct saga_def *d, struct span name)
{
	static const char *const names[] = {"SAGA_ID",          "SAGA_NAME",    "SAGA_STEP",
	                                    "SAGA_KEY",         "SAGA_ATTEMPT", "SAGA_CONTEXT",
	                                    "SAGA_OUT",         "SAGA_OUTCOME", "SAGA_SIGNAL",
	                                    "SAGA_FAILED_STEP", "SAGA_TOKEN",   NULL};
	const size_t prefix = strlen("SAGA_PARAM_");

	if (name.len > prefix && memcmp(name.p, "SAGA_PARAM_", prefix) == 0)
		return saga_def_find_param(d, (struct span){name.p + prefix, name.len - prefix}) !=
		       NULL;
	return first_word_is_among(name, names);
}

static bool is_standard_variable(struct span name)
{
	static const char *const names[] = {"HOME",   "LOGNAME", "PATH",     "SHELL",     "PWD",
	                                    "OLDPWD", "IFS",     "PPID",     "UID",       "EUID",
	                                    "RANDOM", "SECONDS", "HOSTNAME", "USER",      "OPTARG",
	                                    "OPTIND", "LINENO",  "REPLY",    "PIPESTATUS"};

	for (size_t i = 0; i < COUNT(names); i++)
		if (span_is(name, span_str(names[i])))
			return true;
	return name.len > 4 && memcmp(name.p, "BASH", 4) == 0;
}

static bool is_secret_variable(const struct saga_def *d, struct span name)
{
	for (size_t i = 0; i < d->secret_count; i++)
		if (span_is(name, span_str(d->variables[i])))
			return true;
	return false;
}

bool shell_text_next_missing(const struct saga_def *d, const char *text, const char **at,
                             struct span *ret)
{
	const char *p = *at;
	bool is_plain = false;
	bool in_text = false;

	for (const char *q = text; q < p; q++)
		in_text = *q == '"' ? !in_text : in_text;
	for (; *p != '\0'; p++) {
		bool braces = *p == '$' && p[1] == '{';
		struct span name = {p + 1 + braces, 0};

		if (*p == '\\' && p[1] != '\0') {
			p++;
			continue;
		}
		in_text = *p == '"' && !is_plain ? !in_text : in_text;
		is_plain = *p == '\'' && !in_text ? !is_plain : is_plain;
		if (*p != '$' || is_plain || (*name.p >= '0' && *name.p <= '9'))
			continue;
		while (is_shell_name_char(name.p[name.len]))
			name.len++;
		/* ${NAME:-default} works even if the variable is not set. */
		if (name.len == 0 || (braces && strchr(":-=+?", name.p[name.len]) != NULL) ||
		    is_standard_variable(name) || is_set_by_sagarun(d, name) ||
		    is_secret_variable(d, name) || shell_text_has_env(d, name) ||
		    shell_text_sets_variable(text, name) || shell_text_is_comment(text, p))
			continue;
		*ret = name;
		*at = name.p + name.len;
		return true;
	}
	*at = p;
	return false;
}

static bool has_default_expansion(const char *after_name)
{
	after_name += *after_name == ':';
	return *after_name != '\0' && strchr("-=+?", *after_name) != NULL;
}

bool shell_text_lists_name(struct span list, struct span name)
{
	for (size_t at = 1; at + name.len < list.len; at++)
		if (list.p[at - 1] == ' ' && list.p[at + name.len] == ' ' &&
		    memcmp(list.p + at, name.p, name.len) == 0)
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
	static const char *const words[] = {".", "source", "eval", NULL};

	for (const char *p = text; *p != '\0'; p += strcspn(p, SEPARATORS)) {
		p += strspn(p, BLANKS SEPARATORS "({");
		p += strncmp(p, "then ", strlen("then ")) == 0 ? strlen("then ") : 0;
		if (first_word_is_among((struct span){p, strcspn(p, SEPARATORS)}, words))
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

bool shell_text_allows_unset(const char *text, struct span use)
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

bool shell_text_next_variable(const struct saga_def *d, const char **at, struct span *ret)
{
	static const char *const set_by_shell[] = {"_", "IFS", "PATH", "PPID", "PWD", NULL};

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
		    first_word_is_among(name, set_by_shell) || is_set_by_sagarun(d, name))
			continue;
		*ret = name;
		*at = name.p + name.len;
		return true;
	}
	return false;
}

static bool is_in_single_quotes(const char *text, const char *at)
{
	char quote = '\0';

	for (const char *p = text; p < at; p++)
		if (*p == '\\' && quote != '\'')
			p++;
		else if (*p == quote)
			quote = '\0';
		else if (quote == '\0' && (*p == '\'' || *p == '"'))
			quote = *p;
	return quote == '\'';
}

bool shell_text_find_argument(const char *text, enum value_place least, struct span *ret)
{
	if (strstr(text, "()") != NULL || strstr(text, "set -- ") != NULL)
		return false;
	for (const char *at = text; shell_text_next_variable(&no_definition, &at, ret);)
		if (*ret->p >= '1' && *ret->p <= '9' &&
		    shell_text_variable_place(text, *ret) >= least &&
		    !is_in_single_quotes(text, ret->p) && !shell_text_allows_unset(text, *ret) &&
		    !shell_text_is_comment(text, ret->p))
			return true;
	return false;
}

/* ---- The output in an undo. */

/* Returns the $(...) or `...` around a position, or an empty span. */
static struct span find_substitution(const char *text, const char *at)
{
	for (const char *p = text; p < at; p++) {
		const char *end;

		if (*p != '`' && (*p != '$' || p[1] != '('))
			continue;
		end = skip_shell_text_piece(p + (*p == '$'));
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

	for (const char *next = at; shell_text_next_variable(&no_definition, &next, &use);) {
		const char *set = find_assignment(text, use);

		if (set != NULL && set < at && set + strcspn(set, SEPARATORS) > at &&
		    shell_text_variable_place(text, use) >= least &&
		    !shell_text_allows_unset(text, use) && !shell_text_is_comment(text, use.p))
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
		if (shell_text_is_comment(text, p))
			continue;
		if ((use.len > 0 && placeholder_find_place(text, use, WORD_BREAKS) >= least) ||
		    find_output_variable(text, p, least))
			return true;
	}
	return false;
}
