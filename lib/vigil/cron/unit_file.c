#include "vigil/cron/unit_file.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/count.h"
#include "vigil/cron/shell_words.h"

#define BLANKS      " \t\r"
#define SECONDS_MAX (3660.0 * 86400)

static struct span trim_unit_blanks(struct span s)
{
	while (s.len > 0 && strchr(BLANKS, *s.p) != NULL)
		s.p++, s.len--;
	while (s.len > 0 && strchr(BLANKS, s.p[s.len - 1]) != NULL)
		s.len--;
	return s;
}

static bool is_unit_comment(struct span line)
{
	return line.len > 0 && (*line.p == '#' || *line.p == ';');
}

/* Appends a value, together with any continuation lines that follow in *text. */
static void put_unit_value(struct buf *ret, struct span value, struct span *text)
{
	while (value.len > 0 && value.p[value.len - 1] == '\\' && text->len > 0) {
		value = trim_unit_blanks((struct span){value.p, value.len - 1});
		buf_add(ret, value.p, value.len);
		buf_add_char(ret, ' ');
		do
			value = trim_unit_blanks(span_cut(text, '\n'));
		while (is_unit_comment(value) && text->len > 0);
	}
	buf_add(ret, value.p, value.len);
}

static bool matches_unit_key(struct span name, const char *key)
{
	const struct span stem = {key, strcspn(key, "*")};

	return key[stem.len] == '*' ? span_has_prefix(name, stem) : span_is(name, stem);
}

static void put_unit_values(struct buf *ret, struct span text, const char *section, const char *key,
                            const char *separator)
{
	const size_t from = ret->len;
	bool inside = false;

	while (text.len > 0) {
		struct span line = trim_unit_blanks(span_cut(&text, '\n'));
		struct span value = line;
		const struct span name = span_cut(&value, '=');

		if (line.len > 1 && *line.p == '[')
			inside =
			    span_is((struct span){line.p + 1, line.len - 2}, span_str(section));
		if (!inside || name.len == line.len ||
		    !matches_unit_key(trim_unit_blanks(name), key))
			continue;
		value = trim_unit_blanks(value);
		if (value.len == 0) {
			ret->len = from;
			continue;
		}
		if (ret->len > from)
			buf_add_str(ret, separator);
		put_unit_value(ret, value, &text);
	}
}

void unit_file_get(struct buf *ret, struct span text, const char *section, const char *key)
{
	put_unit_values(ret, text, section, key, "; ");
}

void unit_file_get_lines(struct buf *ret, struct span text, const char *section, const char *key)
{
	put_unit_values(ret, text, section, key, "\n");
}

void unit_file_get_last(char *ret, size_t size, struct span text, const char *section,
                        const char *key)
{
	struct buf values = {0};
	struct span line;

	*ret = '\0';
	unit_file_get_lines(&values, text, section, key);
	for (struct span rest = buf_span(&values); span_next_line(&rest, &line);)
		snprintf(ret, size, "%.*s", (int)line.len, line.p);
	buf_done(&values);
}

struct span unit_file_next_word(struct span *rest)
{
	char quote = '\0';
	size_t len = 0;

	while (rest->len > 0 && strchr(BLANKS "\n", *rest->p) != NULL)
		span_take(rest, 1);
	for (; len < rest->len; len++) {
		const char c = rest->p[len];

		if (quote == '\0' && strchr(BLANKS "\n", c) != NULL)
			break;
		if (c == '\\' && len + 1 < rest->len)
			len++;
		else if (c == quote)
			quote = '\0';
		else if (quote == '\0' && (c == '"' || c == '\''))
			quote = c;
	}
	return span_take(rest, len);
}

