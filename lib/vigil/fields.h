/*
 * fields: writes a struct as the members of a JSON object and reads it back, by a table of its
 * fields.
 *
 * Pure.  Fields that are zero or empty are not written.  Reading ignores unknown members and
 * members of a wrong type, and limits each value to its range, so any object gives a usable struct.
 */
#ifndef SHOAL_VIGIL_FIELDS_H
#define SHOAL_VIGIL_FIELDS_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/json.h"

enum field_type {
	FIELD_I64,   /* from -max to max */
	FIELD_COUNT, /* an int64_t or uint64_t from 0 to max */
	FIELD_U32,   /* a uint32_t or int from 0 to max */
	FIELD_BOOL,
	FIELD_TEXT,  /* a C string in an array of max bytes */
	FIELD_BYTES, /* max bytes, in hex */
	FIELD_ENUM,  /* an enum below max, by its name */
};

/* A table ends with a field that has no key. */
struct struct_field {
	const char *key;
	size_t offset;
	enum field_type type;
	int64_t max;
	const char *(*name_of)(unsigned value); /* FIELD_ENUM */
};

/* Appends the members, without braces. */
void fields_put(struct buf *b, const struct struct_field *fields, const void *from);

/* Sets the fields that the object has.  json_scan() has checked the object. */
void fields_read(const struct struct_field *fields, const struct json_value *object, void *to);

#endif
