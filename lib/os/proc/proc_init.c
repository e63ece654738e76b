#include "os/proc/proc_init.h"

#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

static void reap_children(pid_t tool)
{
	int status;

	for (pid_t pid; (pid = waitpid(-1, &status, WNOHANG)) > 0;)
		if (pid == tool)
			_exit(WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status));
}

/*
 * Reaps orphans and forwards signals to the tool.  Signals from the terminal reach the tool
 * directly and are not forwarded, except for HUP, which only the session leader gets.
 */
[[noreturn]] static void serve_as_init(pid_t tool, const sigset_t *all)
{
	for (;;) {
		siginfo_t info;
		const int signal = sigwaitinfo(all, &info);

		if (signal == SIGCHLD)
			reap_children(tool);
		else if (signal > 0 && (info.si_code != SI_KERNEL || signal == SIGHUP))
			kill(tool, signal);
	}
}

void proc_init_fork(void)
{
	sigset_t all, before;
	pid_t tool;

	if (getpid() != 1)
		return;
	signal(SIGCHLD, SIG_DFL);
	sigfillset(&all);
	sigprocmask(SIG_SETMASK, &all, &before);
	tool = fork();
	if (tool > 0)
		serve_as_init(tool, &all);
	sigprocmask(SIG_SETMASK, &before, NULL);
}
