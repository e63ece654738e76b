/* Fuzzes the parser for a slot of a lock file.  An accepted slot must encode to the same bytes. */
#include <string.h>

#include "dlock/file_slot.h"
#include "fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char slot[SLOT_SIZE];
	char again[SLOT_SIZE];
	struct span holder;
	uint64_t token;

	memset(slot, ' ', sizeof(slot));
	slot[SLOT_SIZE - 1] = '\n';
	memcpy(slot, data, size < SLOT_SIZE ? size : SLOT_SIZE);
	if (!slot_decode(slot, &token, &holder))
		return 0;
	CHECK(holder.len <= SLOT_HOLDER_MAX);
	slot_encode(again, token, holder);
	CHECK(memcmp(slot, again, SLOT_SIZE) == 0);
	return 0;
}
