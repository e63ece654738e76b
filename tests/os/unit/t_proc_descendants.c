/*
 * proc: a command's descendants are found by a marker string in their environment, and the watchdog
 * enforces time limits.
 */
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "child.h"
#include "os/clock.h"
#include "os/proc/proc_descendants.h"
#include "os/wait.h"

/* The marker contains our process id, so that two copies of this test leave each other alone. */
static char mark[32], mark_variable[48];
static const char *const env[] = {mark_variable, NULL};

/* Starts a process in its own session, and a second such process that is also orphaned. */
static const char strays[] =
    "setsid sleep 1000 & (setsid sleep 1000 &); echo ready; exec sleep 1000";

static void stop_reaches_processes_that_left_the_group(void **state)
{
	struct proc p;
	struct err e;
	int fd = child_start_sh(
	    &p, strays,
	    (struct proc_spec){
		.own_group = true, .env = env, .mark = mark, .kill_after_ms = CHILD_NEVER_MS});

	(void)state;
	child_expect_line(fd, "ready\n");
	assert_int_equal(proc_stop(&p, &e), 0);
	child_expect_end(fd);
	proc_done(&p);
	close(fd);
	child_expect_none();
}

static void a_signal_reaches_descendants_identified_by_an_environment_variable(void **state)
{
	struct proc p;
	struct err e;
	int fd = child_start_sh(&p, "sleep 1000 & echo ready; wait",
	                        (struct proc_spec){.env = env, .mark = mark});

	(void)state;
	child_expect_line(fd, "ready\n");
	proc_signal(&p, SIGTERM);
	assert_int_equal(proc_wait(&p, NULL, WAIT_FOREVER, &e), 1);
	child_expect_end(fd);
	proc_done(&p);
	close(fd);
}

/* In the middle of execve(2) a process has no environment that can be read. */
static void a_descendant_is_detected_even_while_it_is_in_execve(void **state)
{
	static const char loop[] = "LOOP=exec sh -c \"$LOOP\"";
	const char *changes[] = {env[0], loop, NULL};
	struct proc_descendants r = {.mark = mark};
	int missed = 0;
	struct proc p;
	int fd = child_start_sh(&p, "echo ready; eval \"$LOOP\"",
	                        (struct proc_spec){.env = changes, .mark = mark});

	(void)state;
	child_expect_line(fd, "ready\n");
	for (int i = 0; i < 1000; i++)
		missed += !proc_descendants_alive(&r);
	proc_done(&p);
	close(fd);
	assert_int_equal(missed, 0);
}

static void stop_kills_detached_processes_that_ignore_term(void **state)
{
	struct proc p;
	struct err e;
	int fd = child_start_sh(
	    &p, "setsid sh -c 'trap \"\" TERM; echo ready; exec sleep 1000' & exec sleep 1000",
	    (struct proc_spec){.own_group = true, .env = env, .mark = mark, .kill_after_ms = 50});

	(void)state;
	child_expect_line(fd, "ready\n");
	assert_int_equal(proc_stop(&p, &e), 0);
	child_expect_end(fd);
	proc_done(&p);
	close(fd);
}

#define PIECE 16384 /* the size of each read of the environment */

/* Returns the distance from the end of the inherited variables to the second chunk boundary. */
static size_t next_piece(void)
{
	size_t before = 0;

	for (char **v = environ; *v != NULL; v++)
		before += strlen(*v) + 1;
	return PIECE - before % PIECE + PIECE;
}

/* The environment is read in chunks, and the marker string may span two of them. */
static void a_process_marker_is_found_anywhere_in_a_large_environment(void **state)
{
	char large[3 * PIECE];
	const char *changes[] = {large, NULL};
	size_t end = next_piece();

	(void)state;
	for (size_t at = end - strlen(mark) - 2; at < end + 2; at++) {
		struct proc_descendants r = {.mark = mark};
		char *argv[] = {(char[]){"sleep"}, (char[]){"1000"}, NULL};
		struct proc p;
		int fd;

		memset(large, 'x', at);
		large[1] = '=';
		snprintf(large + at, sizeof(large) - at, "%syy", mark);
		fd = child_start(&p, (struct proc_spec){.argv = argv, .env = changes});
		assert_true(proc_descendants_alive(&r));
		proc_done(&p);
		assert_false(proc_descendants_alive(&r));
		close(fd);
	}
}

