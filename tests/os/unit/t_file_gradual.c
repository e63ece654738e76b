/* file_gradual: a deleted file shrinks in steps, but only if nothing else can read it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <fcntl.h>
#include <unistd.h>

#include "fault_io.h"
#include "os/file_gradual.h"
#include "tmp_dir.h"

#define STEPS 8

static const struct io *io;
static char *path;
static int dir;

static int create_large_file(void **state)
{
	struct err e;
	int fd;

	(void)state;
	io = fault_io_start(&io_os);
	path = tmp_dir_new();
	dir = file_open_dir(&io_os, AT_FDCWD, path, &e);
	fd = file_open_new(&io_os, dir, "f", 0600, &e);
	assert_int_equal(ftruncate(fd, STEPS * FILE_GRADUAL_STEP), 0);
	return close(fd);
}

static int remove_directory(void **state)
{
	(void)state;
	close(dir);
	tmp_dir_free(path);
	return 0;
}

static void assert_unlinked(const char *name, unsigned truncations)
{
	assert_int_equal(file_unlink_gradually(io, dir, name), 0);
	assert_int_equal(fault_io_count(FAULT_FTRUNCATE), truncations);
	assert_int_equal(file_unlink_gradually(io, dir, name), -1);
	assert_int_equal(errno, ENOENT);
}

static void a_deleted_file_is_truncated_in_steps_if_no_process_has_it_open(void **state)
{
	(void)state;
	assert_unlinked("f", STEPS - 1);
}

static void a_deleted_file_is_not_truncated_while_it_is_open(void **state)
{
	int fd = openat(dir, "f", O_RDONLY | O_CLOEXEC);

	(void)state;
	assert_unlinked("f", 0);
	file_close(&io_os, fd);
}

static void deleting_a_symlink_or_hard_link_does_not_truncate_the_file(void **state)
{
	(void)state;
	assert_int_equal(symlinkat("f", dir, "symbolic"), 0);
	assert_unlinked("symbolic", 0);
	assert_int_equal(linkat(dir, "f", dir, "hard", 0), 0);
	assert_unlinked("f", 0);
}

static void a_file_shrinks_only_after_its_removal_is_durable(void **state)
{
	(void)state;
	fault_io_add((struct fault){.call = FAULT_FSYNC, .always = true, .error = EIO});
	assert_int_equal(file_unlink_gradually(io, dir, "f"), -1);
	assert_int_equal(errno, EIO);
	assert_int_equal(fault_io_count(FAULT_FTRUNCATE), 0);
}

int main(void)
{
#define TEST(f) cmocka_unit_test_setup_teardown(f, create_large_file, remove_directory)
	const struct CMUnitTest tests[] = {
	    TEST(a_deleted_file_is_truncated_in_steps_if_no_process_has_it_open),
	    TEST(a_deleted_file_is_not_truncated_while_it_is_open),
	    TEST(deleting_a_symlink_or_hard_link_does_not_truncate_the_file),
	    TEST(a_file_shrinks_only_after_its_removal_is_durable),
	};

	return cmocka_run_group_tests_name("file_gradual", tests, NULL, NULL);
}
