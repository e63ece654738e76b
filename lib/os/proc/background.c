#include "os/proc/background.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "os/file.h"
#include "os/linux.h"
#include "os/proc/detached.h"
#include "os/proc/open_fds.h"
#include "os/proc/proc_fs.h"
#include "os/wait.h"

/* The parent may have died before prctl() asked for a signal at its death. */
static void become_child(pid_t parent, int out)
{
	int null = open("/dev/null", O_RDWR | O_CLOEXEC);

	prctl(PR_SET_PDEATHSIG, SIGTERM);
	if (getppid() != parent || null < 0 || dup2(null, 0) < 0 || dup2(out, 1) < 0)
		_exit(1);
	linux_close_from(3);
}

pid_t background_fork(int *ret_fd, struct err *e)
{
	pid_t parent = getpid();
	int pair[2];
	pid_t pid;

	if (pipe2(pair, O_CLOEXEC) < 0)
		return err_sys(e, "create a pipe");
	pid = fork();
	if (pid == 0) {
		become_child(parent, pair[1]);
		return 0;
	}
	if (pid < 0)
		err_sys(e, "start a process");
	close(pair[1]);
	if (pid < 0)
		close(pair[0]);
	else
		*ret_fd = pair[0];
	return pid;
}

int background_detach(struct err *e)
{
	prctl(PR_SET_PDEATHSIG, 0);
	(void)setsid();
	return dup2(0, 1) < 0 ? err_sys(e, "close stdout") : 0;
}

/* The number stays in use, because other modules may still write to it or close it. */
static void drop_stream(int fd, bool is_cloexec, void *arg)
{
	struct stat st;

	(void)arg;
	if (fstat(fd, &st) == 0 && (!is_cloexec || S_ISFIFO(st.st_mode)) &&
	    st.st_rdev != makedev(1, 3))
		(void)detached_drop_stream(fd);
}

void background_drop_streams(const char *name)
{
	prctl(PR_SET_NAME, name);
	(void)setsid();
	(void)!chdir("/");
	for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++)
		drop_stream(fd, false, NULL);
	(void)open_fds_visit(drop_stream, NULL);
}

bool background_borrow_stderr(pid_t pid)
{
	struct err ignored;
	const int pidfd = wait_open_pid(pid, &ignored);
	/* A shared offset keeps the process from overwriting our messages in a file. */
	int fd = (int)syscall(SYS_pidfd_getfd, pidfd, STDERR_FILENO, 0);
	bool is_done;

	file_close(&io_os, pidfd);
	/* That call needs the right to trace the process, which some systems give only to root. */
	if (fd < 0)
		fd = open(proc_fd_path(pid, STDERR_FILENO).text,
		          O_WRONLY | O_APPEND | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
	is_done = fd >= 0 && dup2(fd, STDERR_FILENO) >= 0;
	file_close(&io_os, fd);
	return is_done;
}

void background_leave_stderr_pipe(pid_t script)
{
	struct stat ours, theirs = {0};

	if (fstat(STDERR_FILENO, &ours) < 0 || !(S_ISFIFO(ours.st_mode) || S_ISSOCK(ours.st_mode)))
		return;
	if (stat(proc_fd_path(script, STDERR_FILENO).text, &theirs) < 0 && errno == EACCES)
		return;
	if ((theirs.st_dev != ours.st_dev || theirs.st_ino != ours.st_ino) &&
	    !background_borrow_stderr(script))
		(void)detached_drop_stream(STDERR_FILENO);
}
