/*
 * consul_archive: fuzzes the body of a restore request.  Each input is tried as it is, and wrapped
 * in valid gzip so that it reaches the tar reader, both whole and in chunks.
 */
#include <errno.h>

#include "fuzz.h"
#include "raftd/consul/archive.h"

static int count(void *arg, const char *p, size_t n, struct err *e)
{
	(void)e;
	CHECK(p != NULL && n > 0);
	*(uint64_t *)arg += n;
	return 0;
}

/* Reads an archive in chunks of `piece` bytes. Returns 0, or the error code. */
static int read_all(const char *p, size_t n, size_t piece)
{
	struct consul_archive_meta meta;
	uint64_t state = 0;
	struct consul_archive_in *a = consul_archive_open(count, &state);
	struct err e = {0};
	int r = 0;

	CHECK(a != NULL);
	for (size_t at = 0; r == 0 && at < n; at += piece)
		r = consul_archive_feed(a, p + at, piece < n - at ? piece : n - at, &e);
	if (r == 0 && consul_archive_check(a, &meta, &e) == 0)
		CHECK(meta.size == state);
	consul_archive_free(a);
	CHECK(e.code == 0 || e.code == EBADMSG);
	return e.code;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct gzip_out *gzip = gzip_out_new();
	struct buf packed = {0};
	int code = read_all((const char *)data, size, size + 1);

	CHECK(gzip != NULL);
	CHECK(read_all((const char *)data, size, 1 + size % 7) == code);
	gzip_compress(gzip, data, size, &packed);
	gzip_finish(gzip, &packed);
	gzip_out_free(gzip);
	code = read_all(packed.data, packed.len, packed.len);
	CHECK(read_all(packed.data, packed.len, 1 + size % 7) == code);
	buf_done(&packed);
	return 0;
}
