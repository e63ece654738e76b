/* consul/archive: archives round-trip in chunks of any size, and invalid input is refused. */
#include "raftd/consul/archive.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "seeded.h"

static struct buf written(const char *state, size_t n, uint64_t size)
{
	struct consul_archive_meta meta = {
	    .index = 27, .term = 2, .size = size, .made_ns = INT64_C(1700000000000000000)};
	struct buf to = {0};
	struct consul_archive_out *a = consul_archive_begin(&meta, &to);
	struct err e;

	assert_non_null(a);
	consul_archive_put(a, state, n / 2, &to);
	consul_archive_put(a, state + n / 2, n - n / 2, &to);
	if (n == size)
		consul_archive_end(a, &to);
	consul_archive_out_free(a);
	assert_int_equal(buf_ok(&to, &e), 0);
	return to;
}

static int keep(void *arg, const char *p, size_t n, struct err *e)
{
	(void)e;
	buf_add(arg, p, n);
	return 0;
}

/* Reads an archive in chunks of `piece` bytes. Returns 0, or the error code. */
static int read_all(const struct buf *from, size_t piece, struct buf *state,
                    struct consul_archive_meta *meta)
{
	struct consul_archive_in *a = consul_archive_open(keep, state);
	struct err e = {0};
	int r = 0;

	assert_non_null(a);
	for (size_t at = 0; r == 0 && at < from->len; at += piece)
		r = consul_archive_feed(a, from->data + at,
		                        piece < from->len - at ? piece : from->len - at, &e);
	if (r == 0)
		r = consul_archive_check(a, meta, &e);
	consul_archive_free(a);
	return r == 0 ? 0 : e.code;
}

static void archives_round_trip(void **state)
{
	static const size_t sizes[] = {0, 1, 511, 512, 513, 100000};
	uint64_t rand = seeded();
	char *bytes = malloc(100000);

	(void)state;
	for (size_t i = 0; i < 100000; i++)
		bytes[i] = (char)seeded_next(&rand);
	for (size_t i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++) {
		struct buf file = written(bytes, sizes[i], sizes[i]);

		for (size_t piece = 1; piece <= file.len; piece = 7 * piece + 1) {
			struct consul_archive_meta meta;
			struct buf got = {0};

			assert_int_equal(read_all(&file, piece, &got, &meta), 0);
			assert_int_equal(got.len, sizes[i]);
			assert_true(got.len == 0 || memcmp(got.data, bytes, got.len) == 0);
			assert_true(meta.index == 27 && meta.term == 2 && meta.size == sizes[i]);
			buf_done(&got);
		}
		buf_done(&file);
	}
	free(bytes);
}

static void truncated_or_damaged_archive_is_refused(void **state)
{
	struct buf file = written("some state", 10, 10);
	struct consul_archive_meta meta;
	struct buf got = {0};
	size_t whole = file.len;

	(void)state;
	for (file.len = 0; file.len < whole; file.len++)
		assert_int_equal(read_all(&file, whole, &got, &meta), EBADMSG);
	/*
	 * Skip the gzip header, whose time and OS fields are ignored.  A few of the last compressed
	 * bits are unused too, so a flip may be harmless.
	 */
	for (size_t i = 10; i < whole; i++) {
		file.data[i] ^= 0x10;
		buf_clear(&got);
		if (read_all(&file, whole, &got, &meta) == 0)
			assert_true(got.len == 10 && memcmp(got.data, "some state", 10) == 0);
		file.data[i] ^= 0x10;
	}
	buf_add_char(&file, '\0');
	assert_int_equal(read_all(&file, file.len, &got, &meta), EBADMSG);
	buf_done(&got);
	buf_done(&file);
}

/* A size above 8 GiB does not fit in the octal digits of a tar header. */
static void size_above_8_gib_is_supported(void **state)
{
	uint64_t rand = seeded();
	char *bytes = malloc(300000);
	struct consul_archive_in *a;
	struct buf got = {0};
	struct buf file;
	struct err e;

	(void)state;
	for (size_t i = 0; i < 300000; i++)
		bytes[i] = (char)seeded_next(&rand);
	file = written(bytes, 300000, UINT64_C(5) << 33);
	a = consul_archive_open(keep, &got);
	assert_int_equal(consul_archive_feed(a, file.data, file.len, &e), 0);
	assert_true(got.len > 100000 && memcmp(got.data, bytes, got.len) == 0);
	assert_int_equal(consul_archive_check(a, NULL, &e), -1);
	consul_archive_free(a);
	buf_done(&got);
	buf_done(&file);
	free(bytes);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(archives_round_trip),
	    cmocka_unit_test(truncated_or_damaged_archive_is_refused),
	    cmocka_unit_test(size_above_8_gib_is_supported),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
