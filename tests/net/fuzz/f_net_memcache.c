/* memcache: a reply parses the same however its bytes arrive, and points only into those bytes. */
#include <stdint.h>
#include <string.h>

#include "fuzz.h"
#include "net/memcache/memcache.h"

static void check_within(struct span all, struct span part)
{
	CHECK(part.len == 0 || (part.p >= all.p && part.p + part.len <= all.p + all.len));
}

static void check_flags(const struct memcache_reply *r)
{
	struct span value;

	for (int flag = 'a'; flag <= 'z'; flag++) {
		if (memcache_flag(r, (char)flag, &value))
			check_within(r->flags, value);
		else
			CHECK(memcache_flag_number(r, (char)flag, 7) == 7);
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct span rest = {(const char *)data, size};
	struct memcache_reply whole, part;
	struct err e;
	ssize_t n;

	while ((n = memcache_parse_reply(rest, &whole, &e)) > 0) {
		struct span all = {rest.p, (size_t)n};

		CHECK(all.len <= rest.len);
		check_within(all, whole.line);
		check_within(all, whole.flags);
		check_within(all, whole.value);
		check_flags(&whole);
		/* A truncated reply is incomplete, which is not an error. */
		for (size_t less = 1; less <= all.len && less < 64; less++)
			CHECK(memcache_parse_reply((struct span){rest.p, all.len - less}, &part,
			                           &e) == 0);
		CHECK(memcache_parse_reply(all, &part, &e) == n && part.status == whole.status);
		rest = (struct span){rest.p + n, rest.len - (size_t)n};
	}
	return 0;
}
