#include "vigil/run/measurement.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "base/json/json_each.h"
#include "base/json/json_out.h"
#include "base/prometheus.h"
#include "vigil/member.h"

bool measurement_parse_number(struct span text, double *ret)
{
	char copy[MEASUREMENT_TEXT_MAX + 1];
	char *end;

	text = span_trim(text);
	text.len -= text.len > 0 && text.p[text.len - 1] == '%';
	if (text.len == 0 || text.len > MEASUREMENT_TEXT_MAX)
		return false;
	memcpy(copy, text.p, text.len);
	copy[text.len] = '\0';
	*ret = strtod(copy, &end);
	/* strtod(3) also accepts hexadecimal numbers and words such as "nan". */
	return strspn(copy, "0123456789.eE+-") == text.len && *end == '\0' && isfinite(*ret);
}

static void put_optional_number(struct buf *b, const char *key, bool is_set, double number)
{
	if (!is_set)
		return;
	json_out_key(b, key);
	prometheus_put_number(b, number);
}

void measurement_put(struct buf *b, const struct measurement *m)
{
	if (!m->is_expected)
		return;
	member_put_true(b, "measures", true);
	put_optional_number(b, "value", m->has_value, m->value);
	put_optional_number(b, "min", m->has_min, m->min);
	put_optional_number(b, "max", m->has_max, m->max);
}

static bool read_optional_number(const struct json_value *object, const char *key, double *ret)
{
	const struct json_value v = json_each_find(object, key);

	return v.type == JSON_NUMBER && measurement_parse_number((struct span){v.p, v.len}, ret);
}

struct measurement measurement_read(const struct json_value *object)
{
	const struct json_value flag = json_each_find(object, "measures");
	struct measurement m = {.is_expected = flag.type == JSON_BOOL && *flag.p == 't'};

	if (!m.is_expected)
		return m;
	m.has_value = read_optional_number(object, "value", &m.value);
	m.has_min = read_optional_number(object, "min", &m.min);
	m.has_max = read_optional_number(object, "max", &m.max);
	return m;
}
