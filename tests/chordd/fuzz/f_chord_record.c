/*
 * chord_record: decodes records from other nodes.  A decoded record must be within the limits, and
 * must encode to the same bytes again.
 */
#include <errno.h>
#include <string.h>

#include "chordd/record.h"
#include "fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct chord_record r;
	struct buf again = {0};
	struct err e = {.code = 0};

	if (chord_record_decode((struct span){(const char *)data, size}, &r, &e) < 0) {
		CHECK(e.code == EBADMSG || e.code == EPROTONOSUPPORT);
		return 0;
	}
	CHECK(size <= CHORD_RECORD_BYTES_MAX);
	CHECK(r.name.len <= CHORD_NAME_MAX && r.value.len <= CHORD_VALUE_MAX);
	CHECK(!chord_version_is_none(&r.version));
	(void)chord_record_id_is_valid(&r);
	chord_record_encode(&again, &r);
	CHECK(buf_ok(&again, &e) == 0);
	CHECK(again.len == size && memcmp(again.data, data, size) == 0);
	buf_done(&again);
	return 0;
}
