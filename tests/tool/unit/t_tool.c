/* tool: exit statuses, standard streams, messages, the default state directory. */
#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include <cmocka.h>

#include "shell.h"
#include "tool/exit_status.h"
#include "tool/tool.h"
#include "toy_tool.h"

static void output_is_complete_and_in_order(void **state)
{
	(void)state;
	shell_expect("$TOY misc lots 100000 | cksum; seq 100000 -1 1 | cksum", 0, NULL, NULL);
	shell_expect("test \"$($TOY misc lots 100000 | cksum)\" = \"$(seq 100000 -1 1 | cksum)\"",
	             0, "", "");
	shell_expect("test \"$($TOY misc huge | wc -c)\" -eq 1048578", 0, "", "");
	shell_expect("$TOY misc huge | tr -d x", 0, "<>", "");
}

static void full_disk_prints_an_error_and_exits_with_74(void **state)
{
	static const char lost[] = "toy: write to standard output: No space left on device\n";

	(void)state;
	shell_expect("$TOY --help >/dev/full", 74, "", lost);
	shell_expect("$TOY --version >/dev/full", 74, "", lost);
	shell_expect("$TOY --completion bash >/dev/full", 74, "", lost);
	shell_expect("$TOY add --help >/dev/full", 74, "", lost);
	shell_expect("$TOY list >/dev/full", 1, "", ""); /* nothing to print */
	shell_expect("$TOY list a >/dev/full", 74, "", lost);
	shell_expect("$TOY misc huge >/dev/full", 74, "", lost);
}

static void a_closed_stdout_fails_only_when_there_is_something_to_print(void **state)
{
	static const char lost[] = "toy: write to standard output: Bad file descriptor\n";

	(void)state;
	shell_expect("$TOY list a >&-", 74, "", lost);
	shell_expect("$TOY list >&-", 1, "", "");
}

static void reading_a_closed_stdin_is_an_error_and_not_empty_input(void **state)
{
	(void)state;
	shell_expect("$TOY misc read <&-", 74, "",
	             "toy: read standard input: Bad file descriptor\n");
	shell_expect("$TOY misc read </dev/null", 0, "", "");
	shell_expect("$TOY list a <&- 2>&-", 1, "operand a\n", "");
	shell_expect("$TOY list a <&- >&- 2>&-", 74, "", "");
}

static void closed_pipe_ends_a_tool_quietly_with_sigpipe(void **state)
{
	(void)state;
	/* A tool must die from SIGPIPE even if its parent ignores the signal, unlike yes(1). */
	shell_expect("trap '' PIPE; { $TOY misc lots 1000000; echo $? >&2; } | head -n 1", 0,
	             "1000000\n", "141\n");
}

/* Reads from a pipe only when it is full, so that the writer gets EAGAIN.  Exits with 0 at EOF. */
static pid_t start_slow_reader(int from, int other_end, size_t want)
{
	static const struct timespec ms = {.tv_nsec = 1000000};
	int full = fcntl(from, F_GETPIPE_SZ) - 8192; /* a short write occupies a whole page */
	static char block[1 << 20];
	size_t got = 0;
	ssize_t n = 1;
	pid_t pid = fork();

	assert_true(pid >= 0);
	if (pid > 0)
		return pid;
	alarm(SHELL_DEADLINE_S);
	close(other_end);
	while (n > 0) {
		int ready = 0;

		while (ready < full && want - got > (size_t)full) {
			nanosleep(&ms, NULL);
			ioctl(from, FIONREAD, &ready);
		}
		n = read(from, block, sizeof(block));
		got += n > 0 ? (size_t)n : 0;
	}
	_exit(got == want ? 0 : 1);
}

static void large_output_to_a_non_blocking_stdout_arrives_complete(void **state)
{
	char script[64];
	int status;
	pid_t pid;
	int fd[2];

	(void)state;
	assert_int_equal(pipe(fd), 0); /* the script inherits the write end */
	assert_int_equal(fcntl(fd[1], F_SETFL, O_NONBLOCK), 0);
	pid = start_slow_reader(fd[0], fd[1], ((size_t)1 << 20) + 2);
	close(fd[0]);
	snprintf(script, sizeof(script), "$TOY misc huge >&%d", fd[1]);
	shell_expect(script, 0, "", "");
	close(fd[1]);
	assert_int_equal(waitpid(pid, &status, 0), pid);
	assert_int_equal(status, 0);
}

static void fatal_error_flushes_stdout_first(void **state)
{
	(void)state;
	shell_expect("$TOY misc die 2>&1", 74, "printed before\ntoy: reading?of 'x'?failed\n", "");
	shell_expect("$TOY misc die >/dev/full", 74, "",
	             "toy: write to standard output: No space left on device\n"
	             "toy: reading?of 'x'?failed\n");
}

