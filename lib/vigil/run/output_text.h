/*
 * output_text: turns the output of a run into text for notifications, terminals and the web page.
 *
 * Pure.  Programs write for a terminal, so the text is roughly what a terminal would have shown:
 *
 *	escape sequences   are removed: colours, cursor movements, window titles, links
 *	CR                 restarts the line, so only the last state of a progress bar remains
 *	backspace          removes the character before it
 *	tabs               are kept
 *
 * Any other character that is not printable (base/printable.h) becomes '?'.  Empty lines at the end
 * are dropped.  An overlong line keeps its beginning and its end, with the number of omitted bytes
 * in between.
 */
#ifndef SHOAL_VIGIL_RUN_OUTPUT_TEXT_H
#define SHOAL_VIGIL_RUN_OUTPUT_TEXT_H

#include <stddef.h>

#include "base/buf.h"
#include "base/span.h"

struct output_format {
	size_t lines_max;   /* Only this many lines from the end are shown.  Must be at least 1. */
	size_t line_max;    /* Longer lines are shortened to this many bytes.  0 means no limit. */
	const char *indent; /* Prefix for each line, or NULL. */
};

/* Limits for the output that an alert quotes. */
#define OUTPUT_ALERT_LINES    40
#define OUTPUT_ALERT_LINE_MAX 500

/*
 * Appends the cleaned output, with a newline after each line.  Returns the number of lines that
 * were omitted at the start.
 */
size_t output_text_put(struct buf *to, struct span output, const struct output_format *format);

/*
 * Works like output_text_put(), but takes a quoted JSON string, such as the output in a struct
 * run_record.
 */
size_t output_text_put_json(struct buf *to, struct span json, const struct output_format *format);

#endif
