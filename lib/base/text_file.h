/*
 * text_file: reads text files as editors and other programs save them.
 *
 * Pure.  A leading byte order mark, carriage returns before line feeds, and empty lines are
 * ignored, and the last line need not end in a line feed.  All code that reads files written by
 * people should use this module.  It does not guess or convert encodings.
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

/*
 * If the text begins with the signature of another format, such as gzip or UTF-16 with a byte order
 * mark, returns a hint that names the format and says how to convert it.  Otherwise returns NULL.
 */
const char *text_file_other_format(struct span text);

/*
 * Completes the error in *e for a rejected file that begins with `text`.  Adds the hint of
 * text_file_other_format(), or else the position of the first NUL byte, which editors do not show.
 * Always returns -1.
 */
int text_file_explain(struct err *e, struct span text);

#endif
