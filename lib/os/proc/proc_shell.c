#include "os/proc/proc_shell.h"

#include <limits.h>
#include <signal.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/count.h"
#include "os/proc/proc_fs.h"
#include "os/proc/proc_pipes.h"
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

int proc_subshells_signal(const struct proc_subshells *subshells, pid_t pid, int signal)
{
	uint64_t handled;

	if (subshells == NULL || signal == 0 || signal == SIGKILL || signal == SIGCONT ||
	    (pid != subshells->script && !proc_subshells_include(subshells, pid)))
		return signal;
	handled = proc_stat_read_number(pid, PROC_STAT_CAUGHT);
	if ((handled >> (SIGVTALRM - 1) & 1) == 0 &&
	    (pid != subshells->script || (handled >> (signal - 1) & 1) == 0))
		return signal;
	return proc_is_shell(pid) ? SIGVTALRM : signal;
}

/*
 * The executable is checked, because a shell that runs a script has the script's process name.  A
 * version suffix, as in "ksh93", is ignored.
 */
bool proc_is_shell(pid_t pid)
{
	static const char *const shells[] = {"sh",  "ash",  "bash", "busybox", "dash", "fish",
	                                     "ksh", "mksh", "pwsh", "yash",    "zsh"};
	char path[PATH_MAX] = "";
	char *name;

	if (readlink(proc_path(pid, "exe").text, path, sizeof(path) - 1) < 0 ||
	    (name = strrchr(path, '/')) == NULL)
		return false;
	name[strcspn(name, " -.0123456789")] = '\0';
	for (size_t i = 0; i < COUNT(shells); i++)
		if (strcmp(name + 1, shells[i]) == 0)
			return true;
	return false;
}

bool proc_reads_output_of(pid_t reader, pid_t writer)
{
	struct stat pipe;

	for (int fd = STDOUT_FILENO; fd <= STDERR_FILENO; fd++)
		if (stat(proc_fd_path(writer, fd).text, &pipe) == 0 && S_ISFIFO(pipe.st_mode) &&
		    proc_pipes_find_use(reader, &pipe) == PIPE_READS)
			return true;
	return false;
}

bool proc_shell_writes_to(const struct stat *pipe)
{
	pid_t pid = getppid();

	for (int i = 0; i < ANCESTORS_MAX && pid > 0; i++, pid = proc_parent(pid))
		if (proc_is_shell(pid) && proc_pipes_find_use(pid, pipe) == PIPE_WRITES)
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
		enum pipe_role use = proc_pipes_find_use(pid, &pipe);

		if (use == PIPE_READS)
			return pid;
		if (use == PIPE_UNUSED && !is_subshell(pid))
			break;
	}
	return proc_shell_script();
}
