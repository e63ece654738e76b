/*
 * json_row: builds the lines that a verb prints with --json, one object per line.
 *
 *	struct buf row = {0};
 *
 *	json_row_text(&row, "stream", name);
 *	json_row_number(&row, "count", count);
 *	json_row_print(&row);
 *
 * The first member opens the object.  Keys are constants of the program, and are not escaped.
 */
#ifndef SHOAL_TOOL_REPORT_JSON_ROW_H
#define SHOAL_TOOL_REPORT_JSON_ROW_H

#include <stdint.h>

#include "base/buf.h"
#include "base/span.h"

/* Appends only the key; the caller appends the value. */
void json_row_key(struct buf *row, const char *key);

void json_row_text(struct buf *row, const char *key, struct span text);
void json_row_str(struct buf *row, const char *key, const char *text);
void json_row_number(struct buf *row, const char *key, uint64_t number);
void json_row_bool(struct buf *row, const char *key, bool value);
void json_row_time(struct buf *row, const char *key, int64_t wall_ns);

/*
 * Append a stream version or position as a JSON string, because it may exceed 2^53.  A sequence is
 * padded to 20 digits.
 */
void json_row_position(struct buf *row, const char *key, uint64_t position);
void json_row_sequence(struct buf *row, const char *key, uint64_t sequence);

/* Appends a member whose value is already JSON text. */
void json_row_raw(struct buf *row, const char *key, struct span json);

/* Appends a string to the array that the caller has opened with '['. */
void json_row_element(struct buf *row, const char *text);

/* Closes the object and ends the line.  Another row may follow in the same buffer. */
void json_row_end(struct buf *row);

/* Closes the object, prints the buffer to stdout, and frees it. */
void json_row_print(struct buf *row);

#endif
