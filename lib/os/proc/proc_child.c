#include "os/proc/proc_child.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "os/file.h"
#include "os/proc/proc_env.h"
#include "os/proc/proc_watchdog.h"
#include "os/tracer.h"
#include "os/wait.h"

#define CLOSE_ON_EXEC_ONLY 4u /* CLOSE_RANGE_CLOEXEC, which not all C libraries define */

int proc_child_reap(pid_t pid)
{
	int status = 255 << 8; /* an unknown exit status must not count as success */

	while (waitpid(pid, &status, 0) < 0 && errno == EINTR)
		;
	return status;
}

/*
 * Returns true if a descriptor has its final number and no other descriptor will overwrite it.  It
 * is then not copied: closing a copy of a lock file makes the kernel check all locks of the file.
 */
static bool is_fd_in_place(const struct proc_fd *fds, size_t index)
{
	for (size_t i = 0; i < index; i++)
		if (fds[i].to == fds[index].to)
			return false;
	return fds[index].from == fds[index].to;
}

/*
 * Gives the child's descriptors their final numbers.  All are first copied above the highest
 * target, so that `from` and `to` may overlap.  *keep is moved out of the way, too.
 */
static int map_fds(const struct proc_fd *fds, size_t count, int *keep)
{
	int copies[PROC_FDS_MAX];
	int above = 3;
	int kept;

	for (size_t i = 0; i < count; i++)
		if (fds[i].to >= above)
			above = fds[i].to + 1;
	kept = fcntl(*keep, F_DUPFD_CLOEXEC, above);
	if (kept < 0)
		return -1;
	*keep = kept;
	for (size_t i = 0; i < count; i++) {
		copies[i] = is_fd_in_place(fds, i) ? fds[i].from
		                                   : fcntl(fds[i].from, F_DUPFD_CLOEXEC, above);
		if (copies[i] < 0)
			return -1;
	}
	for (size_t i = 0; i < count; i++) {
		const int to = fds[i].to;

		/* Both calls clear close-on-exec. */
		if ((copies[i] == to ? fcntl(to, F_SETFD, 0) : dup2(copies[i], to)) < 0)
			return -1;
	}
	return 0;
}

/*
 * Switches to another user, who must not inherit our terminal, working directory or open
 * descriptors.
 */
static int become_user(const struct proc_user *user)
{
	const int limit = (int)sysconf(_SC_OPEN_MAX);

	if (syscall(SYS_close_range, 3, ~0u, CLOSE_ON_EXEC_ONLY) < 0)
		for (int fd = 3; fd < limit; fd++)
			(void)fcntl(fd, F_SETFD, FD_CLOEXEC);
	return chdir("/") < 0 || setgroups(user->group_count, user->groups) < 0 ||
	               setgid(user->gid) < 0 || setuid(user->uid) < 0
	           ? -1
	           : 0;
}

/* Executes the command.  Returns only on failure, with errno set. */
static void exec_command(const struct proc_spec *spec, const char *const *env)
{
	const char *program = spec->program != NULL ? spec->program : spec->argv[0];
	sigset_t none;

	sigemptyset(&none);
	signal(SIGPIPE, SIG_DFL);
	if (spec->resets_stop_signal)
		signal(spec->stop_signal != 0 ? spec->stop_signal : SIGTERM, SIG_DFL);
	sigprocmask(SIG_SETMASK, spec->mask != NULL ? spec->mask : &none, NULL);
	if (env != NULL) /* The cast is safe: execve() does not modify the strings. */
		execvpe(program, spec->argv, (char *const *)(uintptr_t)env);
	else
		execvp(program, spec->argv);
}

struct child_start {
	const struct proc *proc;
	const struct proc_spec *spec;
	const char *const *env;
	int error_fd;
};

/*
 * Runs in the child.  The command is executed only after the watchdog knows its pid and has left
 * our process group, where it could be killed together with us.  On failure, errno is written to
 * error_fd, which a successful execve(2) closes.
 */
