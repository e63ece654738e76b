/* others: the file that records what a node has seen of other members must round-trip. */
#include <string.h>

#include "fuzz.h"
#include "raftd/replica/others.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct others first;
	struct others again;
	struct buf b = {0};

	if (!others_parse(&first, (struct span){(const char *)data, size})) {
		CHECK(first.count == 0);
		return 0;
	}
	CHECK(first.count <= OTHERS_MAX);
	others_put(&b, &first);
	CHECK(others_parse(&again, (struct span){b.data, b.len}));
	CHECK(memcmp(&first, &again, sizeof(first)) == 0);
	buf_done(&b);
	return 0;
}
