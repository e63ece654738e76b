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
	for (size_t i = 0; i < t.count; i++)
		CHECK(t.lines[i].right > TOKENS_NOTHING && t.lines[i].right <= TOKENS_WRITE);
	CHECK(tokens_right_of(&t, (struct span){"", 0}) <= TOKENS_WRITE);
	tokens_done(&t);
	return 0;
}
