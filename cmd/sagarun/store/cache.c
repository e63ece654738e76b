#include "store/cache.h"

#include <string.h>
#include <unistd.h>

#include "base/hash.h"
#include "evlog/read/read.h"

#define CACHE_BYTES_MAX (1u << 30)
/* The checksum begins with this value.  Change it when the contents of any file change. */
#define CACHE_FORMAT    2u

/* The last bytes of a file.  A file never leaves its host, so the byte order is the native one. */
struct cache_trailer {
	struct log_mark mark;
	uint64_t crc;
};

struct log_mark log_mark_at(struct evlog *log, uint64_t seq)
{
	struct err ignored;
	struct frame f;

	return evlog_get(log, seq, &f, &ignored) > 0 ? (struct log_mark){seq, f.time_ns}
	                                             : (struct log_mark){0};
}

uint64_t cache_read(struct saga_store *store, const char *name, struct buf *ret)
{
	struct cache_trailer t;
	struct err ignored;

	if (saga_store_open_private(store, false, &ignored) == 0 &&
	    file_read(store->private_dir, name, CACHE_BYTES_MAX, ret, &ignored) == 0 &&
	    ret->len >= sizeof(t)) {
		ret->len -= sizeof(t);
		memcpy(&t, ret->data + ret->len, sizeof(t));
		/* Another process may have written the file after this process opened the store. */
		if (t.mark.seq > evlog_durable(store->log))
			(void)evlog_refresh(store->log, &ignored);
		if (t.crc == crc32c(CACHE_FORMAT, ret->data, ret->len) &&
		    t.mark.time_ns == log_mark_at(store->log, t.mark.seq).time_ns)
			return t.mark.seq;
	}
	buf_clear(ret);
	return 0;
}

bool cache_write(struct saga_store *store, const char *name, struct log_mark mark, struct buf *data)
{
	const struct cache_trailer t = {mark, crc32c(CACHE_FORMAT, data->data, data->len)};
	struct err e;
	bool is_written;

	buf_add(data, &t, sizeof(t));
	is_written = mark.seq > 0 && !data->failed &&
	             saga_store_open_private(store, true, &e) == 0 &&
	             file_replace_unsynced(&io_os, store->private_dir, name, data->data, data->len,
	                                   0600, &e) == 0;
	buf_done(data);
	return is_written;
}

void cache_remove(struct saga_store *store, const char *name)
{
	struct err ignored;

	if (saga_store_open_private(store, false, &ignored) == 0)
		(void)unlinkat(store->private_dir, name, 0);
}
