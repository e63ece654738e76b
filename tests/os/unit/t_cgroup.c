/* cgroup: finding the path of our control group, and using a real group if we may create it. */
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "os/proc/cgroup.h"
#include "os/proc/cgroup_path.h"
#include "os/wait.h"

#define MOUNT(root, at, type) "31 24 0:27 " root " " at " rw,nosuid shared:9 - " type " cgroup rw\n"

static void check(const char *cgroup, const char *mounts, const char *want)
{
	struct buf path = {0};
	bool found = cgroup_path_find(span_str(cgroup), span_str(mounts), &path);

	assert_int_equal(found, want != NULL);
	if (want != NULL)
		assert_string_equal(path.data, want);
	buf_done(&path);
}

static void path_is_the_mount_point_plus_our_group(void **state)
{
	static const char usual[] = MOUNT("/", "/", "ext4") MOUNT("/", "/sys/fs/cgroup", "cgroup2");

	(void)state;
	check("0::/\n", usual, "/sys/fs/cgroup");
	check("0::/user.slice/a\n", usual, "/sys/fs/cgroup/user.slice/a");
	check("4:memory:/x\n0::/b\n", MOUNT("/", "/sys/fs/cgroup/unified", "cgroup2"),
	      "/sys/fs/cgroup/unified/b");
	check("0::/a", MOUNT("/", "/with\\040space\\134", "cgroup2"), "/with space\\/a");
	check("0::/a\n", MOUNT("/", "/odd\\04", "cgroup2"), "/odd\\04/a");
}

static void a_cgroup_mount_is_used_only_if_its_root_contains_our_cgroup(void **state)
{
	(void)state;
	check("0::/a/b/c\n", MOUNT("/a/b", "/m", "cgroup2"), "/m/c");
	check("0::/a/b\n", MOUNT("/a/b", "/m", "cgroup2"), "/m");
	check("0::/a/bc\n", MOUNT("/a/b", "/m", "cgroup2"), NULL);
	check("0::/a/bc\n", MOUNT("/a/b", "/m", "cgroup2") MOUNT("/", "/n", "cgroup2"), "/n/a/bc");
}

static void no_path_is_found_without_a_usable_cgroup2_mount(void **state)
{
	(void)state;
	check("", "", NULL);
	check("0::/a\n", "", NULL);
	check("0::/a\n", MOUNT("/", "/m", "cgroup"), NULL);
	check("4:memory:/x\n", MOUNT("/", "/m", "cgroup2"), NULL);
	check("0::/../a\n", MOUNT("/", "/m", "cgroup2"), NULL);
	check("0::/a\n", " - cgroup2 \n1 2 - cgroup2 x", NULL);
}

static void run_strays(const void *told)
{
	setsid();
	if (fork() == 0) {
		prctl(PR_SET_PDEATHSIG, SIGKILL);
		setsid();
	}
	if (write(*(const int *)told, "x", 1) == 1)
		for (;;)
			pause();
	_exit(1);
}

static void pause_forever(const void *arg)
{
	(void)arg;
	prctl(PR_SET_PDEATHSIG, SIGKILL);
	for (;;)
		pause();
}

/* Starts a child and a grandchild in the group.  Each starts its own session. */
static pid_t start_strays(struct cgroup *c, int told[2])
{
	pid_t pid = cgroup_spawn(c, run_strays, &told[1], false);

	return pid;
}

static void check_members(const struct cgroup *c, pid_t pid)
{
	struct buf members = {0};

	cgroup_members(c, &members);
	assert_true(cgroup_has(&members, pid));
	assert_false(cgroup_has(&members, getpid()));
	assert_false(cgroup_has(&members, 0));
	buf_done(&members);
}

static void all_processes_forked_in_the_group_are_signalled_and_killed(void **state)
{
	struct cgroup c;
	int told[2];
	char two[2];
	struct err e;
	pid_t pid;

	(void)state;
	if (cgroup_find(&c, "test", &e) < 0 || cgroup_make(&c, &e) < 0) {
		print_message("# by design: %s\n", e.msg);
		skip();
	}
	assert_false(cgroup_is_populated(&c));
	assert_int_equal(pipe(told), 0);
	pid = start_strays(&c, told);
	assert_true(pid > 0);
	for (size_t got = 0; got < sizeof(two); got++)
		assert_int_equal(read(told[0], two, 1), 1);
	assert_true(cgroup_is_populated(&c));
	check_members(&c, pid);
	cgroup_kill(&c);
	while (cgroup_is_populated(&c))
		assert_int_equal(wait_ready(NULL, 0, wait_deadline_ms(1), &e), 0);
	assert_int_equal(waitpid(pid, NULL, 0), pid);
	cgroup_close(&c);
	assert_int_equal(c.dir, -1);
	close(told[0]);
	close(told[1]);
}

static void cgroup_spawn_recreates_an_empty_cgroup_that_a_cleanup_has_removed(void **state)
{
	struct cgroup used, other;
	struct err e;
	pid_t pid;

	(void)state;
	if (cgroup_find(&used, "test", &e) < 0 || cgroup_make(&used, &e) < 0) {
		print_message("# by design: %s\n", e.msg);
		skip();
	}
	assert_int_equal(cgroup_find(&other, "test-other", &e), 0);
	assert_int_equal(cgroup_make(&other, &e), 0);
	cgroup_sweep(&other);
	cgroup_close(&other);
	pid = cgroup_spawn(&used, pause_forever, NULL, false);
	assert_true(pid > 0);
	check_members(&used, pid);
	cgroup_kill(&used);
	assert_int_equal(waitpid(pid, NULL, 0), pid);
	cgroup_close(&used);
}

static void remaining_processes_survive_closing_the_group(void **state)
{
	struct cgroup c;
	int told[2];
	char two[2];
	struct err e;
	pid_t pid;

	(void)state;
	if (cgroup_find(&c, "test", &e) < 0 || cgroup_make(&c, &e) < 0) {
		print_message("# by design: %s\n", e.msg);
		skip();
	}
	assert_int_equal(pipe(told), 0);
	pid = start_strays(&c, told);
	for (size_t got = 0; got < sizeof(two); got++)
		assert_int_equal(read(told[0], two, 1), 1);
	cgroup_close(&c);
	assert_int_equal(waitpid(pid, NULL, WNOHANG), 0);
	assert_int_equal(cgroup_find(&c, "test", &e), 0);
	assert_int_equal(cgroup_make(&c, &e), 0); /* the name is free again */
	cgroup_close(&c);
	kill(pid, SIGKILL);
	waitpid(pid, NULL, 0);
	close(told[0]);
	close(told[1]);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(path_is_the_mount_point_plus_our_group),
	    cmocka_unit_test(a_cgroup_mount_is_used_only_if_its_root_contains_our_cgroup),
	    cmocka_unit_test(no_path_is_found_without_a_usable_cgroup2_mount),
	    cmocka_unit_test(all_processes_forked_in_the_group_are_signalled_and_killed),
	    cmocka_unit_test(cgroup_spawn_recreates_an_empty_cgroup_that_a_cleanup_has_removed),
	    cmocka_unit_test(remaining_processes_survive_closing_the_group),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
