/*
 * attrs: reads and writes the attributes of an event as a frame stores them.
 *
 * Pure.  The functions work on the text between the braces: "name":value,"name":value.  A value is
 * a string, a number or a boolean in compact JSON.  The fields of a frame are separated by spaces,
 * so a space inside a value is written as the escape \u0020.
 */
#ifndef SHOAL_EVLOG_EVENT_ATTRS_H
#define SHOAL_EVLOG_EVENT_ATTRS_H

#include "base/buf.h"
#include "evlog/event/frame.h"

/*
 * CloudEvents 1.0 ("Attribute Naming Convention") recommends names of at most 20 characters.  Some
 * producers exceed that (Debezium has iodebeziumtxtotalorder), so longer names are accepted in
 * input.
 */
#define ATTRS_NAME_MAX   64
#define ATTRS_NAME_USUAL 20

/* Returns true if the name consists of 1 to ATTRS_NAME_MAX characters from a-z and 0-9. */
bool attrs_is_name(struct span name);

/*
 * Parses the next attribute and advances *rest past it.  *name and *value point into the same text.
 * Returns false at the end, or if the text is not in the form that attrs_put() writes.
 */
bool attrs_next(struct span *rest, struct span *name, struct span *value);

bool attrs_has(struct span attrs, struct span name);

/* Appends an attribute, preceded by a comma unless it is the first. */
void attrs_put(struct buf *out, struct span name, struct span value);

/*
 * Copies a value to `to`, which must have room for value.len bytes, and turns \u0020 back into
 * spaces.  Returns the end of the copy.
 */
char *attrs_copy_value(char *to, struct span value);

#endif
