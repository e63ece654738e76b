/* proc: what a child inherits, and how start errors and exit statuses are reported. */
#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include <cmocka.h>

#include "child.h"
#include "os/wait.h"

static void expect_output(const char *script, struct proc_spec spec, const char *output)
{
	char got[4096];
	struct proc p;
	struct err e;
	int fd = child_start_sh(&p, script, spec);

	child_read_all(fd, got, sizeof(got));
	close(fd);
	assert_int_equal(proc_wait(&p, NULL, WAIT_FOREVER, &e), 1);
	assert_string_equal(got, output);
	proc_done(&p);
}

static void arguments_are_passed_unchanged(void **state)
{
	char *argv[] = {(char[]){"printf"}, (char[]){"%s|"}, (char[]){"a b"}, (char[]){"$HOME"},
	                (char[]){"*"},      (char[]){""},    (char[]){"'"},   NULL};
	char got[256];
	struct proc p;
	struct err e;
	int fd = child_start(&p, (struct proc_spec){.argv = argv});

	(void)state;
	child_read_all(fd, got, sizeof(got));
	close(fd);
	assert_int_equal(proc_wait(&p, NULL, WAIT_FOREVER, &e), 1);
	proc_done(&p);
	assert_string_equal(got, "a b|$HOME|*||'|");
}

static void expect_code(const char *script, int code, int signal)
{
	struct proc p;
	struct err e;
	int fd = child_start_sh(&p, script, (struct proc_spec){0});

	assert_int_equal(proc_wait(&p, NULL, WAIT_FOREVER, &e), 1);
	assert_true(p.ended);
	assert_int_equal(p.code, code);
	assert_int_equal(p.signal, signal);
	assert_int_equal(p.pidfd, -1);
	assert_int_equal(proc_wait(&p, NULL, WAIT_FOREVER, &e), 1);
	proc_done(&p);
	close(fd);
	child_expect_none();
}

static void exit_status_and_signal_are_reported(void **state)
{
	(void)state;
	expect_code("exit 0", 0, 0);
	expect_code("exit 7", 7, 0);
	expect_code("exit 127", 127, 0);
	expect_code("exit 255", 255, 0);
	expect_code("kill -KILL $$", 137, SIGKILL);
	expect_code("kill -TERM $$", 143, SIGTERM);
}

static void exit_status_is_reported_even_if_sigchld_was_ignored(void **state)
{
	(void)state;
	signal(SIGCHLD, SIG_IGN);
	expect_code("exit 7", 7, 0);
}

static void expect_not_started(char *name, int code, int status, const char *msg)
{
	char *argv[] = {name, NULL};
	struct proc_spec spec = {.argv = argv, .watchdog = true, .own_group = true};
	struct proc p;
	struct err e;

	assert_int_equal(proc_start(&p, &spec, &e), -1);
	assert_int_equal(e.code, code);
	assert_string_equal(e.msg, msg);
	assert_int_equal(proc_start_error_status(&e), status);
	proc_done(&p);
	child_expect_none();
}

static void start_failure_is_reported_with_its_cause(void **state)
{
	char file[] = "/tmp/t_proc.XXXXXX";
	int fd = mkstemp(file);
	char msg[256];

	(void)state;
	assert_true(fd >= 0);
	close(fd);
	snprintf(msg, sizeof(msg), "run '%s': Permission denied", file);
	expect_not_started(file, PROC_NOT_EXECUTABLE, 126, msg);
	assert_int_equal(unlink(file), 0);
	snprintf(msg, sizeof(msg), "run '%s': No such file or directory", file);
	expect_not_started(file, PROC_NOT_FOUND, 127, msg);
	expect_not_started((char[]){"no-such-command-anywhere"}, PROC_NOT_FOUND, 127,
	                   "run 'no-such-command-anywhere': No such file or directory");
	expect_not_started((char[]){"/"}, PROC_NOT_EXECUTABLE, 126, "run '/': Permission denied");
	assert_int_equal(proc_start_error_status(&(struct err){.code = EAGAIN}), 71);
}

static void two_descriptors_can_be_passed_to_a_child_with_their_numbers_swapped(void **state)
{
	struct proc p;
	struct err e;
	int a[2];
	int b[2];
	int c[2];
	char got[256];
	char script[256];
	int fd;

	(void)state;
	assert_int_equal(proc_pipe(a, &e), 0);
	assert_int_equal(proc_pipe(b, &e), 0);
	assert_int_equal(proc_pipe(c, &e), 0);
	assert_int_equal(dup2(a[1], 107), 107);
	assert_int_equal(dup2(b[1], 108), 108);
	assert_int_equal(dup2(c[1], 109), 109);
	fd = child_start_sh(
	    &p, "cd /proc/self/fd; echo to-b >107; echo to-a >108; echo to-c >109",
	    (struct proc_spec){.fds = (struct proc_fd[]){{107, 108}, {108, 107}, {109, 109}},
	                       .fd_count = 3});
	close(107);
	close(108);
	close(109);
	child_expect_line(a[0], "to-a\n");
	child_expect_line(b[0], "to-b\n");
	child_expect_line(c[0], "to-c\n");
	assert_int_equal(proc_wait(&p, NULL, WAIT_FOREVER, &e), 1);
	proc_done(&p);
	close(fd);

	/* The child inherits none of these descriptors, whatever their numbers. */
	snprintf(script, sizeof(script),
	         "for n in %d %d %d %d %d %d; do [ -e /proc/$$/fd/$n ] && echo $n; done", a[0],
	         a[1], b[0], b[1], c[0], c[1]);
	fd = child_start_sh(&p, script, (struct proc_spec){.watchdog = true});
	child_read_all(fd, got, sizeof(got));
	assert_string_equal(got, "");
	assert_int_equal(proc_wait(&p, NULL, WAIT_FOREVER, &e), 1);
	proc_done(&p);
	close(fd);
	for (int i = 0; i < 2; i++) {
		close(a[i]);
		close(b[i]);
		close(c[i]);
	}
}

