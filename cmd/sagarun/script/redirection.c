/*
 * A loop, a function and a whole script share their input with the shell.  Other parents, such as
 * cron and sshd, give input to every command.  All of these are accepted.
 */
#include "script/redirection.h"

#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "os/proc/proc_fs.h"
#include "os/proc/proc_shell.h"
#include "os/proc/proc_stat.h"
#include "os/proc/watched_pipe.h"
#include "os/wait.h"
#include "tool/out.h"

#define SAVED_FD_FIRST  10 /* A shell keeps its own descriptors from this number on. */
#define SAVED_FD_LAST   19
#define WRITER_START_MS 1000

/* The first pattern that matches a command line decides.  A '!' marks an exception. */
static const char *const printers[] = {"!sed* -i*",
                                       "!sed* -[Enrsz]i*",
                                       "!sed* --in-place*",
                                       "cat *",
                                       "*zcat *",
                                       "zstdcat *",
                                       "echo *",
                                       "printf *",
                                       "jq *",
                                       "sed *",
                                       "grep *",
                                       "head *",
                                       "tail *",
                                       "base64 *",
                                       "git show *",
                                       "g*zip -c*",
                                       "g*zip -[dk]c *",
                                       "g*zip * -c *",
                                       "xz -[cd][cd] *",
                                       NULL};
static const char *const readers[] = {"!psql* -*[cf] [!-]*",
                                      "!psql* -[cf][! ]*",
                                      "!psql* --[cf]*",
                                      "!mysql* -*e*",
                                      "!sqlite3 [!-]* ?*",
                                      "!sqlite3 -* * ?*",
                                      "sqlite3 *",
                                      "python* - *",
                                      "psql *",
                                      "mysql *",
                                      "cat ",
                                      "tee *",
                                      "sh ",
                                      "bash ",
                                      "* -f - *",
                                      NULL};

static bool matches_command(const char *const *patterns, char *const *command)
{
	const char *slash = strrchr(command[0], '/');
	struct buf line = {0};

	buf_printf(&line, "%s ", slash != NULL ? slash + 1 : command[0]);
	while (*++command != NULL)
		buf_printf(&line, "%s ", *command);
	buf_add_char(&line, '\0');
	out_check_memory(&line);
	while (*patterns != NULL && fnmatch(*patterns + (**patterns == '!'), line.data, 0) != 0)
		patterns++;
	buf_done(&line);
	return *patterns != NULL && **patterns != '!';
}

static bool is_same_file(int fd, const struct stat *other)
{
	struct stat st;

	return fstat(fd, &st) == 0 && st.st_dev == other->st_dev && st.st_ino == other->st_ino;
}

/* A wrapper such as timeout or dlock passes on its input, and has this program as an argument. */
static bool is_wrapper(pid_t pid)
{
	struct buf words = {0};
	bool has_program = false;
	struct stat st;

	if (proc_is_shell(pid) || stat(proc_fd_path(pid, STDIN_FILENO).text, &st) < 0 ||
	    !is_same_file(STDIN_FILENO, &st))
		return false;
	(void)proc_read_file(pid, "cmdline", &words);
	if (words.len > 0)
		has_program = memmem(words.data, words.len, "\0sagarun", sizeof("\0sagarun"));
	buf_done(&words);
	return has_program;
}

static pid_t find_caller(void)
{
	pid_t pid = getppid();

	while (is_wrapper(pid))
		pid = proc_parent(pid);
	return pid;
}

/* Returns the mode of the descriptor's link, which shows how it was opened, or 0. */
static mode_t stat_parent_fd(int fd, struct stat *ret)
{
	const struct proc_path path = proc_fd_path(find_caller(), fd);
	struct stat link;

	return stat(path.text, ret) == 0 && lstat(path.text, &link) == 0 ? link.st_mode : 0;
}

/* Returns true if the parent process has the same file on this descriptor. */
static bool is_inherited(int fd)
{
	struct stat st;

	return stat_parent_fd(fd, &st) == 0 || is_same_file(fd, &st);
}

