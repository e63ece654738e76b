#include "vigil/cron/unit_file.h"

#include <stdlib.h>
#include <string.h>

#include "base/count.h"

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

void unit_file_get(struct buf *ret, struct span text, const char *section, const char *key)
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
		    !span_is(trim_unit_blanks(name), span_str(key)))
			continue;
		value = trim_unit_blanks(value);
		if (value.len == 0) {
			ret->len = from;
			continue;
		}
		if (ret->len > from)
			buf_add_str(ret, "; ");
		put_unit_value(ret, value, &text);
	}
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
	struct buf values = {0};
	bool is_valid = false;

	unit_file_get(&values, text, section, key);
	buf_add_char(&values, '\0');
	if (!values.failed) {
		const char *separator = strrchr(values.data, ';');
		const char *last = separator != NULL ? separator + 1 : values.data;

		is_valid = parse_time_span(last + strspn(last, BLANKS), ret_s);
	}
	buf_done(&values);
	return is_valid;
}
