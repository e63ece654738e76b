#include "dcache/value.h"

#include <assert.h>
#include <errno.h>
#include <string.h>

#include "base/hash.h"
#include "base/state_name.h"
#include "base/text.h"
#include "dcache/result.h"

static_assert(CACHE_TAG_MAX == STATE_NAME_MAX, "tags have the names of guards");

bool cache_is_own_key(struct span key)
{
	return span_has_prefix(key, span_str(CACHE_OWN_KEY));
}

struct span cache_join_key(char to[CACHE_KEY_MAX], struct span prefix, struct span key)
{
	assert(prefix.len + key.len <= CACHE_KEY_MAX);
	if (prefix.len == 0)
		return key;
	memcpy(to, prefix.p, prefix.len);
	memcpy(to + prefix.len, key.p, key.len);
	return (struct span){to, prefix.len + key.len};
}

int cache_check_key(struct span key, struct err *e)
{
	if (key.len == 0)
		return err_set(e, EINVAL, "the key is empty");
	if (key.len > CACHE_KEY_MAX)
		return err_set(e, EINVAL, "the key has %zu bytes, more than %d", key.len,
		               CACHE_KEY_MAX);
	for (size_t i = 0; i < key.len; i++)
		if ((unsigned char)key.p[i] <= ' ' || key.p[i] == 0x7f)
			return err_set(
			    e, EINVAL,
			    "'%.*s': a key must not contain blanks or control characters",
			    (int)key.len, key.p);
	if (cache_is_own_key(key))
		return err_set(e, EINVAL,
		               "keys that begin with '" CACHE_OWN_KEY "' are reserved for dcache");
	return 0;
}

int cache_check_prefix(struct span prefix, struct err *e)
{
	if (prefix.len > CACHE_PREFIX_MAX)
		return err_set(e, EINVAL, "the prefix has %zu bytes, more than %d", prefix.len,
		               CACHE_PREFIX_MAX);
	return prefix.len > 0 ? cache_check_key(prefix, e) : 0;
}

int cache_check_prefixed_key(struct span prefix, struct span key, struct err *e)
{
	char joined[CACHE_KEY_MAX];

	if (cache_check_key(key, e) < 0)
		return -1;
	if (prefix.len + key.len > CACHE_KEY_MAX)
		return err_set(e, EINVAL, "the key has %zu bytes with its prefix, more than %d",
		               prefix.len + key.len, CACHE_KEY_MAX);
	return cache_check_key(cache_join_key(joined, prefix, key), e);
}

int cache_check_tag(const char *name, struct err *e)
{
	return state_name_check(name, e) < 0 ? err_wrap(e, "invalid tag") : 0;
}

void cache_put_hash(char *to, struct span text)
{
	unsigned char hash[HASH_BLAKE2B_LEN];

	hash_blake2b_256(text.p, text.len, hash);
	for (size_t i = 0; i < CACHE_ID_LEN / 2; i++)
		text_put_hex(to + 2 * i, hash[i], 2);
}
