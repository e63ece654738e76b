#include "base/json/json_split.h"

#include <errno.h>

#include "base/json/json_string.h"

/*
 * Handles one character outside the elements.  A bracket or comma is consumed, but the first
 * character of an element stays in *rest.
 */
static int scan_between_elements(struct json_split *s, struct span *rest, struct err *e)
{
	char c = *rest->p;
	bool may_end = s->place == JSON_SPLIT_FIRST || s->place == JSON_SPLIT_COMMA;

	if (s->place == JSON_SPLIT_ENDED)
		return err_set(e, EBADMSG, "unexpected text after the end of the array");
	if (s->place == JSON_SPLIT_BEFORE && c != '[')
		return err_set(e, EBADMSG, "the input is not a JSON array");
	if (may_end && c == ']') {
		s->place = JSON_SPLIT_ENDED;
	} else if (s->place == JSON_SPLIT_BEFORE) {
		s->place = JSON_SPLIT_FIRST;
	} else if (s->place == JSON_SPLIT_COMMA) {
		if (c != ',')
			return err_set(e, EBADMSG, "expected ',' or ']' after an element");
		s->place = JSON_SPLIT_NEXT;
	} else if (c == ',' || c == ']') {
		return err_set(e, EBADMSG, "expected an element, found '%c'", c);
	} else {
		*s = (struct json_split){.place = JSON_SPLIT_INSIDE};
		return 0;
	}
	span_take(rest, 1);
	return 0;
}

/*
 * Returns true if the current element ends before the character c, which must be outside a string.
 */
static bool element_ends_before(const struct json_split *s, char c)
{
	return s->depth == 0 && s->scanned > 0 &&
	       (json_is_space(c) || c == ',' || c == ']' || c == '}');
}

/* Scans the next character of an element.  Returns true if it is the element's last character. */
static bool scan_element_char(struct json_split *s, char c)
{
	s->scanned++;
	if (s->in_string) {
		bool is_end = c == '"' && !s->is_escaped;

		s->is_escaped = c == '\\' && !s->is_escaped;
		s->in_string = !is_end;
		return is_end && s->depth == 0;
	}
	s->in_string = c == '"';
	if (c == '{' || c == '[')
		s->depth++;
	else if ((c == '}' || c == ']') && s->depth > 0)
		return --s->depth == 0;
	return false;
}

static bool find_element_end(struct json_split *s, struct span text)
{
	while (s->scanned < text.len) {
		char c = text.p[s->scanned];

		if ((!s->in_string && element_ends_before(s, c)) || scan_element_char(s, c))
			return true;
	}
	return false;
}

int json_split_next(struct json_split *s, struct span *rest, struct span *ret, struct err *e)
{
	while (s->place != JSON_SPLIT_INSIDE) {
		while (rest->len > 0 && json_is_space(*rest->p))
			span_take(rest, 1);
		if (rest->len == 0)
			return 0;
		if (scan_between_elements(s, rest, e) < 0)
			return -1;
	}
	if (!find_element_end(s, *rest))
		return 0;
	*ret = span_take(rest, s->scanned);
	s->place = JSON_SPLIT_COMMA;
	return 1;
}
