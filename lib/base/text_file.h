/*
 * text_file: reads text files as editors and other programs save them.
 *
 * Pure.  A leading byte order mark, carriage returns before line feeds, and empty lines are
 * ignored, and the last line need not end in a line feed.  All code that reads files written by
 * people should use this module.  If a file is in another format, text_file_explain() names that
 * format.
 */
#ifndef SHOAL_BASE_TEXT_FILE_H
#define SHOAL_BASE_TEXT_FILE_H

#include "base/buf.h"
#include "base/err.h"
#include "base/span.h"

/* Returns the text without its leading UTF-8 byte order mark, if it has any. */
struct span text_file_skip_bom(struct span text);

/*
 * Stores the next non-empty line of *rest in *ret, without its line ending and surrounding blanks,
 * and advances *rest.  *number must be 0 before the first call, and is set to the line's number.
 * Returns false if no line is left.
 */
bool text_file_next_line(struct span *rest, struct span *ret, size_t *number);

/* Removes the byte order mark and the carriage returns at the ends of lines, in place. */
void text_file_clean(struct buf *b);

enum text_file_kind {
	TEXT_FILE_ANY,  /* Any text. */
	TEXT_FILE_JSON, /* A single JSON value, which may span several lines. */
	TEXT_FILE_LINES /* JSON Lines: one value per line. */
};

/*
 * Adds a hint to the error in *e, after input was rejected for not being of the kind `want`.  If
 * the first bytes reveal the actual format, the hint names it.  It suggests a command only if that
 * command cannot alter the data; jq, for example, rounds long numbers and replaces invalid UTF-8.
 * `text` starts at the rejected line, and `is_first` is true if that is the first line of the file.
 * Always returns -1.
 */
int text_file_explain(struct err *e, struct span text, enum text_file_kind want, bool is_first);

/* Returns the separator if the text begins with a CSV header of column names, or NUL otherwise. */
char text_file_csv_separator(struct span text);

/*
 * Returns true if the first line of a file is not blank, does not begin a JSON object or array, and
 * is not in any other format that this module recognizes.
 */
bool text_file_may_be_plain(struct span line);

#endif
