/*
 * output_text: turns the output of a run into text for messages, terminals and the web page.
 *
 * Pure.  Programs write for a terminal, so the text is roughly what a terminal would have shown:
 *
 *	escape sequences   are removed: colours, cursor movements, window titles, links
 *	CR                 starts the line again, so only the last state of a progress bar remains
 *	backspace          removes the character before it
 *	tabs               stay
 *
 * Any other character that is not printable (base/printable.h) becomes '?'.  Empty lines at the end
 * are dropped.  An overlong line keeps its beginning and its end, and says how much is missing.
 */
#ifndef SHOAL_VIGIL_OUTPUT_TEXT_H
#define SHOAL_VIGIL_OUTPUT_TEXT_H

#include <stddef.h>

#include "base/buf.h"
#include "base/span.h"

struct output_format {
	size_t lines_max;   /* only this many lines from the end are shown; at least 1 */
	size_t line_max;    /* bytes that a line keeps; 0: all */
	const char *indent; /* is put before each line; NULL: nothing */
};

/* The limits for the output in an alert. */
#define OUTPUT_ALERT_LINES    40
#define OUTPUT_ALERT_LINE_MAX 500

/* Appends the text, each line with a LF.  Returns the number of earlier lines that it omitted. */
size_t output_text_put(struct buf *to, struct span output, const struct output_format *format);

/* The same for a JSON string with its quotes, such as the output of a struct run_record. */
size_t output_text_put_json(struct buf *to, struct span json, const struct output_format *format);

#endif
