#include "os/proc/on_death.h"

#include <errno.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "os/linux.h"
#include "os/proc/proc.h"

[[noreturn]] static void wait_for_end(int fd, void (*act)(void *arg), void *arg)
{
	sigset_t all;
	char byte;

	sigfillset(&all);
	sigprocmask(SIG_SETMASK, &all, NULL);
	prctl(PR_SET_NAME, "shoal-will");
	if (dup2(fd, 0) < 0)
		_exit(1);
	linux_close_from(1); /* This also closes the helper's copy of the pipe's write end. */
	if (read(0, &byte, 1) == 0)
		act(arg);
	_exit(0);
}

int on_death_start(struct on_death *w, void (*act)(void *arg), void *arg, struct err *e)
{
	int ends[2];

	if (proc_pipe(ends, e) < 0)
		return -1;
	w->pid = fork();
	if (w->pid == 0)
		wait_for_end(ends[0], act, arg);
	close(ends[0]);
	w->fd = ends[1];
	if (w->pid > 0)
		return 0;
	close(ends[1]);
	w->pid = 0;
	return err_sys(e, "start a process");
}

/* The helper is killed before the pipe is closed, because it would otherwise run the function. */
void on_death_cancel(struct on_death *w)
{
	if (w->pid == 0)
		return;
	kill(w->pid, SIGKILL);
	while (waitpid(w->pid, NULL, 0) < 0 && errno == EINTR)
		;
	close(w->fd);
	*w = (struct on_death){0};
}