static void fatal_error_keeps_its_status_when_stdout_is_a_closed_pipe(void **state)
{
	(void)state;
	shell_expect("mkfifo_dir=$(mktemp -d) && mkfifo $mkfifo_dir/p && exec 3<>$mkfifo_dir/p &&\n"
	             "exec 4>$mkfifo_dir/p && exec 3<&- && rm -r $mkfifo_dir && $TOY misc die >&4",
	             74, "", "toy: reading?of 'x'?failed\n");
}

static void a_death_by_signal_flushes_stdout_first(void **state)
{
	(void)state;
	shell_expect("$TOY misc signal; echo $?", 0, "printed before\n143\n", NULL);
}

static void warning_is_one_sanitized_line(void **state)
{
	struct shell s;

	(void)state;
	shell_expect("$TOY misc warn \"$(printf 'a\\nb\\033[1m\\302\\233c\\303\\251')\"", 0, "",
	             "toy: a?b?[1m?c\303\251\n{\"a\":\"\t\"}\n");
	s = shell_run("$TOY misc warn \"$(printf '%5000d' 7)\"");
	assert_int_equal(strcspn(s.err, "\n"), TOOL_LINE_MAX - 2);
	assert_memory_equal(s.err + TOOL_LINE_MAX - 5, "...\n", 4);
	shell_done(&s);
}

static void colours_are_used_only_on_a_capable_terminal_without_no_color(void **state)
{
	(void)state;
	shell_expect("$TOY misc terminal", 0, "0 0\n", "");
	if (!shell_has_terminals())
		skip();
	shell_expect(
	    "TERM=xterm script -qec '$TOY misc terminal' /dev/null </dev/null | tr -d '\\r'", 0,
	    "1 1\n", NULL);
	shell_expect(
	    "NO_COLOR=1 TERM=xterm script -qec '$TOY misc terminal' /dev/null </dev/null | "
	    "tr -d '\\r'",
	    0, "1 0\n", NULL);
	shell_expect("NO_COLOR= TERM=dumb script -qec '$TOY misc terminal' /dev/null </dev/null | "
	             "tr -d '\\r'",
	             0, "1 0\n", NULL);
}

static void progress_is_shown_only_on_a_terminal(void **state)
{
	(void)state;
	shell_expect("$TOY misc progress", 0, "", "toy: said\n");
	if (!shell_has_terminals())
		skip();
	shell_expect("script -qec '$TOY misc progress' /dev/null </dev/null | "
	             "tr '\\r\\033' '\\n\\n' | grep -v '^$' | uniq",
	             0, "[Ktoy: work: 70 of 100 steps, 70%\n[Ktoy: said\n", NULL);
}

static void errno_values_map_to_sysexits_statuses(void **state)
{
	static const struct {
		int code;
		int status;
	} cases[] = {
	    {EBADMSG, TOOL_DATA},  {ENOENT, TOOL_NOINPUT},  {ECONNREFUSED, TOOL_UNAVAILABLE},
	    {ENOSPC, TOOL_IOERR},  {EROFS, TOOL_CANTCREAT}, {ETIMEDOUT, TOOL_TEMPFAIL},
	    {EACCES, TOOL_NOPERM}, {ENOMEM, TOOL_OSERR},    {EOPNOTSUPP, TOOL_CONFIG},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++)
		assert_int_equal(tool_status_of(&(struct err){.code = cases[i].code}),
		                 cases[i].status);
}

static void custom_status_table_overrides_the_default(void **state)
{
	static const struct error_status some[] = {{1000, 8}, {ENOENT, TOOL_CANTCREAT}, {0}};
	static const struct error_status all[] = {{1000, 8}, {0, TOOL_IOERR}};

	(void)state;
	assert_int_equal(error_status(&(struct err){.code = 1000}, some), 8);
	assert_int_equal(error_status(&(struct err){.code = ENOENT}, some), TOOL_CANTCREAT);
	assert_int_equal(error_status(&(struct err){.code = EACCES}, some), TOOL_NOPERM);
	assert_int_equal(error_status(&(struct err){.code = 1001}, some), TOOL_OSERR);
	assert_int_equal(error_status(&(struct err){.code = 1000}, all), 8);
	assert_int_equal(error_status(&(struct err){.code = EACCES}, all), TOOL_IOERR);
	tool_set_statuses(some);
	assert_int_equal(tool_status_of(&(struct err){.code = 1000}), 8);
	tool_set_statuses(NULL);
	assert_int_equal(tool_status_of(&(struct err){.code = 1000}), TOOL_OSERR);
}

static void store_must_be_of_a_kind_that_the_tool_supports(void **state)
{
	(void)state;
	shell_expect("unset TOY_STORE; $TOY misc store", 0, "unix unix:toy.sock default\n", "");
	shell_expect("TOY_STORE=dir $TOY misc store", 0, "file dir\n", "");
	shell_expect("TOY_STORE=dir $TOY misc store unix:x", 0, "unix unix:x\n", "");
	shell_expect("$TOY misc store redis://h", 78, "",
	             "toy: store 'redis://h': a store of type 'redis' is not supported; use "
	             "a directory, "
	             "http://HOST:PORT, https://HOST:PORT or unix:PATH\n");
}

