/*
 * proof: fuzzes the check that a node knows a token.  Input is accepted only if it contains the
 * real proof.
 */
#include <string.h>

#include "daemon/proof.h"
#include "fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static const char line[] =
	    "write 0e5751c026e543b2e8ab2eb06099daa1d1e5df47778f7787faab45cdf12fe3a8 x\n";
	static const unsigned char about[HASH_BLAKE2B_LEN] = "a request";
	struct span text = {(const char *)data, size};
	char reply[PROOF_DIGITS + 1];
	struct buf own = {0};
	struct tokens t;
	struct err e;

	CHECK(tokens_parse(&t, span_str(line), &e) == 0);
	proof_put(&own, &t, about);
	CHECK(own.len == PROOF_DIGITS);
	CHECK(!proof_check(&t, text, about, reply) ||
	      memmem(text.p, text.len, own.data, own.len) != NULL);
	CHECK(!proof_check_reply(&t, text, about) || size == PROOF_DIGITS);
	buf_done(&own);
	tokens_done(&t);
	return 0;
}
