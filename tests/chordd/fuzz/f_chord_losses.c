/* chord_losses: decodes a file of lost arcs.  Valid input must encode to the same bytes again. */
#include <errno.h>
#include <string.h>

#include "chordd/replica/losses.h"
#include "fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct chord_losses l;
	struct chord_forgotten f;
	struct buf again = {0};
	struct err e = {.code = 0};

	if (chord_forgotten_decode(&f, (struct span){(const char *)data, size}, &e) < 0)
		CHECK(e.code == EBADMSG && f.arcs.count == 0);
	if (chord_losses_decode(&l, (struct span){(const char *)data, size}, &e) < 0) {
		CHECK(e.code == EBADMSG && l.count == 0);
		return 0;
	}
	CHECK(l.count <= CHORD_LOSSES_MAX);
	chord_losses_encode(&again, &l);
	CHECK(buf_ok(&again, &e) == 0);
	/* Version 1 is only read. */
	if (data[sizeof("chordd-lost")] == '2')
		CHECK(again.len == size && memcmp(again.data, data, size) == 0);
	buf_done(&again);
	return 0;
}
