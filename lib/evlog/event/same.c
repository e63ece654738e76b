#include "evlog/event/same.h"

#include <errno.h>

#include "base/json/json_equal.h"
#include "base/json/json_string.h"
#include "evlog/event/attrs.h"

static bool escaped_has_prefix(struct span text, const char *with)
{
	const char *p = text.p;
	const char *end = p + text.len;

	for (; *with != '\0'; with++) {
		uint32_t c;

		if (p == end)
			return false;
		c = (unsigned char)*p;
		p = c == '\\' ? json_string_decode_escape(p, end, &c) : p + 1;
		if (p == NULL || c != (unsigned char)*with)
			return false;
	}
	return true;
}

/*
 * Sets *ret to the event's source, without quotes.  Returns false if the event has no source or
 * only a store's default source.
 */
static bool find_explicit_source(struct span attrs, struct span *ret)
{
	struct span rest = {attrs.p + 1, attrs.len - 2};
	struct span name;
	struct span value;

	if (attrs.len < 2 || attrs.p[0] != '{')
		return false;
	while (attrs_next(&rest, &name, &value))
		if (span_is(name, span_str("source")) && value.len >= 2 && value.p[0] == '"') {
			*ret = (struct span){value.p + 1, value.len - 2};
			return !escaped_has_prefix(*ret, SAME_OWN_SOURCE);
		}
	return false;
}

bool same_source(struct span a, struct span b)
{
	struct span x;
	struct span y;

	return span_is(a, b) || !find_explicit_source(a, &x) || !find_explicit_source(b, &y) ||
	       json_string_compare(x.p, x.len, y.p, y.len) == 0;
}

int same_data(struct span a, struct span b, struct err *e)
{
	struct json_doc x;
	struct json_doc y;
	struct err ignored;

	if (span_is(a, b))
		return 1;
	/*
	 * Missing data ("-") and binary data ("=" and base64) are not JSON.  Each such value has
	 * only one spelling, so different text means different data.
	 */
	if (json_scan(a.p, a.len, &x, &ignored) < 0 || json_scan(b.p, b.len, &y, &ignored) < 0)
		return ignored.code == ENOMEM ? err_set(e, ENOMEM, "out of memory") : 0;
	return json_value_equal(&x.value, &y.value, e);
}
