/* proc: the watchdog holds a lease, and stops the command when the lease is lost. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "child.h"
#include "os/wait.h"

enum { KEEPER, OWNER };

static const char ignores_term[] =
    "trap 'echo term' TERM; echo ready; while :; do sleep 0.01; done";

static struct proc_spec open_lease(int ret_pair[2])
{
	assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ret_pair), 0);
	return (struct proc_spec){.own_group = true, .watchdog = true, .lease_fd = ret_pair[OWNER]};
}

static void expect_exit(struct proc *p, int code)
{
	struct err e;

	assert_int_equal(proc_wait(p, NULL, wait_deadline_ms(CHILD_DEADLINE_MS), &e), 1);
	assert_int_equal(p->code, code);
	proc_done(p);
}

static void expect_term_and_then_kill(struct proc_spare_watchdog *spare)
{
	int pair[2], fd;
	struct proc_spec spec = open_lease(pair);
	struct proc p;
	struct err e;

	spec.spare_watchdog = spare;
	fd = child_start_sh(&p, ignores_term, spec);
	child_expect_line(fd, "ready\n");
	assert_int_equal(shutdown(pair[KEEPER], SHUT_WR), 0);
	child_expect_line(fd, "term\n");
	assert_int_equal(proc_wait(&p, NULL, wait_deadline_ms(50), &e), 0);
	close(pair[KEEPER]);
	expect_exit(&p, 137);
	close(pair[OWNER]);
	close(fd);
}

static void a_lost_lease_causes_term_and_then_kill(void **state)
{
	(void)state;
	expect_term_and_then_kill(NULL);
	child_expect_none();
}

static void a_reused_watchdog_drops_the_old_lease_and_enforces_the_new_lease(void **state)
{
	struct proc_spare_watchdog spare = {0};
	int pair[2];
	struct proc_spec spec = open_lease(pair);
	struct proc p;

	(void)state;
	spec.spare_watchdog = &spare;
	close(child_start_sh(&p, "exit 3", spec));
	expect_exit(&p, 3);
	assert_int_not_equal(spare.pid, 0);
	close(pair[OWNER]);
	child_expect_end(pair[KEEPER]); /* The idle watchdog does not hold the old lease. */
	close(pair[KEEPER]);
	expect_term_and_then_kill(&spare);
	assert_int_equal(spare.pid, 0);
	child_expect_none();
}

static void the_lease_descriptor_is_inherited_by_the_watchdog_but_not_the_command(void **state)
{
	int pair[2], fd;
	const struct proc_spec spec = open_lease(pair);
	char script[128];
	struct proc p;
	struct err e;

	(void)state;
	snprintf(script, sizeof(script), "test -e /proc/$$/fd/%d; echo $?; exec sleep 1000",
	         pair[OWNER]);
	fd = child_start_sh(&p, script, spec);
	child_expect_line(fd, "1\n");
	close(pair[OWNER]);
	assert_int_equal(wait_readable(pair[KEEPER], wait_deadline_ms(50), &e), 0);
	proc_done(&p);
	child_expect_end(pair[KEEPER]);
	close(pair[KEEPER]);
	close(fd);
}

static void a_command_does_not_start_after_the_lease_is_lost(void **state)
{
	int pair[2];
	struct proc_spec spec = open_lease(pair);
	struct proc p;
	struct err e;

	(void)state;
	spec.argv = (char *[]){(char[]){"true"}, NULL};
	assert_int_equal(shutdown(pair[KEEPER], SHUT_WR), 0);
	assert_int_equal(proc_start(&p, &spec, &e), -1);
	assert_int_equal(e.code, PROC_LEASE_LOST);
	child_expect_none();
	close(pair[KEEPER]);
	close(pair[OWNER]);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(a_lost_lease_causes_term_and_then_kill),
	    cmocka_unit_test(a_reused_watchdog_drops_the_old_lease_and_enforces_the_new_lease),
	    cmocka_unit_test(the_lease_descriptor_is_inherited_by_the_watchdog_but_not_the_command),
	    cmocka_unit_test(a_command_does_not_start_after_the_lease_is_lost),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
