#include "os/proc/watched_pipe.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "os/file.h"
#include "os/linux.h"
#include "os/proc/input_pipe.h"
#include "os/wait.h"

struct feeder {
	struct input_pipe pipe;
	int socket;
};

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
[[noreturn]] static void run_probe(int socket)
{
	char byte;

	if (dup2(socket, 0) < 0)
		_exit(1);
	linux_close_from(1);
	while (wait_read(0, &byte, 1) == 1)
		(void)send(0, &byte, 1, MSG_NOSIGNAL);
	_exit(0);
}

static bool query_process(int socket, void *reply, size_t size)
{
	return send(socket, "", 1, MSG_NOSIGNAL) == 1 &&
	       wait_read(socket, reply, size) == (ssize_t)size;
}

static int start_probe(struct watched_pipe *p, struct err *e)
{
	int pair[2];

	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) < 0 || (p->probe = fork()) < 0)
		return err_sys(e, "pass on standard input");
	if (p->probe == 0)
		run_probe(pair[1]);
	close(pair[1]);
	p->probe_socket = pair[0];
	return 0;
}

/* Stop signals are blocked, because the command would take our exit for the end of its input. */
static int run_feeder(void *arg)
{
	struct feeder *f = arg;
	sigset_t all;
	struct err e;

	sigfillset(&all);
	sigprocmask(SIG_BLOCK, &all, NULL);
	(void)detached_drop_stream(STDOUT_FILENO);
	(void)detached_drop_stream(STDERR_FILENO);
	f->pipe.fd_count = 0;
	for (;;) {
		struct pollfd fds[2] = {{.fd = f->socket, .events = POLLIN}};
		int64_t wake_ns = WAIT_FOREVER;
		char byte;

		if (input_pipe_serve(&f->pipe, &fds[1], &wake_ns, &e) < 0 ||
		    wait_ready(fds, 2, wake_ns, &e) < 0)
			return 1;
		if (fds[0].revents == 0)
			continue;
		if (wait_read(f->socket, &byte, 1) != 1)
			break;
		input_pipe_end(&f->pipe);
		(void)send(f->socket, &(struct pipe_reads){f->pipe.consumed, f->pipe.crc, false},
		           sizeof(struct pipe_reads), MSG_NOSIGNAL);
	}
	input_pipe_close(&f->pipe);
	return 0;
}

static int start_feeder(struct watched_pipe *p, int fd, struct err *e)
{
	struct feeder f = {.pipe = {.source = STDIN_FILENO, .fds[0].to = fd, .fd_count = 1}};
	struct input_pipe *in = &f.pipe;
	struct stat st;

	in->is_socket = fstat(fd, &st) == 0 && S_ISSOCK(st.st_mode);
	err_set(&in->loss, ECANCELED, "no copy is kept");
	if (input_pipe_begin(in, e) < 0)
		return -1;
	(void)fcntl(fd, F_SETFD, FD_CLOEXEC);
	p->feeder_socket = detached_fork_with_socket(
	    &p->feeder,
	    (struct detached_spec){.run = run_feeder,
	                           .arg = &f,
	                           .keep = (const int[]){in->feed, in->scratch[0], in->scratch[1]},
	                           .keep_count = 3},
	    &f.socket, e);
	file_close_and_clear(&in->feed);
	in->fd_count = 0;
	input_pipe_close(in);
	return p->feeder_socket < 0 ? -1 : 0;
}

int watched_pipe_open(struct watched_pipe *p, int fd, struct err *e)
{
	*p = (struct watched_pipe){.feeder_socket = -1, .probe_socket = -1};
	if (pipe_has_writer(fd) && start_probe(p, e) < 0)
		return -1;
	return pipe_has_ended(fd) ? 0 : start_feeder(p, fd, e);
}

void watched_pipe_close(struct watched_pipe *p)
{
	(void)shutdown(p->probe_socket, SHUT_WR);
	(void)shutdown(p->feeder_socket, SHUT_WR);
	if (p->probe > 0)
		(void)waitpid(p->probe, NULL, 0);
	if (p->feeder.pid > 0)
		(void)detached_wait(&p->feeder);
	file_close_and_clear(&p->probe_socket);
	file_close_and_clear(&p->feeder_socket);
}

struct pipe_reads watched_pipe_measure(const struct watched_pipe *p)
{
	struct pipe_reads use = {0};

	if (p->feeder.pid > 0 && !query_process(p->feeder_socket, &use, sizeof(use)))
		return (struct pipe_reads){.is_unknown = true};
	return use;
}

bool watched_pipe_was_interrupted(const struct watched_pipe *p)
{
	return watched_pipe_measure(p).is_unknown ||
	       (p->probe > 0 && !pipe_has_writer(STDIN_FILENO) &&
	        !query_process(p->probe_socket, &(char){0}, 1));
}
