#include "vigil/cron/job_names.h"

#include <fnmatch.h>
#include <stdio.h>
#include <string.h>

#include "base/count.h"
#include "base/hash.h"
#include "vigil/cron/shell_words.h"

#define WORDS_MAX 48 /* Maximum number of words of a command.  Further words are ignored. */
#define WORD_MAX  200
#define DIGITS    "0123456789"
#define LETTERS   "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"

/*
 * The words of a command line, without their quotes.  An empty word marks the end of a simple
 * command.
 */
struct command_words {
	char word[WORDS_MAX + 1][WORD_MAX + 1];
	size_t count;
};

/* Programs that run another command, which follows in their arguments. */
static const struct {
	const char *name;
	const char *options; /* Letters of the options that take an argument. */
	int operands;        /* Number of operands before the wrapped command. */
} wrappers[] = {
    {"nice", "n", 0},     {"ionice", "cnp", 0}, {"nohup", "", 0},     {"env", "uCS", 0},
    {"time", "fo", 0},    {"timeout", "ks", 1}, {"flock", "wE", 1},   {"dlock", "wEkSs", 1},
    {"sudo", "ughpC", 0}, {"chronic", "", 0},   {"cronic", "", 0},    {"setsid", "", 0},
    {"exec", "a", 0},     {"command", "", 0},   {"stdbuf", "ioe", 0}, {"systemd-cat", "tp", 0},
    {"if", "", 0},        {"then", "", 0},      {"while", "", 0},     {"do", "", 0},
    {"!", "", 0},         {"{", "", 0},
};

/* Commands that only prepare for another command, and so do not name the job. */
static const char preparing[] =
    " cd test [ [[ : true sleep export . set umask ulimit source which type exit fi ";

static const char interpreters[] = " sh bash dash zsh python python3 perl php ruby node ";

/* ---- Splitting a command into words */

static void unquote_word(struct span s, char word[WORD_MAX + 1])
{
	char quote = '\0';
	size_t len = 0;

	for (size_t at = 0; at < s.len; at++) {
		char c = s.p[at];

		if (quote != '\0' ? c == quote : c == '\'' || c == '"') {
			quote = quote != '\0' ? '\0' : c;
			continue;
		}
		if (c == '\\' && quote != '\'' && at + 1 < s.len)
			c = s.p[++at];
		if (len < WORD_MAX && c != '\0')
			word[len++] = c;
	}
	word[len] = '\0';
}

static void split_command_words(struct span s, struct command_words *ret)
{
	struct shell_token t;

	ret->count = 0;
	while (ret->count < WORDS_MAX && shell_next_token(&s, &t)) {
		char *word = ret->word[ret->count];

		if (t.kind == SHELL_WORD || t.kind == SHELL_UNCLOSED) {
			unquote_word(t.text, word);
			ret->count += *word != '\0';
		} else if (t.kind != SHELL_REDIRECTION) {
			*word = '\0';
			ret->count++;
		}
	}
	*ret->word[ret->count] = '\0';
}

static const char *program_base_name(const char *path)
{
	const char *slash = strrchr(path, '/');

	return slash != NULL && slash[1] != '\0' ? slash + 1 : path;
}

/*
 * Returns the index of the first word from i on that is not an option or assignment.  Also skips
 * the arguments of the options whose letters are in with_arg.
 */
static size_t skip_option_words(const struct command_words *w, size_t i, const char *with_arg)
{
	for (; *w->word[i] == '-' || shell_assigned_name_len(span_str(w->word[i])) > 0; i++) {
		const char *option = w->word[i];

		if (*option == '-' && option[1] != '\0' && option[2] == '\0' &&
		    strchr(with_arg, option[1]) != NULL && *w->word[i + 1] != '\0')
			i++;
	}
	return i;
}

/*
 * Returns the index of the program of the simple command that starts at word i, skipping any
 * wrappers.  The word at that index is empty if there is no program.
 */
static size_t find_program_word(const struct command_words *w, size_t i)
{
	i = skip_option_words(w, i, "");
	for (size_t n = 0; n < COUNT(wrappers); n++) {
		if (strcmp(program_base_name(w->word[i]), wrappers[n].name) != 0)
			continue;
		i = skip_option_words(w, i + 1, wrappers[n].options);
		for (int k = wrappers[n].operands; k > 0 && *w->word[i] != '\0'; k--)
			i++;
		i = skip_option_words(w, i, "");
		n = (size_t)-1; /* Restart the search, because wrappers can be nested. */
	}
	return i;
}

/* ---- Deriving a name from the words */

struct name_text {
	char text[JOB_NAMES_LEN_MAX + 1];
	size_t len;
};

/* Sets the name to the last component of a path, with '-' for the characters that a name lacks. */
static void set_name_from_path(struct name_text *to, const char *path)
{
	for (const char *p = program_base_name(path); *p != '\0' && to->len < JOB_NAMES_LEN_MAX;
	     p++) {
		char c = strchr(LETTERS DIGITS "._+@", *p) != NULL ? *p : '-';

		if ((c != '-' && (c != '.' || to->len > 0)) ||
		    (to->len > 0 && to->text[to->len - 1] != '-'))
			to->text[to->len++] = c;
	}
	while (to->len > 0 && strchr("-.", to->text[to->len - 1]) != NULL)
		to->len--;
	to->text[to->len] = '\0';
}

/* Returns the extension of a script's file name, or NULL if the word has none. */
static char *find_script_extension(char *word)
{
	char *dot = strrchr(word, '.');

	return dot != NULL && dot != word &&
	               shell_is_listed(span_str(dot), " .sh .bash .py .pl .php .rb .js .cgi ")
	           ? dot
	           : NULL;
}