static void state_directory_comes_from_systemd_or_depends_on_the_user(void **state)
{
	struct buf b = {0};
	struct err e;

	(void)state;
	setenv("STATE_DIRECTORY", "/var/lib/one:/var/lib/two", 1);
	assert_int_equal(tool_state_dir("toy", &b, &e), 0);
	assert_string_equal(b.data, "/var/lib/one");
	unsetenv("STATE_DIRECTORY");
	setenv("XDG_STATE_HOME", "/x/state", 1);
	setenv("HOME", "/home/u", 1);
	assert_int_equal(tool_state_dir("toy", &b, &e), 0);
	assert_string_equal(b.data, geteuid() == 0 ? "/var/lib/shoal/toy" : "/x/state/shoal/toy");
	unsetenv("XDG_STATE_HOME");
	buf_done(&b);
}

static void user_state_is_under_the_home_directory(void **state)
{
	(void)state;
	if (geteuid() != 0)
		skip(); /* only root can switch to another user */
	shell_expect(
	    "d=$(mktemp -d) && cp \"$TOY\" $d/toy && chmod 755 $d && chmod 777 $d || exit 9\n"
	    "as_user() { setpriv --reuid 65534 --clear-groups env \"$@\" $d/toy misc state; }\n"
	    "as_user HOME=$d | sed \"s,$d,D,\"\n"
	    "stat -c '%a %U' $d/.local $d/.local/state/shoal\n"
	    "as_user HOME=$d XDG_STATE_HOME=$d/x | sed \"s,$d,D,\"\n"
	    "as_user HOME=$d XDG_STATE_HOME=relative | sed \"s,$d,D,\"\n"
	    "as_user HOME= XDG_STATE_HOME= 2>&1\n"
	    "rm -r $d",
	    0,
	    "D/.local/state/shoal/toy\n700 nobody\n700 nobody\nD/x/shoal/toy\n"
	    "D/.local/state/shoal/toy\n"
	    "toy: no default state directory: HOME is not set; name a directory, or set "
	    "STATE_DIRECTORY\n",
	    "");
}

static void make_parents_creates_all_directories_except_the_last_component(void **state)
{
	char dir[] = "/tmp/t_tool.XXXXXX";
	char path[128];
	struct stat st;
	struct err e;

	(void)state;
	assert_non_null(mkdtemp(dir));
	snprintf(path, sizeof(path), "%s/a//b/c", dir);
	assert_int_equal(tool_make_parents(path, &e), 0);
	assert_int_equal(tool_make_parents(path, &e), 0);
	assert_int_equal(stat(path, &st), -1);
	snprintf(path, sizeof(path), "%s/a/b", dir);
	assert_int_equal(stat(path, &st), 0);
	assert_int_equal(tool_make_parents("alone", &e), 0);
	assert_int_equal(tool_make_parents("", &e), 0);
	assert_int_equal(tool_make_parents("/proc/none/x", &e), -1);
	assert_string_equal(e.msg, "create '/proc/none': No such file or directory");
	assert_int_equal(rmdir(path), 0);
	*strrchr(path, '/') = '\0';
	assert_int_equal(rmdir(path), 0);
	assert_int_equal(rmdir(dir), 0);
}

int main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(output_is_complete_and_in_order),
	    cmocka_unit_test(full_disk_prints_an_error_and_exits_with_74),
	    cmocka_unit_test(a_closed_stdout_fails_only_when_there_is_something_to_print),
	    cmocka_unit_test(reading_a_closed_stdin_is_an_error_and_not_empty_input),
	    cmocka_unit_test(closed_pipe_ends_a_tool_quietly_with_sigpipe),
	    cmocka_unit_test(large_output_to_a_non_blocking_stdout_arrives_complete),
	    cmocka_unit_test(fatal_error_flushes_stdout_first),
	    cmocka_unit_test(fatal_error_keeps_its_status_when_stdout_is_a_closed_pipe),
	    cmocka_unit_test(a_death_by_signal_flushes_stdout_first),
	    cmocka_unit_test(warning_is_one_sanitized_line),
	    cmocka_unit_test(colours_are_used_only_on_a_capable_terminal_without_no_color),
	    cmocka_unit_test(progress_is_shown_only_on_a_terminal),
	    cmocka_unit_test(errno_values_map_to_sysexits_statuses),
	    cmocka_unit_test(custom_status_table_overrides_the_default),
	    cmocka_unit_test(store_must_be_of_a_kind_that_the_tool_supports),
	    cmocka_unit_test(state_directory_comes_from_systemd_or_depends_on_the_user),
	    cmocka_unit_test(user_state_is_under_the_home_directory),
	    cmocka_unit_test(make_parents_creates_all_directories_except_the_last_component),
	};

	if (toy_wanted())
		return toy_main(argc, argv);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
