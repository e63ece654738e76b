#include "os/proc/detached.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "os/file.h"
#include "os/linux.h"
#include "os/proc/open_fds.h"
#include "os/wait.h"

#define EXIT_WAIT_MS 2000

static struct {
	pid_t owner; /* A child does not wait for the helper of its parent. */
	int socket, done;
	bool has_handler;
} awaited;

static bool is_kept_fd(int fd, const void *arg)
{
	const struct detached_spec *spec = arg;

	for (size_t i = 0; i < spec->keep_count; i++)
		if (spec->keep[i] == fd)
			return true;
	return false;
}

static void close_unlisted(const struct detached_spec *spec)
{
	int top = STDERR_FILENO;

	for (size_t i = 0; i < spec->keep_count; i++)
		top = spec->keep[i] > top ? spec->keep[i] : top;
	linux_close_others(STDERR_FILENO + 1, top, is_kept_fd, spec);
}

/* All descriptors that we have opened are close-on-exec, and inherited descriptors are not. */
static void close_if_own(int fd, bool is_cloexec, void *spec)
{
	if (is_cloexec && !is_kept_fd(fd, spec))
		close(fd);
}

[[noreturn]] static void run_function(struct detached_spec spec, pid_t parent)
{
	/* The parent may have died before the request took effect. */
	if (spec.ends_with_us && (prctl(PR_SET_PDEATHSIG, SIGKILL) < 0 || getppid() != parent))
		_exit(1);
	setsid();
	signal(SIGPIPE, SIG_IGN);
	prctl(PR_SET_NAME, spec.name != NULL ? spec.name : "shoal-step");
	if (!spec.keeps_inherited || !open_fds_visit(close_if_own, &spec))
		close_unlisted(&spec);
	_exit(spec.run(spec.arg));
}

bool detached_drop_stream(int fd)
{
	const int null = open("/dev/null", O_RDWR | O_CLOEXEC);
	const bool is_done = null >= 0 && dup2(null, fd) == fd;

	if (null >= 0)
		close(null);
	else
		close(fd);
	return is_done;
}

int detached_fork(struct detached *t, const struct detached_spec *spec, struct err *e)
{
	const pid_t parent = spec->ends_with_us ? getpid() : 0;

	*t = (struct detached){.pid = fork(), .pidfd = -1};
	if (t->pid == 0)
		run_function(*spec, parent);
	if (t->pid < 0) {
		t->pid = 0;
		return err_sys(e, "start a process");
	}
	t->pidfd = wait_open_pid(t->pid, e);
	if (t->pidfd >= 0)
		return 0;
	kill(t->pid, SIGKILL);
	(void)detached_wait(t);
	return -1;
}

int detached_fork_with_socket(struct detached *t, struct detached_spec spec, int *theirs,
                              struct err *e)
{
	int pair[2], keep[DETACHED_KEEP_MAX + 1];

	assert(spec.keep_count <= DETACHED_KEEP_MAX);
	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) < 0)
		return err_sys(e, "create a socket pair");
	for (size_t i = 0; i < spec.keep_count; i++)
		keep[i] = spec.keep[i];
	keep[spec.keep_count++] = *theirs = pair[1];
	spec.keep = keep;
	if (detached_fork(t, &spec, e) < 0)
		file_close_and_clear(&pair[0]);
	close(pair[1]);
	return pair[0];
}

static void await_helper(void)
{
	struct err ignored;

	if (awaited.owner != getpid())
		return;
	file_close(&io_os, awaited.socket);
	(void)wait_readable(awaited.done, wait_deadline_ms(EXIT_WAIT_MS), &ignored);
}

void detached_await_at_exit(int socket, int done)
{
	if (awaited.owner == getpid())
		close(awaited.done);
	if (!awaited.has_handler)
		awaited.has_handler = atexit(await_helper) == 0;
	awaited.owner = getpid();
	awaited.socket = socket;
	awaited.done = done;
}

void detached_close_socket(int socket, bool awaits)
{
	close(socket);
	if (awaited.owner != getpid() || awaited.socket != socket)
		return;
	awaited.socket = -1;
	if (!awaits) {
		close(awaited.done);
		awaited.owner = 0;
	}
}

void detached_signal(const struct detached *t, int signal)
{
	if (t->pid > 0)
		kill(t->pid, signal);
}

int detached_wait(struct detached *t)
{
	int status = 0;

	while (waitpid(t->pid, &status, 0) < 0 && errno == EINTR)
		;
	file_close(&io_os, t->pidfd);
	*t = (struct detached){0};
	return WIFEXITED(status) ? WEXITSTATUS(status) : -1;
}
