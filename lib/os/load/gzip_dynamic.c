#include "os/load/gzip_dynamic.h"

#include <assert.h>
#include <errno.h>
#include <limits.h>

#include "os/load/gzip_dynamic_impl.h"

#define GZIP_WINDOW_BITS (15 + 16) /* The largest window; adding 16 selects the gzip format. */
#define GZIP_MEM_LEVEL   8

/* The library stays loaded, so that a later call only looks it up. */
static bool load_zlib(struct zlib_functions *ret)
{
	void *library = dlopen("libz.so.1", RTLD_NOW | RTLD_LOCAL);

	return library != NULL ZLIB_FUNCTIONS(DYNAMIC_FIND);
}

int gzip_dynamic_compress(struct buf *to, struct span data, struct err *e)
{
	z_stream z = {.next_in = (const unsigned char *)data.p, .avail_in = (unsigned)data.len};
	struct zlib_functions zlib;
	bool is_done;

	assert(data.len <= INT_MAX);
	if (!load_zlib(&zlib))
		return err_set(e, ENOSYS, "cannot load libz.so.1; install zlib");
	if (zlib.init(&z, Z_DEFAULT_COMPRESSION, Z_DEFLATED, GZIP_WINDOW_BITS, GZIP_MEM_LEVEL,
	              Z_DEFAULT_STRATEGY, ZLIB_VERSION, (int)sizeof(z)) != Z_OK)
		return err_set(e, ENOMEM, "out of memory");
	z.avail_out = (unsigned)zlib.bound(&z, z.avail_in);
	z.next_out = (unsigned char *)buf_reserve(to, z.avail_out);
	is_done = z.next_out != NULL && zlib.run(&z, Z_FINISH) == Z_STREAM_END;
	if (is_done)
		to->len += z.total_out;
	(void)zlib.end(&z);
	return is_done ? 0 : err_set(e, ENOMEM, "out of memory");
}