void unit_file_put_expanded(struct buf *b, struct span text, const char *unit)
{
	const char *type = strrchr(unit, '.');
	const struct span stem = {unit, type != NULL ? (size_t)(type - unit) : strlen(unit)};
	struct span instance = stem;
	const struct span prefix = span_cut(&instance, '@');
	/* The escapes of the form \x2d are not decoded, so %I then stays unknown. */
	const char *known = strchr(unit, '\\') != NULL ? "%nNpi" : "%nNpiI";
	const struct span values[] = {span_str("%"), span_str(unit), stem,
	                              prefix,        instance,       instance};

	for (size_t i = 0; i < text.len; i++) {
		const char *letter = text.p[i] == '%' && i + 1 < text.len
		                         ? memchr(known, text.p[i + 1], strlen(known))
		                         : NULL;
		const struct span value =
		    letter != NULL ? values[letter - known] : (struct span){text.p + i, 1};

		i += letter != NULL;
		for (size_t k = 0; k < value.len; k++)
			if (letter != NULL && *letter == 'I' && value.p[k] == '-')
				buf_add_char(b, '/');
			else
				buf_add_char(b, value.p[k]);
	}
}

/* Escapes the characters of an unquoted word that are special only to a shell, as in *:0/15. */
static void put_command_word(struct buf *b, struct span word)
{
	const bool is_plain = !shell_has_any(word, " ' \" \\ ") && !shell_is_listed(word, " ; ");

	for (size_t i = 0; i < word.len; i++) {
		if (is_plain && strchr("*?~#&|;<>()`", word.p[i]) != NULL)
			buf_add_char(b, '\\');
		buf_add_char(b, word.p[i]);
	}
	buf_add_char(b, ' ');
}

struct span unit_file_put_command(struct buf *b, struct span line)
{
	struct span prefixes = {line.p, 0};

	while (prefixes.len < line.len && strchr("-@:+!", line.p[prefixes.len]) != NULL)
		prefixes.len++;
	span_take(&line, prefixes.len);
	put_command_word(b, unit_file_next_word(&line));
	/* With '@', the second word is the program's argv[0]. */
	if (shell_has_any(prefixes, " @ "))
		(void)unit_file_next_word(&line);
	while (line.len > 0)
		put_command_word(b, unit_file_next_word(&line));
	return prefixes;
}

/* Returns the length of a time unit in seconds, or 0 if the name is unknown. */
static double time_unit_seconds(struct span name)
{
	static const struct {
		const char *names;
		double seconds;
	} units[] = {
	    {"us usec", 1e-6},           {"ms msec", 1e-3},
	    {"s sec second seconds", 1}, {"m min minute minutes", 60},
	    {"h hr hour hours", 3600},   {"d day days", 86400},
	    {"w week weeks", 604800},    {"M month months", 2629800},
	    {"y year years", 31557600},
	};

	for (size_t i = 0; i < COUNT(units); i++)
		for (struct span rest = span_str(units[i].names); rest.len > 0;)
			if (span_is(span_cut(&rest, ' '), name))
				return units[i].seconds;
	return name.len == 0 ? 1 : 0;
}

static bool parse_time_span(const char *p, int64_t *ret_s)
{
	double sum = 0;

	do {
		const size_t digits = strspn(p, "0123456789.");
		char *end = NULL;
		const double number = strtod(p, &end);
		struct span unit;

		if (digits == 0 || end != p + digits)
			return false;
		unit.p = end + strspn(end, BLANKS);
		unit.len = strcspn(unit.p, BLANKS "0123456789.");
		sum += number * time_unit_seconds(unit);
		if (time_unit_seconds(unit) <= 0 || sum > SECONDS_MAX)
			return false;
		p = unit.p + unit.len;
		p += strspn(p, BLANKS);
	} while (*p != '\0');
	*ret_s = (int64_t)sum + ((double)(int64_t)sum < sum);
	return true;
}

bool unit_file_get_seconds(struct span text, const char *section, const char *key, int64_t *ret_s)
{
	char value[256];

	unit_file_get_last(value, sizeof(value), text, section, key);
	return parse_time_span(value, ret_s);
}
