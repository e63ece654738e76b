/*
 * text_file: text as people and their programs save it.
 *
 * Pure.  A byte order mark at the begin and carriage returns before line ends are no part of a
 * text, a last line needs no end, and empty lines mean nothing.  Whoever reads a file that people
 * write takes it through here.  Bytes that are another format are told by name, with the command
 * that makes lines of them: text_file_explain().
 */
#ifndef SHOAL_BASE_TEXT_FILE_H
#define SHOAL_BASE_TEXT_FILE_H

#include <stdbool.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/span.h"

/* The text without a byte order mark. */
struct span text_file_begin(struct span text);

/*
 * The next line of *rest that is not empty, without its end and without blanks around it; *number
 * is its number when it was 0 at first.  False: there is none.
 */
bool text_file_line(struct span *rest, struct span *ret, size_t *number);

/* Remove the byte order mark and the carriage returns before line ends, in place. */
void text_file_clean(struct buf *b);

enum text_file_kind {
	TEXT_FILE_ANY,  /* text of any kind */
	TEXT_FILE_JSON, /* one value of JSON, over any number of lines */
	TEXT_FILE_LINES /* JSON, a value in each line */
};

/*
 * The text was no such file, for the reason in *e.  When its first bytes tell what it is instead,
 * that and the command that helps are added to the message.  text: from the line on that was
 * refused; is_first: that is the first one.  Returns -1.
 */
int text_file_explain(struct err *e, struct span text, enum text_file_kind want, bool is_first);

/* Is this first line plain text: no JSON, broken or not, and of no format that can be named? */
bool text_file_is_plain(struct span line);

#endif
