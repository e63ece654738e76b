#include "sagarun/journal/sign.h"

#include <string.h>

#include "base/hash.h"
#include "base/text.h"

#define MAC_LEN    16
#define MAC_PREFIX "\"mac\":\""
#define SIZE       (sizeof(MAC_PREFIX) - 1 + (size_t)2 * MAC_LEN + 1)

static void make_signature(char to[SIZE], const struct saga_sign *s, const struct sign_record *r)
{
	unsigned char mac[HASH_BLAKE2B_LEN];
	struct hash_blake2b h;
	char *at = to + sizeof(MAC_PREFIX) - 1;

	hash_blake2b_init(&h);
	hash_blake2b_update(&h, s->key, sizeof(s->key));
	hash_length_prefixed(&h, r->stream);
	hash_length_prefixed(&h, r->id);
	hash_length_prefixed(&h, r->type);
	hash_length_prefixed(&h, r->data);
	hash_blake2b_final(&h, mac);
	memcpy(to, MAC_PREFIX, sizeof(MAC_PREFIX) - 1);
	for (size_t i = 0; i < MAC_LEN; i++, at += 2)
		text_put_hex(at, mac[i], 2);
	*at = '"';
}

void sign_put_mac(struct buf *to, const struct saga_sign *s, const struct sign_record *r)
{
	char text[SIZE];

	make_signature(text, s, r);
	buf_add(to, text, sizeof(text));
}

bool sign_verify(struct span attributes, const struct saga_sign *s, const struct sign_record *r)
{
	char text[SIZE];

	make_signature(text, s, r);
	return memmem(attributes.p, attributes.len, text, sizeof(text)) != NULL;
}
