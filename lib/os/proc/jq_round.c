#include "os/proc/jq_round.h"

#include <float.h>
#include <math.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "base/json/json_each.h"
#include "base/json/json_number.h"
#include "base/json/json_out.h"

#define NUMBER_SHOWN 40 /* digits of a number that a message shows */

/* EXACT keeps the text of a number.  It is not one of the VERSIONS that are compared. */
enum version { ROUNDED, SMALLER, GREATER, MIXED, VERSIONS, EXACT };

bool jq_would_round(struct span json)
{
	size_t len;

	return json.len > 0 && json_number_find_inexact(json.p, json.len, &len) != NULL;
}

/* Parses a number as jq does: a number that is too large becomes the largest double. */
static double read_double(const char *p, size_t len)
{
	struct buf text = {0};
	double d;

	buf_add(&text, p, len);
	buf_add_char(&text, '\0');
	d = text.failed ? 0 : strtod(text.data, NULL);
	buf_done(&text);
	return isinf(d) ? copysign(DBL_MAX, d) : d;
}

/*
 * Returns the double that is `steps` representable values above d.  Apart from the sign, the bit
 * patterns of doubles are ordered like their magnitudes.
 */
static double step_double(double d, int steps)
{
	int64_t bits;

	if (d == 0)
		return steps * DBL_TRUE_MIN;
	memcpy(&bits, &d, sizeof(bits));
	bits += d > 0 ? steps : -steps;
	memcpy(&d, &bits, sizeof(d));
	return isinf(d) || isnan(d) ? DBL_MAX / 2 : d;
}

/*
 * An offset computed from the text of a number: equal for equal texts, and different for close
 * numbers, so that two numbers that round to one double are distinguished.
 */
static int offset_of_text(const char *p, size_t len)
{
	unsigned sum = 0;

	for (size_t i = 0; i < len; i++)
		sum += (unsigned char)p[i];
	return (int)(sum % 8) - 4;
}

static void put_number_version(struct buf *out, const char *p, size_t len, enum version v)
{
	int steps = v == ROUNDED   ? 0
	            : v == SMALLER ? -1
	            : v == GREATER ? 1
	                           : offset_of_text(p, len);

	buf_printf(out, "%.17g", step_double(read_double(p, len), steps));
}

static void put_version(struct buf *out, struct span json, enum version v)
{
	const char *end = json.p + json.len;
	const char *p = json.p;
	const char *number;
	size_t len;

	while ((number = json_number_find_inexact(p, (size_t)(end - p), &len)) != NULL) {
		buf_add(out, p, (size_t)(number - p));
		if (v == EXACT)
			buf_printf(out, "{\"number\":\"%.*s\"}", (int)len, number);
		else
			put_number_version(out, number, len, v);
		p = number + len;
	}
	buf_add(out, p, (size_t)(end - p));
}

void jq_put_versions(struct buf *out, struct span json)
{
	buf_add(out, json.p, json.len);
	for (enum version v = ROUNDED; v < VERSIONS; v++) {
		buf_add_char(out, ',');
		put_version(out, json, v);
	}
}

void jq_put_exact(struct buf *out, struct span json)
{
	put_version(out, json, EXACT);
}

/* Appends the path to the value at `at`, such as .a.b[3]. */
static void put_path(struct buf *out, struct json_value v, const char *at)
{
	while (v.type == JSON_OBJECT || v.type == JSON_ARRAY) {
		struct json_each it;
		struct json_member m;
		size_t i = 0;

		json_each_begin(&it, &v);
		while (json_each_next(&it, &m) && m.value.p + m.value.len <= at)
			i++;
		if (v.type == JSON_OBJECT)
			buf_printf(out, ".%.*s", (int)m.key_len, m.key);
		else
			buf_printf(out, "[%zu]", i);
		v = m.value;
	}
}

void jq_put_rounding_error(struct buf *out, struct span json)
{
	size_t len;
	const char *number = json_number_find_inexact(json.p, json.len, &len);
	struct buf text = {0};
	struct json_doc d;
	struct err ignored;

	if (json_scan(json.p, json.len, &d, &ignored) == 0 && number != json.p)
		put_path(&text, d.value, number);
	else
		buf_add_str(&text, "it");
	buf_printf(&text, " is %.*s%s, which jq rounds to ",
	           len < NUMBER_SHOWN ? (int)len : NUMBER_SHOWN, number,
	           len < NUMBER_SHOWN ? "" : "...");
	put_number_version(&text, number, len, ROUNDED);
	buf_add_str(&text, ": write it as a string (jq 1.7 and later preserve a number that the jq "
	                   "program only copies)");
	json_out_string(out, text.data, text.len);
	out->failed |= text.failed;
	buf_done(&text);
}
