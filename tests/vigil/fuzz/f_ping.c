/* ping: an arbitrary URL path is either rejected, or parsed without reading out of bounds. */
#include <errno.h>
#include <string.h>

#include "fuzz.h"
#include "vigil/protocol/ping.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const char *p = (const char *)data;
	const char *mark = size > 0 ? memchr(p, '?', size) : NULL;
	const struct span path = {p, mark != NULL ? (size_t)(mark - p) : size};
	const struct span query = {mark != NULL ? mark + 1 : p,
	                           mark != NULL ? size - path.len - 1 : 0};
	const enum ping_form form = ping_guess_form(path);
	struct ping got;
	struct err e;

	if (ping_parse(path, query, form, &got, &e) < 0) {
		CHECK(e.code == EINVAL && form == PING_BY_SLUG);
		return 0;
	}
	CHECK(got.key.p == p && got.key.len > 0 && span_is(got.key, ping_key(path)));
	CHECK(got.query.p == query.p && got.query.len <= query.len);
	CHECK(got.status >= 0 && got.status <= 255);
	if (form == PING_BY_UUID) {
		CHECK(got.slug.len == 0);
		return 0;
	}
	CHECK(got.slug.p > p + got.key.len && got.slug.len > 0);
	CHECK(got.slug.len <= PING_SLUG_MAX && got.slug.p + got.slug.len <= p + path.len);
	for (const char *at = p + got.key.len; at < got.slug.p; at++)
		CHECK(*at == '/');
	return 0;
}
