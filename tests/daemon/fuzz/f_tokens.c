/* tokens: any file is either rejected or parsed, and a parsed file has one valid right per hash. */
#include <errno.h>

#include "daemon/tokens.h"
#include "fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct tokens t;
	struct err e;

	if (tokens_parse(&t, (struct span){(const char *)data, size}, &e) < 0) {
		CHECK(e.code == EBADMSG && t.count == 0);
		return 0;
	}
	CHECK(t.count <= size / 64);
	for (size_t i = 0; i < t.count; i++) {
		const struct tokens_line *line = &t.lines[i];

		CHECK(line->grant.right > GRANT_NOTHING && grant_check(&line->grant, &e) == 0);
		CHECK(tokens_find_id(&t, tokens_line_id(line))->grant.right >= line->grant.right);
	}
	tokens_done(&t);
	return 0;
}
