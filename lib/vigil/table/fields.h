/*
 * fields: writes a struct as the members of a JSON object and reads it back, driven by a table of
 * its fields.
 *
 * Pure.  Fields that are zero or empty are not written.  The reader ignores unknown members and
 * members of the wrong type, and clamps each value to its range, so any object yields a usable
 * struct.
 */
#ifndef SHOAL_VIGIL_TABLE_FIELDS_H
#define SHOAL_VIGIL_TABLE_FIELDS_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/json/json.h"

enum field_type {
	FIELD_I64,   /* An int64_t from -max to max. */
	FIELD_COUNT, /* An int64_t or uint64_t from 0 to max. */
	FIELD_U32,   /* A uint32_t or int from 0 to max. */
	FIELD_BOOL,
	FIELD_TEXT,  /* A C string in an array of max bytes. */
	FIELD_BYTES, /* An array of max bytes, written in hexadecimal. */
	FIELD_ENUM,  /* An enum value below max, written as its name. */
};

/* Describes one member of a struct.  A table of fields ends with an entry whose key is NULL. */
struct struct_field {
	const char *key;
	size_t offset;
	enum field_type type;
	int64_t max;
	const char *(*name_of)(unsigned value); /* For FIELD_ENUM: returns the name of a value. */
};

/* Appends the fields of a struct as JSON members, without the enclosing braces. */
void fields_put(struct buf *b, const struct struct_field *fields, const void *from);

/*
 * Sets those fields of a struct that the JSON object contains.  The object must have been validated
 * by json_scan().
 */
void fields_read(const struct struct_field *fields, const struct json_value *object, void *to);

#endif
