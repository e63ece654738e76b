#include "tool/main/typed_line.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

/* Expands $NAME or ${NAME}; p points just after the '$'.  Returns the number of bytes consumed. */
static size_t add_variable(struct typed_word *w, const char *p, const char *end)
{
	size_t from = p < end && *p == '{', len = from;
	char name[128];
	const char *value;

	while (p + len < end && (isalnum((unsigned char)p[len]) || p[len] == '_'))
		len++;
	if (len == from || len - from >= sizeof(name) ||
	    (from == 1 && (p + len == end || p[len] != '}'))) {
		w->is_known = false;
		return 0;
	}
	memcpy(name, p + from, len - from);
	name[len - from] = '\0';
	value = getenv(name);
	w->is_known &= value != NULL;
	buf_add_str(&w->text, value != NULL ? value : "");
	return len + from;
}

/* Expands a leading "~" or "~/...".  Returns the position at which parsing continues. */
static const char *add_home(struct typed_word *w, const char *p, const char *end)
{
	const char *home = getenv("HOME");

	if (p == end || *p != '~')
		return p;
	w->is_known = home != NULL && (p + 1 == end || strchr("/ \t\n", p[1]) != NULL);
	buf_add_str(&w->text, home != NULL ? home : "");
	return p + 1;
}

/*
 * Handles the backslash at p, and returns the position at which parsing continues.  Inside quotes,
 * most backslashes are literal.
 */
static const char *add_escaped(struct typed_word *w, const char *p, const char *end, bool is_fish)
{
	const char *special = w->quote == '"' ? "$`\"\\" : is_fish ? "'\\" : "";

	if (p + 1 == end) /* The escaped character has not been typed yet. */
		return end;
	if (w->quote != 0 && strchr(special, p[1]) == NULL) {
		buf_add_char(&w->text, '\\');
		return p + 1;
	}
	buf_add_char(&w->text, p[1]);
	return p + 2;
}

const char *typed_word_read(struct typed_word *w, const char *p, const char *end, bool is_fish)
{
	const char *from = p;

	buf_clear(&w->text);
	w->quote = 0;
	w->is_known = true;
	p = add_home(w, p, end);
	while (p < end && (w->quote != 0 || strchr(" \t\n", *p) == NULL)) {
		if (*p == '\\' && (w->quote != '\'' || is_fish)) {
			p = add_escaped(w, p, end, is_fish);
		} else if (w->quote != '\'' && *p == '$') {
			p++;
			p += add_variable(w, p, end);
		} else if (w->quote != 0 ? *p == w->quote : *p == '\'' || *p == '"') {
			w->quote = w->quote != 0 ? 0 : *p;
			p++;
		} else {
			w->is_known &= w->quote == '\'' || *p != '`';
			w->is_known &= w->quote != 0 || *p != '(';
			buf_add_char(&w->text, *p++);
		}
	}
	w->raw = (struct span){from, (size_t)(p - from)};
	buf_add_char(&w->text, '\0');
	w->text.len -= w->text.len > 0;
	return p;
}

static void set_store(struct typed_line *l, const struct typed_word *w, size_t skip)
{
	free(l->store);
	l->store = strdup(w->text.data + skip);
	l->is_known = w->is_known && l->store != NULL;
}

/*
 * Checks whether a word before the cursor is the store option, and records an attached argument.
 * Returns true if the next word is the option's argument.
 */
static bool parse_store_option_word(struct typed_line *l, const struct typed_word *w)
{
	const char *text = w->text.data;
	size_t len = strlen(l->option->name);

	if (text[0] != '-')
		return false;
	if (text[1] != '-') {
		if (l->option->id >= OPT_LONG || text[1] != l->option->id)
			return false;
		if (text[2] != '\0')
			set_store(l, w, 2);
		return text[2] == '\0';
	}
	if (strncmp(text + 2, l->option->name, len) != 0)
		return false;
	if (text[2 + len] == '=')
		set_store(l, w, 3 + len);
	return text[2 + len] == '\0';
}

/*
 * Returns true if the word is a variable assignment.  An assignment such as EVLOG_STORE=... is
 * applied to this process too.
 */
static bool apply_store_assignment(struct typed_line *l, const struct typed_word *w)
{
	char *equals = strstr(w->text.data, "_STORE=");

	if (strchr(w->text.data, '=') == NULL)
		return false;
	if (equals != NULL && w->is_known) {
		equals[6] = '\0';
		(void)setenv(w->text.data, equals + 7, 1);
	}
	l->is_known &= equals == NULL || w->is_known;
	return true;
}

/* Reduces a word of the form --type=PART to the argument after the '='. */
static void strip_option_name(struct typed_line *l)
{
	struct span raw = l->now.raw;
	const char *equals = memchr(raw.p, '=', raw.len);

	if (raw.len > 2 && memcmp(raw.p, "--", 2) == 0 && equals != NULL)
		(void)typed_word_read(&l->now, equals + 1, raw.p + raw.len, l->is_fish);
}

bool typed_line_read(struct typed_line *l, const char *text)
{
	const char *end = text + strlen(text);
	bool is_store = false, is_command = false, ended = false;

	l->is_known = true;
	for (;;) {
		text += strspn(text, " \t\n");
		text = typed_word_read(&l->now, text, end, l->is_fish);
		if (l->now.text.data == NULL)
			return false;
		if (text == end)
			break;
		free(l->previous);
		l->previous = l->now.is_known ? strdup(l->now.text.data) : NULL;
		if (!is_command) {
			is_command = !apply_store_assignment(l, &l->now);
			continue;
		}
		if (is_store)
			set_store(l, &l->now, 0);
		ended |= strcmp(l->now.text.data, "--") == 0;
		is_store =
		    !is_store && !ended && l->option != NULL && parse_store_option_word(l, &l->now);
	}
	strip_option_name(l);
	return l->is_known && l->now.is_known;
}
