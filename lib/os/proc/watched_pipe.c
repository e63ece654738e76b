#include "os/proc/watched_pipe.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/epoll.h>
#include <sys/inotify.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "os/file.h"
#include "os/linux.h"
#include "os/wait.h"

enum probe_reply { PROBE_DEAD, PROBE_IDLE, PROBE_SAW_WRITE };

bool pipe_has_writer(int fd)
{
	struct pollfd end = {.fd = fd, .events = POLLRDHUP};

	return wait_ready(&end, 1, 0, &(struct err){0}) == 0;
}

int pipe_count_unread(int fd)
{
	int size;

	return ioctl(fd, FIONREAD, &size) == 0 ? size : 0;
}

bool pipe_has_ended(int fd)
{
	return !pipe_has_writer(fd) && pipe_count_unread(fd) == 0;
}

/* A process with a pending fatal signal cannot reply, however late it is scheduled. */
static _Noreturn void run_probe(int socket)
{
	sigset_t signals;
	char byte;

	sigemptyset(&signals);
	sigaddset(&signals, SIGIO);
	if (sigprocmask(SIG_BLOCK, &signals, NULL) < 0 || dup2(socket, 0) < 0)
		_exit(1);
	linux_close_from(1);
	while (wait_read(0, &byte, 1) == 1 && sigpending(&signals) == 0) {
		byte = sigismember(&signals, SIGIO) ? PROBE_SAW_WRITE : PROBE_IDLE;
		(void)send(0, &byte, 1, MSG_NOSIGNAL);
	}
	_exit(0);
}

static enum probe_reply query_probe(const struct watched_pipe *p)
{
	char byte = PROBE_DEAD;

	if (send(p->probe_socket, &byte, 1, MSG_NOSIGNAL) == 1)
		(void)wait_read(p->probe_socket, &byte, 1);
	return (enum probe_reply)byte;
}

/*
 * Only the arrival of data can be observed on a socket.  Since the socket is always writable, epoll
 * keeps that event even after the data has been read.
 */
static int watch_socket(int fd)
{
	struct epoll_event event = {.events = EPOLLIN | EPOLLOUT | EPOLLET};
	int watch = epoll_create1(EPOLL_CLOEXEC);

	if (epoll_ctl(watch, EPOLL_CTL_ADD, fd, &event) < 0 || epoll_wait(watch, &event, 1, 0) < 1)
		file_close_and_clear(&watch);
	return watch;
}

/* inotify refuses a pipe of another user, as under sudo.  The probe then notes each write. */
static int watch_pipe(const struct watched_pipe *p)
{
	int watch = inotify_init1(IN_CLOEXEC);

	if (inotify_add_watch(watch, "/proc/self/fd/0", IN_ACCESS | IN_ONESHOT) >= 0)
		return watch;
	file_close(&io_os, watch);
	if (query_probe(p) == PROBE_IDLE && fcntl(p->fd, F_SETOWN, p->probe) == 0)
		(void)ioctl(p->fd, FIOASYNC, &(int){1});
	return -1;
}

int watched_pipe_open(struct watched_pipe *p, int fd, struct err *e)
{
	struct stat st;
	int pair[2];

	*p = (struct watched_pipe){
	    .fd = fd, .was_complete = !pipe_has_writer(fd), .watch = -1, .probe_socket = -1};
	if (fstat(fd, &st) < 0)
		return err_sys(e, "pass on standard input");
	if (!p->was_complete) {
		if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) < 0 ||
		    (p->probe = fork()) < 0)
			return err_sys(e, "pass on standard input");
		if (p->probe == 0)
			run_probe(pair[1]);
		close(pair[1]);
		p->probe_socket = pair[0];
		p->watch = S_ISSOCK(st.st_mode) ? watch_socket(p->fd) : watch_pipe(p);
	}
	p->size = pipe_count_unread(p->fd);
	return 0;
}

void watched_pipe_close(struct watched_pipe *p)
{
	if (p->probe > 0) {
		if (fcntl(p->fd, F_GETOWN) == p->probe)
			(void)ioctl(p->fd, FIOASYNC, &(int){0});
		(void)shutdown(p->probe_socket, SHUT_WR);
		(void)waitpid(p->probe, NULL, 0);
	}
	file_close_and_clear(&p->probe_socket);
	file_close_and_clear(&p->watch);
}

/* Before Linux 6.5, inotify does not report splice(2), so the size is always compared. */
bool watched_pipe_was_read(const struct watched_pipe *p)
{
	if (pipe_count_unread(p->fd) < p->size)
		return true;
	if (p->was_complete)
		return false;
	if (p->watch >= 0)
		return wait_readable(p->watch, 0, &(struct err){0}) != 0;
	return fcntl(p->fd, F_GETOWN) != p->probe || query_probe(p) != PROBE_IDLE;
}

bool watched_pipe_was_interrupted(const struct watched_pipe *p)
{
	return !p->was_complete && !pipe_has_writer(p->fd) && query_probe(p) == PROBE_DEAD;
}
