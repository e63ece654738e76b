/* disk_space: the size and state of the file system that holds a path. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <errno.h>

#include "os/mount/disk_space.h"

static void two_paths_to_a_directory_report_the_same_disk(void **state)
{
	struct disk_space here, file;
	struct err e;

	(void)state;
	assert_int_equal(disk_space_read(".", &here, &e), 0);
	assert_int_equal(disk_space_read("/proc/self/cwd/.", &file, &e), 0);
	assert_true(here.id == file.id);
	assert_true(here.used + here.free > 0);
	assert_false(here.is_read_only);
}

static void missing_path_is_an_error(void **state)
{
	struct disk_space ignored;
	struct err e;

	(void)state;
	assert_int_equal(disk_space_read("/proc/self/nosuch", &ignored, &e), -1);
	assert_int_equal(e.code, ENOENT);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(two_paths_to_a_directory_report_the_same_disk),
	    cmocka_unit_test(missing_path_is_an_error),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