[[noreturn]] static void run_child(const void *arg)
{
	const struct child_start *start = arg;
	const struct proc_spec *spec = start->spec;
	int fd = start->error_fd;
	struct err ignored;
	int code = ECHILD;

	if (spec->user != NULL)
		setsid();
	else if (spec->own_group)
		setpgid(0, 0);
	if (proc_watchdog_await_ready(start->proc, &ignored) == 0) {
		proc_watchdog_watch(start->proc, spec, getpid());
		if (proc_is_lease_lost(spec->lease_fd))
			errno = PROC_LEASE_LOST;
		else if ((spec->user == NULL || become_user(spec->user) == 0) &&
		         map_fds(spec->fds, spec->fd_count, &fd) == 0)
			exec_command(spec, start->env);
		code = errno;
	}
	(void)!write(fd, &code, sizeof(code));
	_exit(1);
}

/*
 * Explains ENOENT for a script that exists but whose interpreter is missing.  Usually the script
 * has Windows line endings, so the kernel looks for "/bin/sh\r".  Returns -1 with *e set, or 0 if
 * the file is not a script.
 */
static int explain_script(const char *path, struct err *e)
{
	char line[256] = "";
	int fd = strchr(path, '/') != NULL ? open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK) : -1;
	ssize_t n = fd < 0 ? -1 : read(fd, line, sizeof(line) - 1);
	size_t len;

	file_close(&io_os, fd);
	if (n < 3 || memcmp(line, "#!", 2) != 0)
		return 0;
	len = strcspn(line, "\n");
	if (line[len - 1] == '\r')
		return err_set(
		    e, PROC_NOT_FOUND,
		    "run '%s': it has Windows line endings: fix with sed -i 's/\\r$//' FILE", path);
	return err_set(e, PROC_NOT_FOUND, "run '%s': its interpreter '%.*s' is missing", path,
	               (int)len - 2, line + 2);
}

/* Returns advice for a name that only a shell can run, or "". */
static const char *advise_shell(const char *name)
{
	char variable[128];

	snprintf(variable, sizeof(variable), "BASH_FUNC_%s%%%%", name);
	if (getenv(variable) != NULL)
		return "; run a shell function with bash -c";
	return strpbrk(name, " |&;<>$") != NULL ? "; run a shell command line with sh -c" : "";
}

static int set_exec_error(const struct proc_spec *spec, int code, struct err *e)
{
	if (code == PROC_LEASE_LOST)
		return err_set(e, code, "run '%s': the lease has been lost", spec->argv[0]);
	if (code == ENOENT && explain_script(spec->argv[0], e) < 0)
		return -1;
	return err_set(e, code == ENOENT ? PROC_NOT_FOUND : PROC_NOT_EXECUTABLE, "run '%s': %s%s",
	               spec->argv[0], strerror(code),
	               code == ENOENT ? advise_shell(spec->argv[0]) : "");
}

int proc_child_start(struct proc *p, const struct proc_spec *spec, const char *const *env,
                     struct err *e)
{
	int error_pipe[2];
	int code;
	pid_t pid;

	if (proc_pipe(error_pipe, e) < 0)
		return -1;
	/*
	 * vfork(2) copies no memory, but blocks us until the exec.  If Ctrl-Z stopped the child
	 * before that, the shell would wait for us forever.
	 */
	pid =
	    cgroup_spawn(&p->cgroup, run_child, &(struct child_start){p, spec, env, error_pipe[1]},
	                 spec->own_group && spec->user == NULL);
	if (pid < 0)
		err_sys(e, "start a process");
	close(error_pipe[1]);
	if (pid > 0 && wait_read(error_pipe[0], &code, sizeof(code)) == (ssize_t)sizeof(code)) {
		proc_child_reap(pid);
		pid = code == ECHILD ? err_set(e, code, "the watchdog process has exited")
		                     : set_exec_error(spec, code, e);
	}
	close(error_pipe[0]);
	if (pid < 0)
		return -1;
	p->pid = pid;
	return 0;
}

int proc_exec(const struct proc_spec *spec, struct err *e)
{
	const struct tracer *tracer = tracer_get();
	struct proc_spec same_mask = *spec;
	const char **env = NULL;
	sigset_t mask;

	if (spec->mask == NULL && sigprocmask(SIG_SETMASK, NULL, &mask) == 0)
		same_mask.mask = &mask;
	if (spec->env != NULL && (env = proc_env_make(spec->env, e)) == NULL)
		return -1;
	if (tracer != NULL && tracer->before_exec != NULL)
		tracer->before_exec();
	exec_command(&same_mask, env);
	set_exec_error(spec, errno, e);
	free(env);
	return -1;
}
