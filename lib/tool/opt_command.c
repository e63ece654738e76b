#include "tool/opt_command.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/printable.h"
#include "base/span.h"
#include "os/proc/proc.h"
#include "tool/spelling.h"

#define MISSING_DASHES "'--' belongs before the command"
#define SHOWN_MAX      (TOOL_LINE_MAX - 256) /* a longer line would be cut off in the message */

/* The operands before the command, according to a form of the synopsis. */
struct own_operands {
	struct span form;
	int required;
	bool has_optional; /* There is an optional operand, such as [EVERY]. */
	bool has_labels;   /* The form contains [LABEL=VALUE]... */
	bool has_command;
	bool is_command_optional;
};

static bool is_executable(const char *path)
{
	struct stat st;

	return stat(path, &st) == 0 && S_ISREG(st.st_mode) && access(path, X_OK) == 0;
}

bool opts_find_program(const char *word, char ret[PATH_MAX])
{
	const char *dirs = getenv("PATH");

	if (strchr(word, '/') != NULL)
		return snprintf(ret, PATH_MAX, "%s", word) < PATH_MAX && is_executable(word);
	for (dirs = dirs != NULL ? dirs : "/bin:/usr/bin";; dirs++) {
		int len = (int)strcspn(dirs, ":");
		int n = snprintf(ret, PATH_MAX, "%.*s%s%s", len, dirs, len > 0 ? "/" : "", word);

		if (n < PATH_MAX && is_executable(ret))
			return true;
		dirs += len;
		if (*dirs == '\0')
			return false;
	}
}

bool opts_is_program(const char *word)
{
	char path[PATH_MAX];

	return word != NULL && opts_find_program(word, path);
}

static bool has_dashes(char *const *words)
{
	while (*words != NULL && strcmp(*words, "--") != 0)
		words++;
	return *words != NULL;
}

/* ---- The synopsis. */

/*
 * Returns the form of the synopsis that applies.  This is the first form, unless a later form
 * begins with a long option that was given, such as "--prefix PREFIX".
 */
static struct span find_form(const struct opts *o)
{
	const char *form = o->verb->synopsis != NULL ? o->verb->synopsis : o->spec->synopsis;

	for (const char *p = strstr(form, "\n--"); p != NULL; p = strstr(p + 1, "\n--")) {
		const size_t len = strcspn(p + 1, " \n");

		for (char **word = o->argv + 1; *word != NULL; word++)
			if (strcspn(*word, "=") == len && strncmp(*word, p + 1, len) == 0)
				form = p + 1;
	}
	return (struct span){form, strcspn(form, "\n")};
}

static struct own_operands read_synopsis(const struct opts *o)
{
	struct own_operands own = {.form = find_form(o)};
	const char *end = own.form.p + own.form.len;
	bool is_argument = false;

	for (const char *p = own.form.p; p < end && !own.has_command; p++) {
		const char *word = p;

		for (int depth = 0; p < end && (*p != ' ' || depth > 0); p++)
			depth += (*p == '[') - (*p == ']');
		own.is_command_optional = strncmp(word, "[-- ", 4) == 0;
		own.has_command = own.is_command_optional || strncmp(word, "-- ", 3) == 0;
		if (*word != '[')
			own.required += *word != '-' && !is_argument;
		else if (word[1] != '-' && memchr(word, '=', (size_t)(p - word)) != NULL)
			own.has_labels = true;
		else if (word[1] != '-' && strncmp(word, "[OPTION]", 8) != 0)
			own.has_optional = true;
		is_argument = *word == '-';
	}
	return own;
}

/* Returns the index of the first operand that is not the verb's own; it may be past the last. */
static int find_command(const struct opts *o, const struct own_operands *own)
{
	int at = own->required;

	if (own->has_optional && at < o->operand_count && !opts_is_program(o->operands[at]) &&
	    strncmp(o->operands[at], "./", 2) != 0 && *o->operands[at] != '/')
		at++;
	while (own->has_labels && at < o->operand_count && strchr(o->operands[at], '=') != NULL)
		at++;
	return at;
}

/* ---- The message. */

bool opts_put_word(struct buf *line, const char *word)
{
	static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
				    "0123456789%+,-./:=@_";
	const char *url = strstr(word, "://");
	const size_t len = strlen(word);

	if (url != NULL && strpbrk(url, "@?") != NULL)
		return false;
	for (size_t i = 0, n; i < len; i += n)
		if ((n = printable_len(word + i, len - i)) == 0)
			return false;
	buf_add_char(line, ' ');
	if (len > 0 && strspn(word, plain) == len) {
		buf_add_str(line, word);
		return true;
	}
	buf_add_char(line, '\'');
	for (; *word != '\0'; word++)
		if (*word == '\'')
			buf_add_str(line, "'\\''");
		else
			buf_add_char(line, *word);
	buf_add_char(line, '\'');
	return true;
}

/*
 * Exits with a usage error that shows the command line with "--" inserted before the word
 * `command`.  If `command` is NULL, the message shows the synopsis instead.
 */
