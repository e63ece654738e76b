#include "tool/main/complete_names.h"

#include <ctype.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <time.h>
#include <unistd.h>

#include "base/json/json.h"
#include "base/printable.h"
#include "base/span.h"
#include "base/text.h"
#include "os/clock.h"
#include "os/file.h"
#include "tool/main/typed_line.h"
#include "tool/out.h"
#include "tool/store/location.h"

#define ARGS_MAX 12 /* Maximum number of arguments of the listing command. */

/* ---- Extracting and quoting names */

/*
 * Returns true if the line matches the pattern `form` (see struct name_list), and sets *ret to the
 * name in it.
 */
static bool match_form(const char *form, struct span line, struct span *ret)
{
	const char *end = line.p + line.len;
	const char *p = line.p;

	for (; *form != '\0'; form++) {
		const char *to = end;

		if (*form != '%' && *form != '*') {
			if (p == end || *p++ != *form)
				return false;
			continue;
		}
		if (form[1] != '\0')
			to = memchr(p, form[1], (size_t)(end - p));
		if (to == NULL)
			return false;
		if (*form == '%')
			*ret = (struct span){p, (size_t)(to - p)};
		p = to;
	}
	return p == end;
}

static void add_member(struct buf *name, struct span line, const char *member)
{
	const struct json_value *v;
	struct json_doc doc;
	struct err ignored;

	if (json_scan(line.p, line.len, &doc, &ignored) < 0)
		return;
	v = json_find(&doc, member);
	if (v != NULL)
		out_add_json_text(name, v);
}

static void add_byte_for_bash(struct buf *b, unsigned char c, char quote)
{
	if (quote == '\'' && c == '\'')
		buf_add_str(b, "'\\''");
	else if (quote == '"' && c == '!')
		buf_add_str(b, "\"'!'\"");
	else if (quote == '"' ? strchr("$`\"\\", c) != NULL
	                      : quote == 0 && !isalnum(c) && strchr("_@%+=:,./-", c) == NULL)
		buf_printf(b, "\\%c", c);
	else
		buf_add_char(b, (char)c);
}

/*
 * Appends a name quoted for bash; `quote` is the quote character that is open at the cursor, or 0.
 * Unprintable bytes are escaped, because bash displays candidates unchanged.
 */
static void add_for_bash(struct buf *b, struct span name, char quote)
{
	const char around[2] = {quote, '\0'};

	for (size_t i = 0, len; i < name.len; i += MAX(len, 1)) {
		unsigned char c = (unsigned char)name.p[i];

		len = printable_len(name.p + i, name.len - i);
		if (len == 0)
			buf_printf(b, "%s$'\\%03o'%s", around, c, around);
		else if (len == 1)
			add_byte_for_bash(b, c, quote);
		else
			buf_add(b, name.p + i, len);
	}
	/*
	 * readline appends the closing quote, except when the name already ends with that
	 * character.
	 */
	if (quote != 0 && b->len > 0 && b->data[b->len - 1] == quote)
		buf_add_char(b, quote);
	buf_add_char(b, '\n');
}

/*
 * Parses the start of the word that stays on the command line, so that it can be left out of each
 * name.  bash replaces only the part after the last '=', ':' or quote.
 */
static void parse_kept_prefix(struct typed_word *w, const char *replaced)
{
	const char *end = w->raw.p + w->raw.len;
	size_t len;

	/* The bash-completion package passes more of the word. */
	replaced += strspn(replaced, "'\":=");
	len = strlen(replaced);
	if (len > w->raw.len || memcmp(end - len, replaced, len) != 0)
		len = w->raw.len;
	(void)typed_word_read(w, w->raw.p, end - len, false);
}

struct name_candidates {
	const struct name_list *list;
	struct span typed; /* The prefix that a name must have. */
	/*
	 * The part of the word that bash does not replace, or NULL if the shell quotes names
	 * itself.
	 */
	struct typed_word *kept;
	bool is_fish;
	struct buf out;
};

static void add_completion_candidate(struct name_candidates *a, struct span name)
{
	size_t kept = a->kept != NULL ? a->kept->text.len : 0;

	if (name.len == 0 || memchr(name.p, '\0', name.len) != NULL ||
	    !span_has_prefix(name, a->typed))
		return;
	if (a->kept != NULL) {
		add_for_bash(&a->out, (struct span){name.p + kept, name.len - kept},
		             a->kept->quote);
	} else if (!a->is_fish || memchr(name.p, '\t', name.len) == NULL) {
		/* Names with a tab are skipped for fish, which treats the rest as a description. */
		buf_add(&a->out, name.p, name.len);
		buf_add_char(&a->out, '\0');
	}
}

static void add_completion_candidates(struct name_candidates *a, const char *p, const char *end)
{
	const char *form = a->list->form;

	for (const char *next; p < end; p = next + 1) {
		struct span name = {0};
		struct buf member = {0};

		next = memchr(p, form != NULL ? '\n' : '\0', (size_t)(end - p));
		if (next == NULL)
			return;
		name = (struct span){p, (size_t)(next - p)};
		if (form != NULL && *form == '.') {
			add_member(&member, name, form + 1);
			name = buf_span(&member);
		} else if (form != NULL && !match_form(form, name, &name)) {
			continue;
		}
		add_completion_candidate(a, name);
		buf_done(&member);
	}
}

/* ---- Running the listing verb */

static void on_completion_timeout(int sig)
{
	(void)sig;
	_exit(TOOL_OK);
}

/*
 * Starts the timer that ends the process when completion takes too long.  It does not use alarm(2),
 * because libcurl and some verbs use SIGALRM.
 */
