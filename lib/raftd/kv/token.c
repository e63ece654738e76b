#include "raftd/kv/token.h"

#include <string.h>

#include "base/hash.h"
#include "base/le.h"

#define MARKER_LEN 8

/* The seventh byte of a random UUID is between 0x40 and 0x4f. */
static const unsigned char before_first[ID_LEN] = "raftd:tk";

void kv_token_id(unsigned char ret[ID_LEN], struct span name)
{
	memcpy(ret, before_first, MARKER_LEN);
	/* Only administrators choose names, so a fast hash with a public key is enough. */
	le_put64(ret + MARKER_LEN, hash_sip(before_first, name.p, name.len));
}

bool kv_is_token_id(const unsigned char id[ID_LEN])
{
	return memcmp(id, before_first, MARKER_LEN) == 0;
}

bool kv_token_next(const struct kv *kv, struct kv_session *s)
{
	unsigned char after[ID_LEN];

	memcpy(after, kv_is_token_id(s->spec.id) ? s->spec.id : before_first, ID_LEN);
	return kv_session_next(kv, after, s) && kv_is_token_id(s->spec.id);
}

size_t kv_token_count(const struct kv *kv)
{
	size_t count = 0;

	for (struct kv_session s = {0}; kv_token_next(kv, &s);)
		count++;
	return count;
}
