#include "os/proc/watched_pipe.h"

#include <fcntl.h>
#include <sys/inotify.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "os/file.h"
#include "os/linux.h"
#include "os/wait.h"

/* A process with a pending fatal signal cannot reply, however late it is scheduled. */
static _Noreturn void run_probe(int socket)
{
	char byte;

	if (dup2(socket, 0) < 0)
		_exit(1);
	linux_close_from(1);
	while (wait_read(0, &byte, 1) == 1)
		(void)send(0, &byte, 1, MSG_NOSIGNAL);
	_exit(0);
}

int watched_pipe_open(struct watched_pipe *p, struct err *e)
{
	int pair[2];

	p->fd = fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
	if (p->fd < 0 || ioctl(p->fd, FIONREAD, &p->size) < 0 ||
	    socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) < 0 || (p->probe = fork()) < 0)
		return err_sys(e, "pass on standard input");
	if (p->probe == 0)
		run_probe(pair[1]);
	close(pair[1]);
	p->probe_socket = pair[0];
	p->watch = inotify_init1(IN_CLOEXEC);
	if (inotify_add_watch(p->watch, "/proc/self/fd/0", IN_ACCESS | IN_ONESHOT) < 0)
		file_close_and_clear(&p->watch);
	return 0;
}

void watched_pipe_close(struct watched_pipe *p)
{
	(void)shutdown(p->probe_socket, SHUT_WR);
	(void)waitpid(p->probe, NULL, 0);
	file_close_and_clear(&p->probe_socket);
	file_close_and_clear(&p->watch);
	file_close_and_clear(&p->fd);
}

/* Before Linux 6.5, inotify does not report splice(2), so the size is compared too. */
bool watched_pipe_was_read(const struct watched_pipe *p)
{
	int size;

	return p->watch < 0 || wait_readable(p->watch, 0, &(struct err){0}) != 0 ||
	       ioctl(p->fd, FIONREAD, &size) < 0 || size < p->size;
}

bool watched_pipe_has_writer(const struct watched_pipe *p)
{
	return wait_ready(&(struct pollfd){.fd = p->fd}, 1, 0, &(struct err){0}) == 0;
}

bool watched_pipe_was_interrupted(const struct watched_pipe *p)
{
	char byte = 0;

	return send(p->probe_socket, &byte, 1, MSG_NOSIGNAL) != 1 ||
	       wait_read(p->probe_socket, &byte, 1) != 1;
}
