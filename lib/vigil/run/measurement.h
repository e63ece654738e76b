/*
 * measurement: the number that a run has printed, and the bounds within which it must lie.
 *
 * Pure.  In JSON its members are "measures":true, "value", "min" and "max".
 */
#ifndef SHOAL_VIGIL_RUN_MEASUREMENT_H
#define SHOAL_VIGIL_RUN_MEASUREMENT_H

#include "base/buf.h"
#include "base/json/json.h"
#include "base/span.h"

#define MEASUREMENT_TEXT_MAX 64 /* The longest number, in bytes. */

struct measurement {
	bool is_expected; /* The job prints a number, even if this run has not. */
	bool has_value, has_min, has_max;
	double value, min, max;
};

/* Parses a finite decimal number, which may have blanks around it and a percent sign after it. */
bool measurement_parse_number(struct span text, double *ret);

/* Appends the members of a measurement to a JSON object, or nothing if no number is expected. */
void measurement_put(struct buf *b, const struct measurement *m);
/* Reads a measurement from a JSON object.  Members of the wrong type are ignored. */
struct measurement measurement_read(const struct json_value *object);

#endif