/*
 * Returns true if the program at word i only waits for a random time, as perl -e 'sleep
 * int(rand(3600))' does.
 */
static bool is_random_delay(const struct command_words *w, size_t i)
{
	const char *text = w->word[skip_option_words(w, i + 1, "")];

	return shell_is_listed(span_str(program_base_name(w->word[i])), interpreters) &&
	       strncmp(text, "sleep", 5) == 0 && strstr(text, "rand") != NULL &&
	       strpbrk(text, ";&") == NULL;
}

/* Returns the index of the first simple command that does more than prepare for another. */
static size_t find_main_command(const struct command_words *w)
{
	size_t first = w->count;

	for (size_t i = 0; i < w->count; i++) {
		const size_t start = i;

		i = find_program_word(w, i);
		if (*w->word[i] != '\0' && !shell_is_listed(span_str(w->word[i]), preparing) &&
		    !is_random_delay(w, i))
			return start;
		if (*w->word[i] != '\0' && first == w->count)
			first = start;
		while (*w->word[i] != '\0')
			i++;
	}
	return first;
}

/* Splits the command into *w, and returns the index of the word that is its main program. */
/* NOLINTNEXTLINE(misc-no-recursion): each call gets a shorter text, of at most WORD_MAX bytes. */
static size_t find_main_program(struct span command, struct command_words *w)
{
	char script[WORD_MAX + 1];
	size_t start, i, operand;

	/* Further lines may be the text of a here-document. */
	split_command_words(span_cut(&command, '\n'), w);
	start = find_main_command(w);
	i = find_program_word(w, start);
	/*
	 * The argument of a wrapper's long or combined option could be mistaken for the program,
	 * and may be a password.  The wrapper itself is used in that case.  An argument that
	 * follows "=" is part of the option's word, and is therefore safe.
	 */
	for (size_t k = start; k < i; k++)
		if (fnmatch("-?*[!0-9]", w->word[k], 0) == 0 &&
		    fnmatch("--*=*", w->word[k], 0) != 0)
			i = skip_option_words(w, start, "");
	operand = i;
	if (shell_is_listed(span_str(program_base_name(w->word[i])), SHELL_NAMES))
		for (operand++;
		     *w->word[operand] == '-' || strcmp(w->word[operand], "pipefail") == 0;)
			operand++;
	if (operand == 0 || !shell_is_script_option(span_str(w->word[operand - 1])))
		return i;
	memcpy(script, w->word[operand], sizeof(script));
	return find_main_program(span_str(script), w);
}

void job_names_find_program(struct span command, char ret[JOB_NAMES_LEN_MAX + 1])
{
	struct command_words w = {.count = 0};
	const char *program = w.word[find_main_program(command, &w)];
	const char *name = program_base_name(program);

	if (strpbrk(program, " \t") != NULL || name[strspn(name, LETTERS DIGITS "._+-")] != '\0')
		name = "";
	snprintf(ret, JOB_NAMES_LEN_MAX + 1, "%.*s", JOB_NAMES_LEN_MAX, name);
}

/* For an interpreter, the script is the program.  A word after an option may be code instead. */
static void derive_name_from_command(struct span command, struct name_text *ret)
{
	struct command_words w = {.count = 0};
	size_t i = find_main_program(command, &w);
	char *extension;

	if (shell_is_listed(span_str(program_base_name(w.word[i])), interpreters)) {
		const size_t script = skip_option_words(&w, i + 1, "");

		if (*w.word[script] != '\0' &&
		    (script == i + 1 || find_script_extension(w.word[script]) != NULL))
			i = script;
	}
	if ((extension = find_script_extension(w.word[i])) != NULL)
		*extension = '\0';
	set_name_from_path(ret, w.word[i]);
}

/* ---- Names that are in use */

void job_names_add(struct job_names *n, struct span name)
{
	buf_add(&n->taken, n->user.p, n->user.len);
	buf_printf(&n->taken, ":%.*s%c", (int)name.len, name.p, '\0');
}

static bool is_job_name_in_use(const struct job_names *n, const char *name)
{
	for (const char *entry = NULL; span_next_name(buf_span(&n->taken), &entry);)
		if (span_has_prefix(span_str(entry), n->user) && entry[n->user.len] == ':' &&
		    strcmp(entry + n->user.len + 1, name) == 0)
			return true;
	return false;
}

int job_names_make(struct job_names *n, struct span command, struct span when,
                   char ret[JOB_NAMES_LEN_MAX + 1], struct err *e)
{
	struct name_text name = {.text = ""};
	uint32_t sum = crc32c(crc32c(0, command.p, command.len), when.p, when.len);
	size_t len;

	derive_name_from_command(command, &name);
	if (name.len == 0)
		set_name_from_path(&name, "job");
	memcpy(ret, name.text, sizeof(name.text));
	len = name.len < JOB_NAMES_LEN_MAX - 9 ? name.len : JOB_NAMES_LEN_MAX - 9;
	/*
	 * While the name is in use, try another checksum suffix.  Identical lines need several
	 * tries.
	 */
	for (unsigned i = 0; is_job_name_in_use(n, ret); i++, sum += i)
		snprintf(ret + len, JOB_NAMES_LEN_MAX + 1 - len, i == 0 ? "-%04x" : "-%08x",
		         i == 0 ? sum & 0xffff : sum);
	job_names_add(n, span_str(ret));
	return buf_ok(&n->taken, e);
}
