#include "evlog/store/retry_lock.h"

#include <errno.h>

#include "base/hash.h"
#include "evlog/store/store_impl.h"
#include "os/file.h"

bool retry_lock_init(struct retry_lock *t, const struct evlog *s, struct span stream)
{
	uint64_t hash = hash_sip(s->uuid, stream.p, stream.len);

	*t = (struct retry_lock){.fd = s->lock,
	                         .byte = LOCK_RETRY_FIRST + (off_t)(hash & UINT32_MAX)};
	return t->fd >= 0;
}

static int lock_stream_byte(const struct retry_lock *t, enum file_lock kind, int64_t timeout_ms,
                            struct err *e)
{
	if (file_lock(t->fd, t->byte, kind, timeout_ms, e) == 0)
		return 1;
	return e->code == ETIMEDOUT ? 0 : err_wrap(e, "wait for the retry lock");
}

int retry_lock_wait_free(const struct retry_lock *t, int64_t timeout_ms, struct err *e)
{
	int r;

	if (t->held || t->fd < 0)
		return 1;
	r = lock_stream_byte(t, FILE_LOCK_SHARED, timeout_ms, e);
	if (r > 0)
		file_unlock(t->fd, t->byte);
	return r;
}

int retry_lock_acquire(struct retry_lock *t, int64_t timeout_ms, struct err *e)
{
	int r;

	if (t->held || t->fd < 0)
		return t->held;
	r = lock_stream_byte(t, FILE_LOCK_EXCLUSIVE, timeout_ms, e);
	t->held = r > 0;
	return r;
}

void retry_lock_release(struct retry_lock *t)
{
	if (t->held)
		file_unlock(t->fd, t->byte);
	t->held = false;
}
