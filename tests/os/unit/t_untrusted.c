/*
 * untrusted: links, pipes and directories are rejected where a file is expected, and links where a
 * directory is expected.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "os/access/untrusted.h"
#include "os/lock/dir_lock.h"
#include "place.h"

static void refused(int dir, const char *name, int flags, int code)
{
	struct err e;

	assert_int_equal(untrusted_open(&io_os, dir, name, flags, 0600, &e), -1);
	assert_int_equal(e.code, code);
}

static void regular_file_is_created_opened_and_read(void **state)
{
	int dir = place_dir(state);
	struct buf b = {0};
	struct err e;
	int fd = untrusted_open(&io_os, dir, "f", O_RDWR | O_CREAT | O_EXCL, 0640, &e);
	struct stat st;

	assert_true(fd >= 0);
	assert_int_equal(fstat(fd, &st), 0);
	assert_int_equal(st.st_mode & 07777, 0640);
	assert_int_equal(file_write_all(&io_os, fd, "text", 4, 0, &e), 0);
	close(fd);
	assert_int_equal(untrusted_read(dir, "f", 4, &b, &e), 0);
	assert_int_equal(b.len, 4);
	assert_memory_equal(b.data, "text", 4);
	assert_int_equal(untrusted_read(dir, "f", 3, &b, &e), -1);
	assert_int_equal(e.code, EFBIG);
	assert_int_equal(b.len, 4);
	buf_done(&b);
	refused(dir, "f", O_RDWR | O_CREAT | O_EXCL, EEXIST);
	refused(dir, "none", O_RDWR, ENOENT);
}

static void symlink_is_not_followed_and_its_target_is_not_created(void **state)
{
	int dir = place_dir(state);
	struct stat st;
	struct err e;

	close(place_file(dir, "f"));
	assert_int_equal(mkdirat(dir, "d", 0700), 0);
	assert_int_equal(symlinkat("f", dir, "to-file"), 0);
	assert_int_equal(symlinkat("d", dir, "to-dir"), 0);
	assert_int_equal(symlinkat("new", dir, "to-nothing"), 0);
	refused(dir, "to-file", O_RDONLY, EOPNOTSUPP);
	refused(dir, "to-file", O_RDWR | O_TRUNC, EOPNOTSUPP);
	refused(dir, "to-nothing", O_RDWR | O_CREAT, EOPNOTSUPP);
	assert_int_equal(fstatat(dir, "new", &st, 0), -1);
	assert_int_equal(untrusted_open_dir(&io_os, dir, "to-dir", &e), -1);
	assert_int_equal(e.code, EOPNOTSUPP);
	assert_int_equal(untrusted_open_dir(&io_os, dir, "f", &e), -1);
	assert_int_equal(e.code, ENOTDIR);
}

/* A blocking open of a pipe would wait for the other end for ever. */
static void fifo_and_directory_are_rejected(void **state)
{
	int dir = place_dir(state);

	assert_int_equal(mkfifoat(dir, "pipe", 0600), 0);
	assert_int_equal(mkdirat(dir, "d", 0700), 0);
	refused(dir, "pipe", O_RDONLY, EOPNOTSUPP);
	refused(dir, "pipe", O_WRONLY, EOPNOTSUPP);
	refused(dir, "pipe", O_RDWR | O_CREAT, EOPNOTSUPP);
	refused(dir, "d", O_RDONLY, EISDIR);
	refused(dir, "d", O_RDWR, EISDIR);
}

static void dir_lock_does_not_truncate_the_target_of_a_symlink(void **state)
{
	int dir = place_dir(state);
	int fd = place_file(dir, "f");
	off_t size;
	struct err e;

	assert_int_equal(file_write_all(&io_os, fd, "text", 4, 0, &e), 0);
	assert_int_equal(symlinkat("f", dir, "lock"), 0);
	assert_int_equal(dir_lock(dir, "d", "test", &e), -1);
	assert_int_equal(e.code, EOPNOTSUPP);
	assert_int_equal(io_os.size(fd, &size), 0);
	assert_int_equal(size, 4);
	close(fd);
}

static int check_path_in(int dir, const char *name, int fd)
{
	char path[64];
	struct err e;

	snprintf(path, sizeof(path), "/proc/self/fd/%d/%s", dir, name);
	return untrusted_check_path(path, fd, &e) == 0 ? 0 : e.code;
}

static void a_path_through_a_symlink_of_another_user_is_rejected(void **state)
{
	const uid_t other = 65534;
	int dir = place_dir(state);

	assert_int_equal(mkdirat(dir, "ours", 0700), 0);
	assert_int_equal(mkdirat(dir, "theirs", 0700), 0);
	assert_int_equal(mkdirat(dir, "theirs/ours", 0700), 0);
	assert_int_equal(symlinkat("ours", dir, "link"), 0);
	assert_int_equal(symlinkat("link", dir, "chain"), 0);
	assert_int_equal(symlinkat("theirs", dir, "current"), 0);
	assert_int_equal(symlinkat("loop", dir, "loop"), 0);
	assert_int_equal(check_path_in(dir, "chain", -1), 0);
	assert_int_equal(check_path_in(dir, "chain/absent", -1), 0);
	assert_int_equal(check_path_in(dir, "chain/..", dir), 0);
	assert_int_equal(check_path_in(dir, "chain", dir), EPERM);
	assert_int_equal(check_path_in(dir, "loop", -1), ELOOP);
	/* Only root can change the owner of a file. */
	if (geteuid() != 0 || fchownat(dir, "theirs", other, other, 0) < 0)
		return;
	assert_int_equal(fchownat(dir, "link", other, other, AT_SYMLINK_NOFOLLOW), 0);
	assert_int_equal(fchownat(dir, "current", other, other, AT_SYMLINK_NOFOLLOW), 0);
	assert_int_equal(check_path_in(dir, "link", -1), EPERM);
	assert_int_equal(check_path_in(dir, "chain/absent", -1), EPERM);
	assert_int_equal(check_path_in(dir, "theirs", -1), EPERM);
	assert_int_equal(check_path_in(dir, "current/ours", -1), 0);
}

#define IN_PLACE(test) cmocka_unit_test_setup_teardown(test, place_open, place_close)

int main(void)
{
	const struct CMUnitTest tests[] = {
	    IN_PLACE(regular_file_is_created_opened_and_read),
	    IN_PLACE(symlink_is_not_followed_and_its_target_is_not_created),
	    IN_PLACE(fifo_and_directory_are_rejected),
	    IN_PLACE(dir_lock_does_not_truncate_the_target_of_a_symlink),
	    IN_PLACE(a_path_through_a_symlink_of_another_user_is_rejected),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
