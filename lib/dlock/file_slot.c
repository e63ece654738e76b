#include "dlock/file_slot.h"

#include <assert.h>
#include <string.h>

#include "base/hash.h"
#include "base/text.h"

#define MAGIC     "dlock1 "
#define MAGIC_LEN 7
#define CRC_AT    (MAGIC_LEN + TEXT_U64_LEN + 1)
#define CRC_LEN   8
#define SPACES    "        "
#define WORD_LEN  (sizeof(SPACES) - 1)

static_assert(SLOT_HEAD == CRC_AT + CRC_LEN + 1, "the head of a slot");

static uint32_t slot_checksum(const char slot[SLOT_SIZE])
{
	uint32_t crc = crc32c(0, slot + MAGIC_LEN, TEXT_U64_LEN);

	return crc32c(crc, slot + SLOT_HEAD, SLOT_SIZE - SLOT_HEAD);
}

void slot_encode(char to[SLOT_SIZE], uint64_t token, struct span holder)
{
	assert(holder.len <= SLOT_HOLDER_MAX);
	memset(to, ' ', SLOT_SIZE);
	memcpy(to, MAGIC, MAGIC_LEN);
	text_put_u64_padded(to + MAGIC_LEN, token);
	memcpy(to + SLOT_HEAD, holder.p, holder.len);
	to[SLOT_SIZE - 1] = '\n';
	text_put_hex(to + CRC_AT, slot_checksum(to), CRC_LEN);
}

bool slot_decode(const char from[SLOT_SIZE], uint64_t *ret_token, struct span *ret_holder)
{
	size_t len = SLOT_SIZE - SLOT_HEAD - 1;
	struct err ignored;
	uint64_t crc;

	if (memcmp(from, MAGIC, MAGIC_LEN) != 0 || from[SLOT_SIZE - 1] != '\n' ||
	    from[CRC_AT - 1] != ' ' || from[SLOT_HEAD - 1] != ' ' ||
	    text_get_hex(from + CRC_AT, CRC_LEN, &crc) < 0 || crc != slot_checksum(from) ||
	    text_get_u64(from + MAGIC_LEN, TEXT_U64_LEN, 0, UINT64_MAX, ret_token, &ignored) < 0)
		return false;
	/* Most of a slot is padding, so it is skipped a word at a time. */
	while (len >= WORD_LEN && memcmp(from + SLOT_HEAD + len - WORD_LEN, SPACES, WORD_LEN) == 0)
		len -= WORD_LEN;
	while (len > 0 && from[SLOT_HEAD + len - 1] == ' ')
		len--;
	*ret_holder = (struct span){from + SLOT_HEAD, len};
	return true;
}

bool slot_may_be_torn(struct span from)
{
	size_t n = from.len < MAGIC_LEN ? from.len : MAGIC_LEN;

	return memcmp(from.p, MAGIC, n) == 0 || memcmp(from.p, (const char[MAGIC_LEN]){0}, n) == 0;
}
