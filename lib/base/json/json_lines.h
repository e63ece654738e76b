/*
 * json_lines: finds the end of a record in JSON Lines input, where records may also be
 * pretty-printed.
 *
 * A record is normally one line.  If that line is only "{" or "[", as jq prints it, the record
 * continues until the line that closes it, or until the first line that cannot be part of it.  A
 * truncated record therefore does not swallow the following records, and the reader does not wait
 * for them.
 *
 * Pure.  This module does not validate, so the caller must scan each record.  Time is linear in the
 * length of the text.
 */
#ifndef SHOAL_BASE_JSON_JSON_LINES_H
#define SHOAL_BASE_JSON_JSON_LINES_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "base/span.h"

/* State of the search for the end of one record.  Zero the struct before each record. */
struct json_lines {
	/*
	 * Set by the caller to let a record also continue after a first line such as `[{"a":1},`.
	 */
	bool joins_arrays;
	/* Number of lines in the record after its first line.  The caller may read this. */
	uint64_t more;

	size_t line_at;  /* Offset of the first line that has not been examined yet. */
	size_t searched; /* The text is known to contain no LF between line_at and this offset. */
	unsigned depth;
	/* Bit n is set if the open bracket at depth n + 1 is '{' rather than '['. */
	uint64_t objects;
	char last; /* The most recent character that was not whitespace. */
};

/*
 * Returns a pointer to the LF that ends the record at the start of `text`.  Returns NULL if the
 * record is incomplete; the caller then appends more input to the same text and calls again.  At
 * the end of the input, all remaining text is the record.
 */
const char *json_lines_end(struct json_lines *j, struct span text);

/*
 * Converts the column in an error of json_scan(), which counts from the start of the record, to a
 * position in the file.  The record begins on line `line`, after `indent` bytes.  Other errors stay
 * unchanged.  Always returns -1.
 */
int json_lines_locate(struct err *e, struct span record, uint64_t line, uint64_t indent);

/*
 * Improves the error message for an invalid record that begins on line `line`.  If json_scan()
 * failed in a later line of the record, the message gets that line and column.  A syntax error in
 * a single line gets the expected format, or the hint of text_file_other_format().  Always returns
 * -1.
 */
int json_lines_explain(struct err *e, struct span record, uint64_t line);

/*
 * Returns true if the first line of a file is not JSON, has no NUL byte, and does not begin like an
 * object, an array or a format that text_file_other_format() knows.
 */
bool json_lines_is_plain_text(struct span line);

#endif
