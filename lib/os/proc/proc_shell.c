#include "os/proc/proc_shell.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/count.h"
#include "os/file.h"
#include "os/proc/proc_stat.h"

#define ANCESTORS_MAX 32

#define FORKED_WITHOUT_EXEC 0x40 /* PF_FORKNOEXEC of the kernel */

/*
 * Returns true if the process was forked from its current parent and has not called exec.  Equal
 * stack addresses show that the parent is the original, and has not just adopted an orphan.
 */
static bool is_subshell(pid_t pid)
{
	char stat[PROC_STAT_MAX], of_parent[PROC_STAT_MAX];
	pid_t parent;

	proc_stat_read_pid(pid, stat);
	parent = (pid_t)proc_stat_number(stat, PROC_STAT_PARENT);
	if ((proc_stat_number(stat, PROC_STAT_FLAGS) & FORKED_WITHOUT_EXEC) == 0 || parent <= 0)
		return false;
	proc_stat_read_pid(parent, of_parent);
	return proc_stat_number(stat, PROC_STAT_STACK) ==
	       proc_stat_number(of_parent, PROC_STAT_STACK);
}

pid_t proc_shell_script(void)
{
	pid_t pid = getppid();

	for (int i = 0; i < ANCESTORS_MAX && is_subshell(pid); i++)
		pid = proc_parent(pid);
	return pid;
}

/* The name of the process would be that of its script.  A suffix, as in "ksh93", is ignored. */
bool proc_is_shell(pid_t pid)
{
	static const char *const shells[] = {"sh",  "ash",  "bash", "busybox", "dash", "fish",
	                                     "ksh", "mksh", "pwsh", "yash",    "zsh"};
	char link[32], path[PATH_MAX] = "";
	char *name;

	snprintf(link, sizeof(link), "/proc/%d/exe", (int)pid);
	if (readlink(link, path, sizeof(path) - 1) < 0 || (name = strrchr(path, '/')) == NULL)
		return false;
	name[strcspn(name, " -.0123456789")] = '\0';
	for (size_t i = 0; i < COUNT(shells); i++)
		if (strcmp(name + 1, shells[i]) == 0)
			return true;
	return false;
}

enum pipe_use { PIPE_UNUSED, PIPE_WRITES, PIPE_READS };

/*
 * Finds out whether a process has the pipe open for reading, for writing, or not at all.  The mode
 * of a link in /proc/PID/fd shows how the file was opened.
 */
static enum pipe_use find_pipe_use(pid_t pid, const struct stat *pipe)
{
	enum pipe_use use = PIPE_UNUSED;
	struct buf names = {0};
	struct err ignored;
	char path[32];
	int dir;

	snprintf(path, sizeof(path), "/proc/%d/fd", (int)pid);
	dir = file_open_dir(&io_os, AT_FDCWD, path, &ignored);
	if (dir >= 0)
		(void)file_list(&io_os, dir, &names, &ignored);
	for (const char *name = NULL;
	     use != PIPE_READS && span_next_name(buf_span(&names), &name);) {
		struct stat file, link;

		if (fstatat(dir, name, &file, 0) == 0 && file.st_dev == pipe->st_dev &&
		    file.st_ino == pipe->st_ino &&
		    fstatat(dir, name, &link, AT_SYMLINK_NOFOLLOW) == 0)
			use = (link.st_mode & S_IRUSR) != 0 ? PIPE_READS : PIPE_WRITES;
	}
	buf_done(&names);
	file_close(&io_os, dir);
	return use;
}

bool proc_reads_output_of(pid_t reader, pid_t writer)
{
	for (int fd = STDOUT_FILENO; fd <= STDERR_FILENO; fd++) {
		char path[48];
		struct stat pipe;

		snprintf(path, sizeof(path), "/proc/%d/fd/%d", (int)writer, fd);
		if (stat(path, &pipe) == 0 && S_ISFIFO(pipe.st_mode) &&
		    find_pipe_use(reader, &pipe) == PIPE_READS)
			return true;
	}
	return false;
}

pid_t proc_shell_reader(void)
{
	pid_t pid = getppid();
	struct stat pipe;

	if (fstat(STDOUT_FILENO, &pipe) < 0 || !S_ISFIFO(pipe.st_mode))
		return proc_shell_script();
	for (int i = 0; i < ANCESTORS_MAX && pid > 0; i++, pid = proc_parent(pid)) {
		enum pipe_use use = find_pipe_use(pid, &pipe);

		if (use == PIPE_READS)
			return pid;
		if (use == PIPE_UNUSED && !is_subshell(pid))
			break;
	}
	return proc_shell_script();
}