/* These shells redirect their own descriptors for a simple command, as for a loop or a block. */
static bool is_parent_dash(void)
{
	char path[PATH_MAX] = "";

	return readlink(proc_path(find_caller(), "exe").text, path, sizeof(path) - 1) > 0 &&
	       (fnmatch("*/dash", path, 0) == 0 || fnmatch("*/busybox", path, 0) == 0);
}

/*
 * Returns true if the shell will restore the descriptor, which it does not after `exec <FILE` or
 * for the input of the whole script.  A readable regular file may be the script itself.  A terminal
 * or a socket was the input only if the outputs still have it.
 */
static bool has_saved_fd(int own_fd)
{
	for (int fd = SAVED_FD_FIRST; fd <= SAVED_FD_LAST; fd++) {
		struct stat st;
		const mode_t mode = stat_parent_fd(fd, &st);
		const bool is_output = (mode & S_IWUSR) != 0;

		if (mode == 0 || is_same_file(fd, &st)) /* A saved descriptor is not inherited. */
			continue;
		if (own_fd == STDOUT_FILENO && is_output)
			return is_parent_dash();
		if (own_fd == STDIN_FILENO && (mode & S_IRUSR) != 0 && !S_ISREG(st.st_mode) &&
		    (!is_output || !(isatty(STDOUT_FILENO) || isatty(STDERR_FILENO)) ||
		     (is_same_file(STDOUT_FILENO, &st) && is_same_file(STDERR_FILENO, &st))))
			return true;
	}
	return false;
}

bool redirection_may_have_input(void)
{
	struct stat st;

	if (fstat(STDIN_FILENO, &st) < 0)
		return false;
	if (S_ISREG(st.st_mode) || S_ISBLK(st.st_mode))
		return pread(STDIN_FILENO, &(char){0}, 1, lseek(STDIN_FILENO, 0, SEEK_CUR)) == 1;
	return (S_ISFIFO(st.st_mode) || S_ISSOCK(st.st_mode)) && !pipe_has_ended(STDIN_FILENO);
}

bool redirection_has_input(char *const *command)
{
	struct stat st;
	bool is_own;

	if (fstat(STDIN_FILENO, &st) < 0 || !(S_ISREG(st.st_mode) || S_ISFIFO(st.st_mode)))
		return false;
	/* A command that a consumer queues would never get its events. */
	if (!proc_is_shell(find_caller()))
		return command != NULL && proc_has_name(find_caller(), "evlog");
	/* Only the command shows whether the input of a function is its own or that of a loop. */
	is_own =
	    !is_inherited(STDIN_FILENO) || (command != NULL && matches_command(readers, command));
	/* A loop has read from its file before it calls a command. */
	if (S_ISREG(st.st_mode))
		return st.st_size > 0 && lseek(STDIN_FILENO, 0, SEEK_CUR) == 0 &&
		       (is_own || has_saved_fd(STDIN_FILENO));
	if (!is_own)
		return false;
	/* GitLab runs a script as `: | eval SCRIPT`, whose last command may replace the shell. */
	(void)wait_readable(STDIN_FILENO, wait_deadline_ms(WRITER_START_MS), &(struct err){0});
	return !pipe_has_ended(STDIN_FILENO);
}

bool redirection_has_own_input(void)
{
	return !is_inherited(STDIN_FILENO) && redirection_has_input(NULL);
}

/*
 * The last command of a redirected subshell looks like a redirected command, so the program must be
 * known too.  A file or pipe that also receives standard error is a log.
 */
bool redirection_has_output(char *const *command)
{
	struct stat st;

	if (!matches_command(printers, command) || fstat(STDOUT_FILENO, &st) < 0 ||
	    !(S_ISREG(st.st_mode) || S_ISFIFO(st.st_mode)) || is_same_file(STDERR_FILENO, &st) ||
	    !proc_is_shell(find_caller()))
		return false;
	return !is_inherited(STDOUT_FILENO) ||
	       (S_ISREG(st.st_mode) && st.st_size == 0 && has_saved_fd(STDOUT_FILENO));
}
