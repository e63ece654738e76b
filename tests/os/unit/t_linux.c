/* linux: calls that some C libraries or kernels lack. */
#include <errno.h>
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "os/linux.h"

#define FIRST 5

/* Makes close_range(2) fail, as in a container whose seccomp filter predates that call. */
static int refuse_close_range(void)
{
	struct sock_filter rules[] = {
	    BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
	    BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_close_range, 0, 1),
	    BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EPERM),
	    BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
	};
	struct sock_fprog program = {.len = 4, .filter = rules};

	return prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) < 0 ||
	               prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program) < 0 ||
	               syscall(SYS_close_range, ~0U, ~0U, 0) == 0
	           ? -1
	           : 0;
}

static bool is_kept(int fd, const void *arg)
{
	(void)arg;
	return fd == FIRST + 3 || fd == FIRST + 4 || fd == FIRST + 6 || fd == FIRST + 20;
}

/* Returns 0 if each of the two functions closes exactly the descriptors that it should close. */
static int close_and_look(bool by_hand)
{
	for (int fd = 3; fd < FIRST + 300; fd++)
		if (dup2(0, fd) < 0)
			return 1;
	if (by_hand && refuse_close_range() < 0)
		return 2;
	linux_close_others(FIRST, FIRST + 20, is_kept, NULL);
	for (int fd = FIRST - 1; fd < FIRST + 300; fd++)
		if ((fcntl(fd, F_GETFD) >= 0) != (fd < FIRST || is_kept(fd, NULL)))
			return 3;
	linux_close_from(FIRST);
	if (fcntl(FIRST - 1, F_GETFD) < 0)
		return 4;
	for (int fd = FIRST; fd < FIRST + 300; fd++)
		if (fcntl(fd, F_GETFD) >= 0)
			return 5;
	return 0;
}

static void descriptors_are_closed_with_and_without_close_range(void **state)
{
	(void)state;
	for (int by_hand = 0; by_hand < 2; by_hand++) {
		pid_t pid = fork();
		int status;

		if (pid == 0)
			_exit(close_and_look(by_hand != 0));
		assert_true(pid > 0);
		assert_int_equal(waitpid(pid, &status, 0), pid);
		assert_int_equal(status, 0);
	}
}

static void put_file(int dir, const char *name)
{
	int fd = openat(dir, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

	assert_true(fd >= 0);
	assert_int_equal(write(fd, name, 1), 1);
	close(fd);
}

static char first_byte(int dir, const char *name)
{
	int fd = openat(dir, name, O_RDONLY | O_CLOEXEC);
	char byte = 0;

	if (fd < 0)
		return 0;
	assert_int_equal(read(fd, &byte, 1), 1);
	close(fd);
	return byte;
}

static void rename_can_exchange_files_or_refuse_to_replace(void **state)
{
	char path[] = "linux.XXXXXX";
	int dir;

	(void)state;
	assert_non_null(mkdtemp(path));
	dir = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	assert_true(dir >= 0);
	put_file(dir, "a");
	put_file(dir, "b");
	assert_int_equal(linux_exchange(dir, "a", dir, "b"), 0);
	assert_int_equal(first_byte(dir, "a"), 'b');
	assert_int_equal(first_byte(dir, "b"), 'a');
	assert_int_equal(linux_exchange(dir, "a", dir, "c"), -1);
	assert_int_equal(errno, ENOENT);
	assert_int_equal(linux_rename_new(dir, "a", dir, "b"), -1);
	assert_int_equal(errno, EEXIST);
	assert_int_equal(linux_rename_new(dir, "a", dir, "c"), 0);
	assert_int_equal(first_byte(dir, "a"), 0);
	assert_int_equal(first_byte(dir, "c"), 'b');
	unlinkat(dir, "b", 0);
	unlinkat(dir, "c", 0);
	close(dir);
	assert_int_equal(rmdir(path), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(descriptors_are_closed_with_and_without_close_range),
	    cmocka_unit_test(rename_can_exchange_files_or_refuse_to_replace),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
