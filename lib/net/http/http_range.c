#include "net/http/http_range.h"

#include <string.h>

#include "base/text.h"

static bool parse_position(struct span text, uint64_t *ret)
{
	struct err ignored;

	return text.len > 0 && text_get_u64(text.p, text.len, 0, UINT64_MAX, ret, &ignored) == 0;
}

struct http_range http_range_select(struct span header, uint64_t size)
{
	const struct http_range whole = {200, 0, size};
	uint64_t from = 0, last = UINT64_MAX;
	struct span first;

	if (!span_take_prefix(&header, "bytes=") || memchr(header.p, '-', header.len) == NULL)
		return whole;
	first = span_cut(&header, '-');
	if (first.len == 0) {
		if (!parse_position(header, &from))
			return whole;
		from = from < size ? size - from : 0;
	} else if (!parse_position(first, &from) ||
	           (header.len > 0 && (!parse_position(header, &last) || last < from))) {
		return whole;
	}
	if (from >= size)
		return (struct http_range){416, 0, 0};
	return (struct http_range){206, from, last < size ? last + 1 : size};
}
