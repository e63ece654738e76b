#include "chordd/id.h"

#include <assert.h>

#include "base/hash.h"
#include "base/text.h"

struct chord_id chord_id_of_value(struct span bytes)
{
	unsigned char hash[HASH_BLAKE2B_LEN];

	hash_blake2b_256(bytes.p, bytes.len, hash);
	return chord_id_from_bytes(hash);
}

struct chord_id chord_id_of_node(const unsigned char public_key[32], uint16_t place)
{
	char bytes[34];

	memcpy(bytes, public_key, 32);
	bytes[32] = (char)(place >> 8);
	bytes[33] = (char)place;
	return chord_id_of_value((struct span){bytes, sizeof(bytes)});
}

void chord_id_to_bytes(unsigned char to[CHORD_ID_BYTES], const struct chord_id *id)
{
	for (int i = 0; i < CHORD_ID_BYTES; i++)
		to[i] = (unsigned char)(id->w[i / 8] >> 8 * (7 - i % 8));
}

struct chord_id chord_id_from_bytes(const unsigned char from[CHORD_ID_BYTES])
{
	struct chord_id id = {{0}};

	for (int i = 0; i < CHORD_ID_BYTES; i++)
		id.w[i / 8] = id.w[i / 8] << 8 | from[i];
	return id;
}

struct chord_id_text chord_id_format(const struct chord_id *id)
{
	struct chord_id_text t = {""};

	for (int i = 0; i < 4; i++)
		text_put_hex(t.text + (ptrdiff_t)16 * i, id->w[i], 16);
	return t;
}

int chord_id_parse(struct span text, struct chord_id *ret)
{
	struct chord_id id;

	if (text.len != CHORD_ID_TEXT)
		return -1;
	for (int i = 0; i < 4; i++)
		if (text_get_hex(text.p + (ptrdiff_t)16 * i, 16, &id.w[i]) < 0)
			return -1;
	*ret = id;
	return 0;
}

struct chord_id chord_id_add_pow2(const struct chord_id *id, unsigned exponent)
{
	struct chord_id sum = *id;
	int i = 3 - (int)(exponent / 64);
	uint64_t add = UINT64_C(1) << exponent % 64;

	assert(exponent < CHORD_ID_BITS);
	for (; i >= 0 && add > 0; i--) {
		sum.w[i] += add;
		add = sum.w[i] < add;
	}
	return sum;
}
