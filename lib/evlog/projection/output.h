/*
 * output: parses and validates the outputs that a projection's program produces for one event.
 *
 * The outputs are a JSON array of objects in these forms:
 *
 *	{"upsert":TABLE,"key":{COLUMN:VALUE,...},"set":{...},"add":{COLUMN:NUMBER,...}}
 *	{"delete":TABLE,"key":{...}}
 *	{"sql":TEXT,"args":[VALUE,...]}
 *
 * Pure.  Validation is strict.  These fail with EBADMSG ("output 2: ..."): an unknown member; a key
 * without columns; a key value that is not a string, number or boolean; a column in more than one
 * of key, set and add; and a name that is empty or contains a NUL.  All outputs of an event are
 * validated before the first is returned, so that none is applied if a later one is invalid.
 *
 * Everything in a struct output points into the input line.
 */
#ifndef SHOAL_EVLOG_PROJECTION_OUTPUT_H
#define SHOAL_EVLOG_PROJECTION_OUTPUT_H

#include <stddef.h>

#include "base/err.h"
#include "base/json/json.h"
#include "base/json/json_each.h"

#define OUTPUT_KEYS_MAX    16u /* Most columns in a key. */
/* Most columns in key, set and add together, and most arguments of an SQL statement. */
#define OUTPUT_COLUMNS_MAX 256u

enum output_kind { OUTPUT_UPSERT, OUTPUT_DELETE, OUTPUT_SQL };

/*
 * Specifies whether the target accepts "sql" outputs in addition to upsert and delete.
 */
enum output_accepts { OUTPUT_ACCEPTS_ROWS, OUTPUT_ACCEPTS_SQL };

struct output {
	enum output_kind kind;
	/* A JSON string with the table's name, or with the text of the SQL statement. */
	struct json_value name;
	/*
	 * JSON objects that map columns to values.  The type is JSON_NONE if the member is absent.
	 */
	struct json_value key, set, add;
	/* The JSON array of SQL arguments.  The type is JSON_NONE if it is absent. */
	struct json_value args;
};

struct outputs {
	struct json_each at;
};

/* Validates all outputs in a line, and positions the iterator before the first. */
int outputs_begin(struct outputs *o, enum output_accepts accepts, const char *line, size_t len,
                  struct err *e);

/* Sets *ret to the next output.  Returns false at the end. */
bool outputs_next(struct outputs *o, struct output *ret);

#endif
