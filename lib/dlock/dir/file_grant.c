#include "dlock/dir/file_grant.h"

#include <assert.h>
#include <string.h>

#include "base/text.h"
#include "dlock/lock.h"

#define MOUNT_AT  (TEXT_U64_LEN + 1)
#define HOLDER_AT (MOUNT_AT + MOUNT_ID_LEN + 1)

static_assert(HOLDER_AT + LOCK_HOLDER_MAX <= SLOT_HOLDER_MAX, "a grant fits into a slot");

void file_grant_encode(char to[SLOT_SIZE], const struct file_grant *grant)
{
	char text[SLOT_HOLDER_MAX];

	assert(grant->holder.len <= LOCK_HOLDER_MAX);
	memset(text, ' ', HOLDER_AT);
	text_put_u64_padded(text, grant->limit);
	memcpy(text + MOUNT_AT, grant->mount.text, MOUNT_ID_LEN);
	memcpy(text + HOLDER_AT, grant->holder.p, grant->holder.len);
	slot_encode(to, grant->token, (struct span){text, HOLDER_AT + grant->holder.len});
}

bool file_grant_decode(const char from[SLOT_SIZE], struct file_grant *ret)
{
	struct err ignored;
	struct span text;

	if (!slot_decode(from, &ret->token, &text) || text.len < HOLDER_AT ||
	    text_get_u64(text.p, TEXT_U64_LEN, ret->token, UINT64_MAX, &ret->limit, &ignored) < 0)
		return false;
	memcpy(ret->mount.text, text.p + MOUNT_AT, MOUNT_ID_LEN);
	ret->holder = (struct span){text.p + HOLDER_AT, text.len - HOLDER_AT};
	return true;
}
