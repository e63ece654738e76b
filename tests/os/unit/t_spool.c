/* spool: the bytes that were added come back, from memory or from a file, also after a failure. */
#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "os/proc/sig.h"
#include "os/spool.h"
#include "seeded.h"

static char bytes[SPOOL_MEMORY_MAX + 200000];

static void add_bytes(struct spool *s, size_t n)
{
	struct err e;

	if (spool_add(s, (struct span){bytes + s->size, n}, &e) < 0)
		fail_msg("%s", e.msg);
}

static void expect_contents(struct spool *s, size_t size)
{
	struct span view;
	struct err e;

	assert_int_equal(spool_view(s, &view, &e), 0);
	assert_int_equal(view.len, size);
	assert_true(memcmp(view.p, bytes, size) == 0);
	spool_done(s);
}

static void reads_return_what_was_added(void **state)
{
	uint64_t rand = seeded();
	struct spool s = {0};
	char got[5000];
	struct err e;

	(void)state;
	for (size_t i = 0; i < sizeof(bytes); i++)
		bytes[i] = (char)seeded_next(&rand);
	assert_int_equal(spool_read(&s, 0, got, sizeof(got), &e), 0);
	while (s.size < SPOOL_MEMORY_MAX + 100000) {
		const size_t n = seeded_below(&rand, sizeof(got));
		uint64_t at;

		add_bytes(&s, seeded_below(&rand, 70000));
		assert_int_equal(s.has_file, s.size > SPOOL_MEMORY_MAX);
		at = seeded_below(&rand, s.size + 1);
		assert_int_equal(spool_read(&s, at, got, n, &e), n < s.size - at ? n : s.size - at);
		assert_true(memcmp(got, bytes + at, n < s.size - at ? n : s.size - at) == 0);
	}
	assert_int_equal(spool_read(&s, 0, got, 0, &e), 0);
	expect_contents(&s, s.size);
}

static void contents_within_the_memory_limit_need_no_temporary_directory(void **state)
{
	const char *dir = getenv("TMPDIR");
	char *before = strdup(dir != NULL ? dir : "");
	struct spool s = {0};
	struct err e;
	int result;

	(void)state;
	setenv("TMPDIR", "/dev/null/missing", 1);
	add_bytes(&s, SPOOL_MEMORY_MAX);
	result = spool_add(&s, span_str("x"), &e);
	setenv("TMPDIR", before, 1);
	free(before);
	assert_int_equal(result, -1);
	expect_contents(&s, SPOOL_MEMORY_MAX);
}

static void a_failed_write_adds_nothing(void **state)
{
	const size_t size = SPOOL_MEMORY_MAX + 1;
	struct rlimit before;
	struct spool s = {0};
	struct stat st;
	struct err e;
	int result;

	(void)state;
	add_bytes(&s, size);
	sig_survive_file_limit();
	assert_int_equal(getrlimit(RLIMIT_FSIZE, &before), 0);
	assert_int_equal(setrlimit(RLIMIT_FSIZE, &(struct rlimit){size + 10, before.rlim_max}), 0);
	result = spool_add(&s, (struct span){bytes, 100}, &e);
	assert_int_equal(setrlimit(RLIMIT_FSIZE, &before), 0);
	assert_int_equal(result, -1);
	assert_int_equal(e.code, EFBIG);
	assert_int_equal(fstat(spool_descriptor(&s, &e), &st), 0);
	assert_int_equal(st.st_size, size);
	expect_contents(&s, size);
}

static void a_spool_descriptor_also_reads_bytes_that_were_added_later(void **state)
{
	struct spool s = {0};
	char got[200];
	struct err e;
	int fd;

	(void)state;
	add_bytes(&s, 100);
	fd = spool_descriptor(&s, &e);
	add_bytes(&s, 50);
	assert_int_equal(pread(fd, got, sizeof(got), 0), 150);
	expect_contents(&s, 150);
	assert_int_equal(fcntl(fd, F_GETFD), -1);
}

static void a_spool_rejects_a_device_and_reports_a_truncated_file(void **state)
{
	struct spool s, source = {0};
	char got[200];
	struct err e;

	(void)state;
	assert_int_equal(spool_from_file(&s, open("/dev/null", O_RDONLY | O_CLOEXEC), &e), -1);
	assert_int_equal(e.code, EINVAL);
	spool_done(&s);
	add_bytes(&source, 100);
	assert_int_equal(spool_from_file(&s, dup(spool_descriptor(&source, &e)), &e), 0);
	assert_int_equal(spool_read(&s, 0, got, sizeof(got), &e), 100);
	assert_int_equal(ftruncate(s.fd, 10), 0);
	assert_int_equal(spool_read(&s, 10, got, sizeof(got), &e), -1);
	spool_done(&s);
	spool_done(&source);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(reads_return_what_was_added),
	    cmocka_unit_test(contents_within_the_memory_limit_need_no_temporary_directory),
	    cmocka_unit_test(a_failed_write_adds_nothing),
	    cmocka_unit_test(a_spool_descriptor_also_reads_bytes_that_were_added_later),
	    cmocka_unit_test(a_spool_rejects_a_device_and_reports_a_truncated_file),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
