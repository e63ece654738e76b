/* lock_holder: finds the process that holds a lock, and whether it is stopped or frozen. */
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include <fcntl.h>

#include "os/file.h"
#include "os/proc/cgroup.h"
#include "os/proc/lock_holder.h"
#include "place.h"

/* The child locks the byte and runs until it is killed. */
[[noreturn]] static void hold_byte(int dir, off_t byte, int told)
{
	int fd = place_file(dir, "lock");
	struct err e;

	if (file_lock(fd, byte, FILE_LOCK_EXCLUSIVE, 0, &e) == 0)
		(void)!write(told, "x", 1);
	for (;;)
		pause();
}

struct holder_start {
	int dir, told;
	off_t byte;
};

static void run_holder(const void *arg)
{
	const struct holder_start *start = arg;

	hold_byte(start->dir, start->byte, start->told);
}

static pid_t start_holder(struct cgroup *c, int dir, off_t byte)
{
	int told[2];
	pid_t pid;
	char x;

	assert_int_equal(pipe(told), 0);
	pid = cgroup_spawn(c != NULL ? c : &CGROUP_NONE, run_holder,
	                   &(struct holder_start){dir, told[1], byte}, false);
	assert_true(pid >= 0);
	close(told[1]);
	assert_int_equal(read(told[0], &x, 1), 1);
	close(told[0]);
	return pid;
}

static void stop_holder(pid_t pid)
{
	assert_int_equal(kill(pid, SIGKILL), 0);
	assert_int_equal(waitpid(pid, NULL, 0), pid);
}

static void holder_is_found_and_reported_as_running_or_stopped(void **state)
{
	int fd = place_file(place_dir(state), "lock");
	pid_t pid = start_holder(NULL, place_dir(state), 7);
	struct lock_holder h;

	lock_holder_find(fd, 7, &h);
	assert_int_equal(h.pid, pid);
	assert_non_null(strstr(h.name, "lock_holder"));
	assert_int_equal(h.state, HOLDER_RUNS);
	lock_holder_find(fd, 6, &h);
	assert_int_equal(h.pid, 0);
	lock_holder_find(fd, 8, &h);
	assert_int_equal(h.pid, 0);

	assert_int_equal(kill(pid, SIGSTOP), 0);
	assert_int_equal(waitpid(pid, NULL, WUNTRACED), pid);
	lock_holder_find(fd, 7, &h);
	assert_int_equal(h.pid, pid);
	assert_int_equal(h.state, HOLDER_STOPPED);
	stop_holder(pid);
	lock_holder_find(fd, 7, &h);
	assert_int_equal(h.pid, 0);
	close(fd);
}

static void freeze(const struct cgroup *c, const char *on)
{
	struct err e;
	int fd = file_open(&io_os, c->dir, "cgroup.freeze", O_WRONLY, 0, &e);

	assert_true(fd >= 0);
	assert_int_equal(write(fd, on, 1), 1);
	close(fd);
}

static void lock_holder_in_a_frozen_cgroup_is_reported_as_frozen(void **state)
{
	struct cgroup c = CGROUP_NONE;
	struct lock_holder h;
	struct err e;
	pid_t pid;
	int fd;

	if (cgroup_find(&c, "holder", &e) < 0 || cgroup_make(&c, &e) < 0) {
		print_message("no control group can be made here: %s\n", e.msg);
		cgroup_close(&c);
		skip();
	}
	fd = place_file(place_dir(state), "lock");
	pid = start_holder(&c, place_dir(state), 0);
	freeze(&c, "1");
	do
		lock_holder_find(fd, 0, &h);
	while (h.state == HOLDER_RUNS);
	assert_int_equal(h.pid, pid);
	assert_int_equal(h.state, HOLDER_FROZEN);
	freeze(&c, "0");
	stop_holder(pid);
	cgroup_close(&c);
	close(fd);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test_setup_teardown(holder_is_found_and_reported_as_running_or_stopped,
	                                    place_open, place_close),
	    cmocka_unit_test_setup_teardown(lock_holder_in_a_frozen_cgroup_is_reported_as_frozen,
	                                    place_open, place_close),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
