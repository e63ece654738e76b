/* out: small input and output functions for command-line clients. */
#ifndef SHOAL_TOOL_OUT_H
#define SHOAL_TOOL_OUT_H

#include <stddef.h>

#include "base/buf.h"
#include "base/json/json.h"
#include "base/span.h"

/* Exits if an allocation for b has failed. */
void out_check_memory(const struct buf *b);
/* Appends the terminator `end` to the buffer, prints it with tool_show(), and clears it. */
void out_line(struct buf *b, char end);
/*
 * Returns the operand itself or, if it is "-", all of stdin.  Exits if stdin has more than max
 * bytes.  The result is borrowed from the operand or from *b.
 */
struct span read_value_operand(const char *operand, size_t max, struct buf *b);
/* Appends stdin to *b, until it ends or *b has more than `max` bytes. */
void read_stdin_start(struct buf *b, size_t max);
/*
 * Explains an exit status or an empty result, but only if stderr is a terminal.  Scripts and cron
 * get the same fact from the status or the output.  Never use it for advice or a warning.
 */
void explain_no(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
/* Appends the decoded text of a JSON string.  Does nothing for other JSON types. */
void out_add_json_text(struct buf *b, const struct json_value *v);

#endif
