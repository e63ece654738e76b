/* pipe_lock: writers take turns, and a stalled holder does not block other writers forever. */
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "os/lock/pipe_lock.h"

/* Returns whether another process may write after `failures` failed attempts. */
static bool may_other_write(int fd, int failures)
{
	const pid_t pid = fork();
	int status;

	if (pid == 0)
		_exit(pipe_lock_try(&(struct pipe_lock){.failures = failures}, fd));
	assert_int_equal(waitpid(pid, &status, 0), pid);
	return WEXITSTATUS(status) == 1;
}

static void other_writers_wait_for_a_locked_pipe_for_a_limited_number_of_retries(void **state)
{
	struct pipe_lock lock = {0};
	int ends[2];

	(void)state;
	assert_int_equal(pipe2(ends, O_CLOEXEC), 0);
	assert_true(pipe_lock_try(&lock, ends[1]));
	assert_false(may_other_write(ends[1], 0));
	assert_true(may_other_write(ends[1], PIPE_LOCK_FAILURES_MAX));
	pipe_lock_release(&lock, ends[1]);
	assert_true(may_other_write(ends[1], 0));
	close(ends[0]);
	close(ends[1]);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(other_writers_wait_for_a_locked_pipe_for_a_limited_number_of_retries),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
