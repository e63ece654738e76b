/*
 * proc_life: a process is recognized for as long as it lives, and is never confused with another.
 */
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "os/proc/proc_life.h"

static void name(pid_t pid, char ret[PROC_LIFE_MAX])
{
	struct err e;

	if (proc_life_name(pid, ret, &e) < 0)
		fail_msg("%s", e.msg);
}

static void process_is_alive_until_it_exits(void **state)
{
	char child[PROC_LIFE_MAX];
	char again[PROC_LIFE_MAX];
	struct err e;
	pid_t pid = fork();

	(void)state;
	assert_true(pid >= 0);
	if (pid == 0)
		for (;;)
			pause();
	name(pid, child);
	name(pid, again);
	assert_string_equal(child, again);
	assert_int_equal(proc_life_check(child), PROC_LIVES);
	kill(pid, SIGKILL);
	assert_int_equal(waitpid(pid, NULL, 0), pid);
	assert_int_equal(proc_life_check(child), PROC_HAS_ENDED);
	assert_int_equal(proc_life_name(pid, again, &e), -1);
}

/*
 * Changes one field of this process's identifier from proc_life_name(), and asserts that
 * proc_life_check() returns `wanted`.
 */
static void look_of(size_t part, char by, enum proc_life wanted)
{
	char text[PROC_LIFE_MAX];
	char *p = text;

	name(getpid(), text);
	for (; part > 0; part--)
		p = strchr(p, ':') + 1;
	*p = *p == by ? '1' : by;
	assert_int_equal(proc_life_check(text), wanted);
}

static void a_process_with_another_boot_id_namespace_or_start_time_is_not_seen_alive(void **state)
{
	(void)state;
	look_of(0, '0', PROC_HAS_ENDED);
	look_of(1, '9', PROC_IS_HIDDEN);
	look_of(3, '9', PROC_HAS_ENDED);
	assert_int_equal(proc_life_check(""), PROC_IS_HIDDEN);
	assert_int_equal(proc_life_check("half"), PROC_IS_HIDDEN);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(process_is_alive_until_it_exits),
	    cmocka_unit_test(
		a_process_with_another_boot_id_namespace_or_start_time_is_not_seen_alive),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
