/*
 * json_split: splits a JSON array into its elements while the text is still arriving.
 *
 *	struct json_split s = {0};
 *	while ((n = json_split_next(&s, &rest, &element, &e)) > 0)
 *		... json_scan(element.p, element.len, ...) ...
 *	... if n is 0, keep `rest`, append more input to it, and repeat ...
 *
 * Pure.  Only the incomplete element has to stay in memory.  The splitter finds the end of each
 * element but does not validate it, so the caller must scan each element.  Time is linear in the
 * length of the text.
 */
#ifndef SHOAL_BASE_JSON_JSON_SPLIT_H
#define SHOAL_BASE_JSON_JSON_SPLIT_H

#include <stddef.h>

#include "base/err.h"
#include "base/span.h"

enum json_split_place {
	JSON_SPLIT_BEFORE, /* The opening bracket has not been read yet. */
	JSON_SPLIT_FIRST,  /* After '[': an element or ']' may follow. */
	JSON_SPLIT_COMMA,  /* After an element: a comma or ']' may follow. */
	JSON_SPLIT_NEXT,   /* After a comma: an element must follow. */
	JSON_SPLIT_INSIDE, /* Inside an element. */
	JSON_SPLIT_ENDED,  /* After ']': only whitespace may follow. */
};

/* State of the splitter.  A zeroed struct is ready for the start of the text. */
struct json_split {
	/* Current position in the array's syntax.  The caller may read this. */
	enum json_split_place place;
	/* In JSON_SPLIT_INSIDE, the number of bytes of the element that have been scanned. */
	size_t scanned;
	size_t depth;
	bool in_string, is_escaped;
};

/*
 * Finds the next array element in *rest.  Returns 1 with the element in *ret, borrowed from the
 * input, and advances *rest past it.  Returns 0 if more input is needed or the array has ended; the
 * input of the next call must then begin with the bytes left in *rest.  Returns -1 with EBADMSG if
 * the text is not an array.
 */
int json_split_next(struct json_split *s, struct span *rest, struct span *ret, struct err *e);

#endif