/* ---- The watchdog enforces the time limit without help from the wrapper. */

static void watchdog_sends_term_at_the_stop_time(void **state)
{
	struct proc_spec spec = {.own_group = true, .watchdog = true};
	struct proc p;
	struct err e;
	int fd = child_start_sh(&p,
	                        "trap 'echo asked; exit' TERM; echo ready\n"
	                        "while :; do sleep 0.01; done",
	                        spec);
	int64_t now = clock_boot_ns();

	(void)state;
	child_expect_line(fd, "ready\n");
	proc_set_time_limit(&p, now + 20 * CLOCK_NS_PER_MS, now + 3600 * CLOCK_NS_PER_SEC);
	child_expect_line(fd, "asked\n");
	assert_true(clock_boot_ns() >= now + 20 * CLOCK_NS_PER_MS);
	child_expect_end(fd);
	assert_int_equal(proc_wait(&p, NULL, WAIT_FOREVER, &e), 1);
	proc_done(&p);
	close(fd);
	child_expect_none();
}

/* The wrapper may be stopped as soon as the command runs. */
static void watchdog_gets_the_time_limit_before_the_command_runs(void **state)
{
	int64_t now = clock_boot_ns();
	struct proc_spec spec = {.own_group = true,
	                         .watchdog = true,
	                         .stop_ns = now + 20 * CLOCK_NS_PER_MS,
	                         .kill_ns = now + 40 * CLOCK_NS_PER_MS};
	struct proc p;
	struct err e;
	int fd = child_start_sh(&p, "exec sleep 1000", spec);

	(void)state;
	child_expect_end(fd);
	assert_int_equal(proc_wait(&p, NULL, WAIT_FOREVER, &e), 1);
	assert_true(p.signal == SIGTERM || p.signal == SIGKILL);
	proc_done(&p);
	close(fd);
}

static void watchdog_sends_kill_at_the_kill_time(void **state)
{
	struct proc_spec spec = {.own_group = true, .watchdog = true};
	struct proc p;
	struct err e;
	int fd = child_start_sh(&p, "trap '' TERM; echo ready; exec sleep 1000", spec);
	int64_t now = clock_boot_ns();

	(void)state;
	child_expect_line(fd, "ready\n");
	proc_set_time_limit(&p, now + 20 * CLOCK_NS_PER_MS, now + 40 * CLOCK_NS_PER_MS);
	child_expect_end(fd);
	assert_int_equal(proc_wait(&p, NULL, WAIT_FOREVER, &e), 1);
	assert_int_equal(p.signal, SIGKILL);
	proc_done(&p);
	close(fd);
}

static void new_time_limit_replaces_the_old_limit(void **state)
{
	struct proc_spec spec = {.own_group = true, .watchdog = true};
	struct proc p;
	struct err e;
	int fd = child_start_sh(&p, "read x; exit 5", spec);
	int64_t hour = clock_boot_ns() + 3600 * CLOCK_NS_PER_SEC;

	(void)state;
	proc_set_time_limit(&p, hour, hour);
	proc_set_time_limit(&p, INT64_MAX, INT64_MAX);
	assert_int_equal(proc_wait(&p, NULL, WAIT_FOREVER, &e), 1);
	assert_int_equal(p.code, 5);
	proc_done(&p);
	close(fd);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(stop_reaches_processes_that_left_the_group),
	    cmocka_unit_test(a_signal_reaches_descendants_identified_by_an_environment_variable),
	    cmocka_unit_test(a_descendant_is_detected_even_while_it_is_in_execve),
	    cmocka_unit_test(stop_kills_detached_processes_that_ignore_term),
	    cmocka_unit_test(a_process_marker_is_found_anywhere_in_a_large_environment),
	    cmocka_unit_test(watchdog_sends_term_at_the_stop_time),
	    cmocka_unit_test(watchdog_gets_the_time_limit_before_the_command_runs),
	    cmocka_unit_test(watchdog_sends_kill_at_the_kill_time),
	    cmocka_unit_test(new_time_limit_replaces_the_old_limit),
	};

	snprintf(mark, sizeof(mark), "3f9a1c5b%08x", (unsigned)getpid());
	snprintf(mark_variable, sizeof(mark_variable), "TEST_MARK=%s", mark);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