static void environment_is_inherited_with_the_given_changes(void **state)
{
	static const char *const changes[] = {"T_NEW=a b", "T_OLD=new", "T_GONE", "T_EMPTY=", NULL};

	(void)state;
	setenv("T_OLD", "old", 1);
	setenv("T_OLDER", "older", 1);
	setenv("T_GONE", "here", 1);
	expect_output("echo $T_NEW.$T_OLD.$T_OLDER.${T_GONE-unset}.${T_EMPTY-unset}",
	              (struct proc_spec){.env = changes}, "a b.new.older.unset.\n");
	expect_output("echo $T_OLD.$T_GONE", (struct proc_spec){0}, "old.here\n");
}

/* The command is run without sh, because sh clears its signal mask. */
static void expect_mask(const sigset_t *mask, unsigned long blocked)
{
	char *argv[] = {(char[]){"sed"}, (char[]){"-n"}, (char[]){"s/^Sig\\(Blk\\|Ign\\)://p"},
	                (char[]){"/proc/self/status"}, NULL};
	char got[256];
	char *end;
	struct proc p;
	struct err e;
	int fd = child_start(&p, (struct proc_spec){.argv = argv, .mask = mask, .watchdog = true});

	child_read_all(fd, got, sizeof(got));
	close(fd);
	assert_int_equal(proc_wait(&p, NULL, WAIT_FOREVER, &e), 1);
	proc_done(&p);
	assert_int_equal(strtoul(got, &end, 16), blocked);
	assert_false(strtoul(end, NULL, 16) & 1ul << (SIGPIPE - 1));
}

static void a_child_inherits_no_blocked_signal_and_dies_of_sigpipe(void **state)
{
	sigset_t set;
	sigset_t before;

	(void)state;
	sigfillset(&set);
	sigprocmask(SIG_SETMASK, &set, &before);
	signal(SIGPIPE, SIG_IGN);
	expect_mask(NULL, 0);
	sigemptyset(&set);
	sigaddset(&set, SIGHUP);
	expect_mask(&set, 1ul << (SIGHUP - 1));
	signal(SIGPIPE, SIG_DFL);
	sigprocmask(SIG_SETMASK, &before, NULL);
}

static void prepared_command_runs_only_if_it_is_told_to_start(void **state)
{
	char *argv[] = {(char[]){"echo"}, (char[]){"it runs"}, NULL};

	(void)state;
	for (int go = 0; go < 2; go++) {
		char got[256];
		int fds[2];
		struct proc p;
		struct err e;
		struct proc_fd out = {0, 1};
		struct proc_spec spec = {
		    .argv = argv, .fds = &out, .fd_count = 1, .watchdog = true, .own_group = true};

		assert_int_equal(proc_pipe(fds, &e), 0);
		out.from = fds[1];
		assert_int_equal(proc_prepare(&p, &spec, &e), 0);
		if (go == 1) {
			assert_int_equal(proc_launch(&p, &spec, &e), 0);
			assert_int_equal(proc_wait(&p, NULL, WAIT_FOREVER, &e), 1);
		}
		close(fds[1]);
		proc_done(&p);
		child_expect_none();
		child_read_all(fds[0], got, sizeof(got));
		assert_string_equal(got, go == 1 ? "it runs\n" : "");
		close(fds[0]);
	}
}

static void proc_that_never_started_can_be_released(void **state)
{
	struct proc p = {0};

	(void)state;
	proc_signal(&p, SIGKILL);
	proc_done(&p);
	proc_done(&p);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(arguments_are_passed_unchanged),
	    cmocka_unit_test(exit_status_and_signal_are_reported),
	    cmocka_unit_test(exit_status_is_reported_even_if_sigchld_was_ignored),
	    cmocka_unit_test(start_failure_is_reported_with_its_cause),
	    cmocka_unit_test(two_descriptors_can_be_passed_to_a_child_with_their_numbers_swapped),
	    cmocka_unit_test(environment_is_inherited_with_the_given_changes),
	    cmocka_unit_test(a_child_inherits_no_blocked_signal_and_dies_of_sigpipe),
	    cmocka_unit_test(prepared_command_runs_only_if_it_is_told_to_start),
	    cmocka_unit_test(proc_that_never_started_can_be_released),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