[[noreturn]] static void refuse_line(const struct opts *o, struct span form, const char *command)
{
	const char *verb = o->verb->name != NULL ? o->verb->name : "";
	const char *blank = *verb != '\0' ? " " : "";
	bool is_shown = command != NULL;
	struct buf line = {0};

	for (int i = 1; is_shown && i < o->argc; i++) {
		if (o->argv[i] == command)
			buf_add_str(&line, " --");
		is_shown =
		    opts_put_word(&line, o->argv[i]) && line.len <= SHOWN_MAX && !line.failed;
	}
	if (is_shown)
		tool_usage(MISSING_DASHES ": %s%s%s%.*s", o->spec->name, blank, verb, (int)line.len,
		           line.data);
	tool_usage(MISSING_DASHES ", as in: %s%s%s %.*s", o->spec->name, blank, verb, (int)form.len,
	           form.p);
}

/*
 * Returns true if it is unclear where the command begins.  In `span run make test`, for example,
 * the name may be missing as well as the "--".
 */
static bool is_ambiguous(const struct opts *o, const struct own_operands *own, int at,
                         const char *next)
{
	if (at > 0 && opts_is_program(o->operands[at - 1]))
		return true;
	/* In `evlog consume mail test cat`, the first program may be the optional stream. */
	return own->has_optional && at == own->required && strchr(o->operands[at], '/') == NULL &&
	       opts_is_program(next);
}

/*
 * In `span run NAME ssh host -- deploy`, the "--" belongs to ssh.  Ignoring the words before it as
 * invalid labels would run the wrong command.  Several words in place of the labels are refused
 * even if the first is not in PATH.  The verb warns about other words, such as the rest of an
 * unquoted value, and runs its command.
 */
static void check_word_among_labels(const struct opts *o, const struct own_operands *own, int at,
                                    const char *next)
{
	const char *word = o->operands[at];

	if (opts_is_program(word))
		refuse_line(o, own->form, is_ambiguous(o, own, at, next) ? NULL : word);
	if (at == own->required && o->operand_count > at + 1 &&
	    strchr(o->operands[at + 1], '=') == NULL)
		tool_usage("unexpected operand '%s' before '--': a label has the form NAME=VALUE",
		           word);
}

void opts_check_dashes(const struct opts *o, int next, bool is_help)
{
	const bool dashes_follow = !is_help && has_dashes(o->argv + next);
	struct own_operands own;
	int at;

	if ((o->verb->flags & (VERB_DASHES | VERB_COMMAND)) != VERB_DASHES)
		return;
	own = read_synopsis(o);
	if (dashes_follow && !own.has_labels)
		return;
	at = find_command(o, &own);
	if (!own.has_command || at >= o->operand_count)
		return;
	if (dashes_follow) {
		check_word_among_labels(o, &own, at, o->argv[next]);
		return;
	}
	/* An earlier "--" was taken as the argument of an option, so no line would be right. */
	if (has_dashes(o->argv))
		refuse_line(o, own.form, NULL);
	if (opts_is_program(o->operands[at]))
		refuse_line(o, own.form,
		            is_ambiguous(o, &own, at, o->argv[next]) ? NULL : o->operands[at]);
	if (!own.is_command_optional)
		refuse_line(o, own.form, NULL);
}

/* With VERB_COMMAND the options end at the first operand, so o->rest has all remaining words. */
static void check_rest(const struct opts *o, const struct own_operands *own)
{
	char *const *words = o->rest + own->required;

	if (*words == NULL || strcmp(*words, "--") == 0)
		return;
	if (**words == '-')
		tool_usage("option '%.*s' belongs before '%s'", (int)strcspn(*words, "="), *words,
		           o->rest[0]);
	/* In `backoff test -- true`, the "--" is in its place, and the word before it is extra. */
	if (words[1] != NULL && strcmp(words[1], "--") == 0)
		tool_usage("unexpected operand '%s' before '--'", *words);
	refuse_line(o, own->form, opts_is_program(*words) ? *words : NULL);
}

void opts_need_command(const struct opts *o)
{
	const struct own_operands own = read_synopsis(o);
	struct err e;

	if (o->rest != NULL)
		check_rest(o, &own);
	if (o->command == NULL && o->dashes)
		tool_usage("missing COMMAND after '--'");
	if (o->command == NULL)
		refuse_line(o, own.form, NULL);
	if (o->spec->only_watches && proc_check_kernel(&e) < 0) {
		tool_warn("the command runs unobserved: %s", e.msg);
		(void)proc_exec(&(struct proc_spec){.argv = o->command}, &e);
		tool_die(proc_start_error_status(&e), &e);
	}
}

void opts_check_verb_typo(const struct opts *o, const struct tool_spec *verbs)
{
	if (o->rest != NULL && !has_dashes(o->argv) && !opts_is_program(o->rest[0]) &&
	    spelling_similar_verb(verbs->verbs, o->rest[0]) != NULL)
		spelling_refuse_verb(verbs->verbs, o->rest[0]);
}
