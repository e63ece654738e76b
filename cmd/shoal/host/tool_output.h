/* tool_output: reads the JSON lines that other shoal tools have printed. */
#ifndef SHOAL_CMD_SHOAL_HOST_TOOL_OUTPUT_H
#define SHOAL_CMD_SHOAL_HOST_TOOL_OUTPUT_H

#include "base/buf.h"
#include "base/json/json.h"

/* Removes the next line from *rest.  Returns false at the end of the text. */
bool next_tool_output_line(const char **rest, struct span *ret);
/* Parses the next line that is a JSON object, skipping other lines.  Returns false at the end. */
bool next_tool_output_object(const char **rest, struct json_doc *d);
bool has_member_of_type(const struct json_doc *d, const char *key, enum json_type type);
bool is_member_true(const struct json_doc *d, const char *key);
bool member_equals_string(const struct json_doc *d, const char *key, const char *text);
/*
 * Returns a string member without its quotes but still escaped, or an empty byte span if there is
 * no such string.
 */
struct span raw_string_member(const struct json_doc *d, const char *key);
/*
 * Appends a string member in printable form, or "-" if it is missing or empty.  The text may come
 * from another host and is shown on a terminal.
 */
void add_printable_member(struct buf *b, const struct json_doc *d, const char *key);
/* Returns the same text as a string that stays valid until the program exits. */
const char *printable_member(const struct json_doc *d, const char *key);
/* Returns the number in the member `key`, or 0 if that member is missing or invalid. */
uint64_t number_member_or_zero(const struct json_doc *d, const char *key);

#endif
