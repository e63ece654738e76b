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

static bool is_fork_without_exec(pid_t pid)
{
	return (proc_stat_read_number(pid, PROC_STAT_FLAGS) & FORKED_WITHOUT_EXEC) != 0;
}

/*
 * Returns true if the process was forked from its current parent and has not called exec.  Equal
 * stack addresses show that the parent is the original, and has not just adopted an orphan.
 */
static bool is_subshell(pid_t pid)
{
	const pid_t parent = proc_parent(pid);

	return is_fork_without_exec(pid) && parent > 0 &&
	       proc_stat_read_number(pid, PROC_STAT_STACK) ==
	           proc_stat_read_number(parent, PROC_STAT_STACK);
}

pid_t proc_shell_script(void)
{
	pid_t pid = getppid();

	for (int i = 0; i < ANCESTORS_MAX && is_subshell(pid); i++)
		pid = proc_parent(pid);
	return pid;
}

struct proc_subshells proc_subshells_of(pid_t script, pid_t caller)
{
	if (!proc_is_shell(script))
		return (struct proc_subshells){0};
	return (struct proc_subshells){.script = script,
	                               .caller = caller,
	                               .is_subshell = is_fork_without_exec(script),
	                               .stack = proc_stat_read_number(script, PROC_STAT_STACK),
	                               .first_pid = getpid(),
	                               .first_tick =
	                                   proc_stat_read_number(getpid(), PROC_STAT_START)};
}

bool proc_subshells_include(const struct proc_subshells *subshells, pid_t pid)
{
	uint64_t tick;
	pid_t top;

	if (subshells->stack == 0 || pid == subshells->script ||
	    proc_stat_read_number(pid, PROC_STAT_STACK) != subshells->stack)
		return false;
	/*
	 * Without address randomization, another script can have the same stack address, so the
	 * parents must lead to our script.  The parents of an orphan do not.  An orphan is accepted
	 * anyway, unless our script is itself a subshell, whose siblings have the same address.
	 */
	for (top = pid; top != subshells->script && is_subshell(top);)
		top = proc_parent(top);
	if (top != subshells->script && (subshells->is_subshell || !is_fork_without_exec(top)))
		return false;
	tick = proc_stat_read_number(pid, PROC_STAT_START);
	return tick > subshells->first_tick ||
	       (tick == subshells->first_tick && pid > subshells->first_pid) ||
	       proc_descends_from(subshells->caller, pid);
}

/*
 * The executable is checked, because a shell that runs a script has the script's process name.  A
 * version suffix, as in "ksh93", is ignored.
 */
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

bool proc_shell_writes_to(const struct stat *pipe)
{
	pid_t pid = getppid();

	for (int i = 0; i < ANCESTORS_MAX && pid > 0; i++, pid = proc_parent(pid))
		if (proc_is_shell(pid) && find_pipe_use(pid, pipe) == PIPE_WRITES)
			return true;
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
