#include "base/env_file.h"

#include <errno.h>
#include <string.h>

#include "base/text_file.h"

static bool is_env_file_name(struct span s)
{
	if (s.len == 0 || (*s.p >= '0' && *s.p <= '9'))
		return false;
	for (size_t i = 0; i < s.len; i++)
		if ((s.p[i] < 'A' || s.p[i] > 'Z') && (s.p[i] < '0' || s.p[i] > '9') &&
		    s.p[i] != '_')
			return false;
	return true;
}

/*
 * Returns a pointer to the first byte of s that is a NUL or occurs in the string `set`, or NULL if
 * there is no such byte.
 */
static const char *find_byte_in_set(struct span s, const char *set)
{
	for (size_t i = 0; i < s.len; i++)
		if (s.p[i] == '\0' || strchr(set, s.p[i]) != NULL)
			return s.p + i;
	return NULL;
}

static int reject_special_byte(struct err *e, const struct env_file_line *line, char byte)
{
	if (byte < ' ' || byte == 0x7f)
		return err_set(e, EBADMSG, "line %zu: a control character is not allowed",
		               line->number);
	/*
	 * Do not suggest quotes here.  They would make the line valid, but the user probably
	 * expected the character to be expanded.
	 */
	if (byte == '$' || byte == '`' || byte == '~')
		return err_set(
		    e, EBADMSG,
		    "line %zu: '%c' is not expanded in this file: write out the full value",
		    line->number, byte);
	return err_set(e, EBADMSG,
	               "line %zu: '%c' is special to a shell: quote the value, as in %.*s='...'",
	               line->number, byte, (int)line->name.len, line->name.p);
}

static int parse_quoted_setting(struct env_file_line *line, struct span s, struct err *e)
{
	const char quote = *s.p;
	const char *end = memchr(s.p + 1, quote, s.len - 1);
	const char *special;

	if (end == NULL)
		return err_set(e, EBADMSG, "line %zu: the closing quote %c is missing",
		               line->number, quote);
	if (end != s.p + s.len - 1)
		return err_set(e, EBADMSG, "line %zu: unexpected text after the closing quote",
		               line->number);
	line->value = (struct span){s.p + 1, s.len - 2};
	special = find_byte_in_set(line->value, quote == '"' ? "$`\\" : "");
	return special != NULL ? reject_special_byte(e, line, *special) : 1;
}

static int parse_setting_value(struct env_file_line *line, struct span s, struct err *e)
{
	const char *special;

	line->value = s;
	if (s.len == 0)
		return 1;
	if (*s.p == '\'' || *s.p == '"')
		return parse_quoted_setting(line, s, e);
	special = find_byte_in_set(s, " \t'\"\\$`;&|<>()");
	/* systemd would read the comment as a part of the value. */
	if (span_contains(s, " #") || span_contains(s, "\t#"))
		return err_set(e, EBADMSG, "line %zu: a comment needs its own line", line->number);
	for (size_t i = 0; special == NULL && i < s.len; i++)
		if (s.p[i] == '~' && (i == 0 || s.p[i - 1] == ':'))
			special = s.p + i; /* A shell would expand this to a home directory. */
	return special != NULL ? reject_special_byte(e, line, *special) : 1;
}

int env_file_next(struct span *rest, struct env_file_line *line, struct err *e)
{
	struct span text;

	do {
		if (!text_file_next_line(rest, &text, &line->number))
			return 0;
		/* systemd treats a carriage return as the end of the line, but a shell does not. */
		if (memchr(text.p, '\r', text.len) != NULL)
			return err_set(e, EBADMSG,
			               "line %zu: a carriage return inside the line: end each line "
			               "with a line feed",
			               line->number);
	} while (*text.p == '#');
	line->name = span_cut(&text, '=');
	if (span_has_prefix(line->name, span_str("export ")))
		return err_set(e, EBADMSG,
		               "line %zu: remove 'export': systemd also reads this file, and does "
		               "not accept it",
		               line->number);
	if (text.p == NULL || !is_env_file_name(line->name))
		return err_set(e, EBADMSG, "line %zu: expected NAME=value", line->number);
	return parse_setting_value(line, text, e);
}