static int start_completion_timer(timer_t *ret)
{
	struct sigevent late = {.sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGVTALRM};
	const char *given = tool_env("SHOAL_COMPLETE_WAIT");
	uint64_t ns = NAMES_WAIT_MS * CLOCK_NS_PER_MS;
	struct itimerspec once = {0};
	struct err ignored;

	if (given != NULL)
		(void)text_duration_ns(given, &ns, &ignored);
	once.it_value.tv_sec = (time_t)(ns / CLOCK_NS_PER_SEC);
	once.it_value.tv_nsec = (long)(ns % CLOCK_NS_PER_SEC);
	signal(SIGVTALRM, on_completion_timeout);
	/* A value of 0 would disarm the timer, and the wait would never end. */
	if (ns == 0 || timer_create(CLOCK_MONOTONIC, &late, ret) < 0)
		return -1;
	return timer_settime(*ret, 0, &once, NULL);
}

/*
 * Splits the listing command into args and returns their number.  The NUL-terminated words are
 * stored in *text.  '%' is replaced by the typed prefix, and '^' by the word before it.
 */
static int make_args(char *args[ARGS_MAX + 1], struct buf *text, const char *command,
                     struct span typed, const char *previous)
{
	size_t at[ARGS_MAX];
	int count = 0;

	for (const char *p = command; *p != '\0' && count < ARGS_MAX; p += *p == ' ') {
		at[count++] = text->len;
		for (; *p != ' ' && *p != '\0'; p++)
			if (*p == '%')
				buf_add(text, typed.p, typed.len);
			else if (*p == '^')
				buf_add_str(text, previous != NULL ? previous : "");
			else
				buf_add_char(text, *p);
		buf_add_char(text, '\0');
	}
	if (text->data == NULL)
		return 0;
	for (int i = 0; i < count; i++)
		args[i] = text->data + at[i];
	args[count] = NULL;
	return count;
}

/*
 * Runs the listing verb with stdout redirected to an in-memory file.  Returns that file's
 * descriptor, or -1 on error.
 */
static int run_list(const struct tool_spec *spec, const struct typed_line *l,
                    struct name_candidates *a)
{
	char option[64];
	char *args[ARGS_MAX + 4] = {(char *)(uintptr_t)spec->name};
	struct buf text = {0};
	int nothing = open("/dev/null", O_RDWR | O_CLOEXEC);
	int file = memfd_create("names", MFD_CLOEXEC);
	int count = 1;

	if (nothing < 0 || file < 0 || dup2(nothing, STDIN_FILENO) < 0 ||
	    dup2(nothing, STDERR_FILENO) < 0 || dup2(file, STDOUT_FILENO) < 0)
		return -1;
	if (l->store != NULL) {
		snprintf(option, sizeof(option), "--%s", l->option->name);
		args[count++] = option;
		args[count++] = l->store;
	}
	count += make_args(args + count, &text, a->list->command, a->typed, l->previous);
	(void)tool_run_as(spec, count, args);
	tool_flush();
	buf_done(&text);
	return file;
}

static void read_names(struct name_candidates *a, int file)
{
	struct buf text = {0};
	struct err ignored;

	if (lseek(file, 0, SEEK_SET) == 0 &&
	    file_read_fd(file, "names", SIZE_MAX / 2, &text, &ignored) == 0)
		add_completion_candidates(a, text.data, text.data + text.len);
	buf_done(&text);
}

static const struct name_list *find_list(const struct tool_spec *spec, const char *kind)
{
	for (const struct name_list *n = spec->names; n != NULL && n->kind != NULL; n++)
		if (strcmp(n->kind, kind) == 0)
			return n;
	return NULL;
}

static const struct opt *find_store_option(const struct tool_spec *spec)
{
	for (const struct opt *o = spec->options; o != NULL && o->id != 0; o++)
		if (o->name != NULL && strcmp(o->name, "store") == 0)
			return o;
	return NULL;
}

static void print_completion_names(const struct tool_spec *spec, int count, char **words)
{
	struct typed_line l = {.option = find_store_option(spec)};
	struct name_candidates a = {0};
	struct buf typed = {0};
	timer_t timer;
	int out, file;

	store_target_require_existing();
	/* Completion is not traced, and no trace context is sent to the servers that it queries. */
	if (count < 3 || setenv("SHOAL_TRACE", "", 1) < 0 || unsetenv("TRACEPARENT") < 0 ||
	    start_completion_timer(&timer) < 0)
		return;
	a.list = find_list(spec, words[1]);
	a.is_fish = l.is_fish = strcmp(words[0], "fish") == 0;
	if (a.list == NULL || !typed_line_read(&l, words[2]))
		return;
	buf_add_str(&typed, l.now.text.data);
	buf_add_char(&typed, '\0');
	if (typed.data == NULL)
		return;
	a.typed = (struct span){typed.data, typed.len - 1};
	if (strcmp(words[0], "bash") == 0) {
		parse_kept_prefix(&l.now, count > 3 ? words[3] : "");
		a.kept = &l.now;
	}
	out = fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
	file = out >= 0 ? run_list(spec, &l, &a) : -1;
	if (file >= 0)
		read_names(&a, file);
	/* Stop the timer first, so that the output cannot be cut short. */
	if (file < 0 || timer_delete(timer) < 0 || dup2(out, STDOUT_FILENO) < 0)
		return;
	if (a.out.len <= NAMES_LEN_MAX)
		tool_write(a.out.data, a.out.len);
	tool_flush();
}

void complete_names(const struct tool_spec *spec, int count, char **words)
{
	print_completion_names(spec, count, words);
	/*
	 * Exit without flushing or cleaning up: buffered raw output of the listing verb must not
	 * reach the shell.
	 */
	_exit(TOOL_OK);
}
