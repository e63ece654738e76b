#include "base/json/json_arrays.h"

#include <errno.h>
#include <string.h>

#include "base/text_file.h"

/* This many bytes are enough to recognize a byte order mark, UTF-16 or a compressed file. */
#define SIGNATURE_LEN 5

static void advance_position(struct json_position *at, const char *from, const char *to)
{
	const char *lf;

	while (from < to && (lf = memchr(from, '\n', (size_t)(to - from))) != NULL) {
		*at = (struct json_position){at->line + 1, 0};
		from = lf + 1;
	}
	at->column += (size_t)(to - from);
}

/* The splitter stops at any text outside its array, so it is restarted for each further array. */
static int split_next_element(struct json_split *s, struct span *rest, bool has_ended,
                              struct span *ret, struct err *e)
{
	int n;

	while ((n = json_split_next(s, rest, ret, e)) < 0) {
		const struct span unmarked = text_file_skip_bom(*rest);

		if (s->place == JSON_SPLIT_ENDED)
			*s = (struct json_split){0};
		else if (s->place != JSON_SPLIT_BEFORE)
			return -1;
		else if (unmarked.len < rest->len)
			*rest = unmarked;
		else
			return has_ended || rest->len >= SIGNATURE_LEN ? -1 : 0;
	}
	return n;
}

int json_arrays_next(struct json_arrays *a, struct span *rest, bool has_ended, struct span *ret,
                     struct err *e)
{
	const char *from = rest->p;
	const int n = split_next_element(&a->split, rest, has_ended, ret, e);
	const char *element = n > 0 ? ret->p : rest->p;

	advance_position(&a->unread, from, element);
	a->at = a->unread;
	advance_position(&a->unread, element, rest->p);
	a->count += n > 0;
	if (n != 0 || !has_ended || a->split.place == JSON_SPLIT_ENDED)
		return n;
	if (a->split.place == JSON_SPLIT_BEFORE)
		return err_set(e, EBADMSG, "expected a JSON array, but the input is empty");
	return err_set(e, EBADMSG, "the array is not closed: a part of the input is missing");
}
