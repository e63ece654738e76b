/* input: gives each attempt the same input, or reports that it cannot. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/deadline.h"
#include "os/clock.h"
#include "os/file.h"
#include "os/proc/open_fds.h"
#include "os/wait.h"
#include "streams.h"

#define CHUNK 65536

/* ---- Pipes, which can be read only once */

/* Listening sockets and datagram sockets have no stream of bytes that a pipe could replace. */
static bool is_connected_stream(int fd)
{
	struct sockaddr peer;
	socklen_t size = sizeof(int);
	int type;

	return getsockopt(fd, SOL_SOCKET, SO_TYPE, &type, &size) == 0 && type == SOCK_STREAM &&
	       getpeername(fd, &peer, &size) == 0;
}

struct pipe_search {
	const struct stat *pipe;
	bool is_written;
};

static void check_pipe_writer(int fd, bool is_cloexec, void *arg)
{
	struct pipe_search *search = arg;
	struct stat st;

	search->is_written |=
	    !is_cloexec && fstat(fd, &st) == 0 && st.st_ino == search->pipe->st_ino &&
	    st.st_dev == search->pipe->st_dev && (fcntl(fd, F_GETFL) & O_ACCMODE) != O_RDONLY;
}

/* A pipe that the command can also write, such as the jobserver of make, is not its input. */
static bool is_written_by_command(const struct stat *pipe)
{
	struct pipe_search search = {.pipe = pipe};

	(void)open_fds_visit(check_pipe_writer, &search);
	return search.is_written;
}

static int track_input_pipe(struct retry_input *in, int fd, struct err *e)
{
	struct input_pipe *p;
	struct stat st;
	int saved;

	if (fstat(fd, &st) < 0 ||
	    !(S_ISFIFO(st.st_mode) || (S_ISSOCK(st.st_mode) && is_connected_stream(fd))) ||
	    fcntl(fd, F_GETFD) != 0 || (fcntl(fd, F_GETFL) & O_ACCMODE) == O_WRONLY ||
	    (fd != STDIN_FILENO && (S_ISSOCK(st.st_mode) || is_written_by_command(&st))) ||
	    ++in->pipe_fd_count > INPUT_PIPES_MAX)
		return 0;
	if ((saved = fcntl(fd, F_DUPFD_CLOEXEC, INPUT_FD_LAST + 1)) < 0)
		return err_sys(e, "duplicate descriptor %d", fd);
	if (in->pipes == NULL)
		in->pipes = tool_alloc(INPUT_PIPES_MAX, sizeof(*in->pipes));
	for (p = in->pipes; p->fd_count > 0 && p->inode != st.st_ino;)
		p++;
	if (p->fd_count == 0) {
		*p = (struct input_pipe){.inode = st.st_ino,
		                         .is_socket = S_ISSOCK(st.st_mode),
		                         .source = saved,
		                         .feed = -1,
		                         .scratch = {-1, -1}};
		snprintf(p->name, sizeof(p->name), fd == 0 ? "/dev/stdin" : "/dev/fd/%d", fd);
		in->pipe_count++;
	}
	p->fds[p->fd_count++] = (struct proc_fd){saved, fd};
	return 0;
}

static void add_descriptor(int fd, bool is_cloexec, void *list)
{
	if (!is_cloexec)
		buf_add(list, &fd, sizeof(fd));
}

/* Records all pipes that the command inherits, since any argument or variable can name them. */
static int track_input_pipes(struct retry_input *in, bool has_stdin, struct err *e)
{
	struct buf fds = {0};
	int r = has_stdin ? track_input_pipe(in, STDIN_FILENO, e) : 0;

	(void)open_fds_visit(add_descriptor, &fds);
	for (size_t at = 0; r == 0 && at < fds.len; at += sizeof(int))
		r = track_input_pipe(in, *(const int *)(const void *)(fds.data + at), e);
	if (r == 0)
		r = buf_ok(&fds, e);
	buf_done(&fds);
	return r;
}

int retry_input_check(const struct retry_input *in, struct err *e)
{
	if (in->pipe_fd_count > INPUT_PIPES_MAX)
		return err_set(e, EMFILE, "it has more than %d pipes; use files", INPUT_PIPES_MAX);
	for (size_t i = 0; i < in->pipe_count; i++)
		if (in->pipes[i].consumed > in->pipes[i].kept.size)
			return err_set(e, EIO, "'%s': %s", in->pipes[i].name,
			               in->pipes[i].loss.msg);
	return 0;
}

/* ---- --stdin */

/*
 * Copies standard input into in->copy.  Returns 1 at the end of the input, 0 if a signal or the
 * deadline came first, or -1 on error.
 */
static int copy_input(struct retry_input *in, const struct chain *c, struct guard_result *end,
                      struct err *e)
{
	struct pollfd fds[] = {{.fd = c->in, .events = POLLIN},
	                       {.fd = c->sig.fd, .events = POLLIN}};
	const int64_t deadline_ns = deadline_after(clock_mono_ns(), chain_left_ns(c));
	char chunk[CHUNK];

	while (clock_mono_ns() < deadline_ns) {
		ssize_t n;
		int signal;

		if (wait_ready(fds, 2, deadline_ns, e) < 0)
			return -1;
		if (fds[1].revents != 0 && (signal = sig_next_termination(&c->sig)) != 0) {
			guard_result_set_stopped(end, signal);
			return 0;
		}
		if (fds[0].revents == 0)
			continue;
		n = read(c->in, chunk, sizeof(chunk));
		if (n == 0)
			return 1;
		if (n < 0 && errno != EINTR && errno != EAGAIN)
			return err_sys(e, "read standard input");
		if (n > 0 && spool_add(&in->copy, (struct span){chunk, (size_t)n}, e) < 0)
			return err_wrap(e, "keep a copy of standard input");
	}
	guard_result_set_timeout(end);
	guard_result_set_message(
	    end, tool_name(), "'%s' was not started: the deadline came before the end of its input",
	    c->command[0]);
	return 0;
}

/*
 * Marks the inherited descriptors that are safe to rewind: read-only files at offset 0. A writable
 * file may be a log or a lock.  A partly read file may be the input of a shell loop that runs us in
 * the background, and rewinding it would make the loop repeat lines.
 */
static void track_input_files(struct retry_input *in)
{
	for (int fd = STDERR_FILENO + 1; fd <= INPUT_FD_LAST; fd++)
		in->is_rewound[fd] = fcntl(fd, F_GETFD) == 0 &&
		                     (fcntl(fd, F_GETFL) & O_ACCMODE) == O_RDONLY &&
		                     lseek(fd, 0, SEEK_CUR) == 0;
}

bool retry_input_open(struct retry_input *in, const struct chain *c, struct input_options options,
                      struct guard_result *end)
{
	struct stat st;
	struct err e;
	int n = 1;

	*in = (struct retry_input){.fd = c->in, .start = -1};
	if (fstat(c->in, &st) == 0 && (S_ISREG(st.st_mode) || S_ISBLK(st.st_mode)))
		in->start = lseek(c->in, 0, SEEK_CUR);
	track_input_files(in);
	if (!options.is_stream && track_input_pipes(in, !options.reads_first, &e) < 0)
		n = -1;
	if (n > 0 && options.reads_first) {
		in->start = 0;
		n = copy_input(in, c, end, &e);
		if (n > 0 && (in->fd = spool_descriptor(&in->copy, &e)) < 0)
			n = -1;
	}
	if (n < 0)
		guard_result_set_error(end, tool_name(), &e);
	return n > 0;
}

/*
 * Gives the retries a separate offset.  A loop that has started us in the background shares the
 * inherited offset, and would repeat its lines if we moved that offset back.
 */
static void reopen_standard_input(struct retry_input *in)
{
	const int flags = fcntl(STDIN_FILENO, F_GETFL) & (O_ACCMODE | O_APPEND);
	const int own = open("/proc/self/fd/0", flags | O_CLOEXEC);
	const int inherited = own < 0 ? -1 : fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 1);

	if (inherited > 0) {
		in->inherited = inherited;
		(void)dup2(own, STDIN_FILENO);
	}
	file_close(&io_os, own);
}

/* If the last attempt has read data, the next reader continues after that data. */
static void restore_standard_input(struct retry_input *in)
{
	const off_t end = lseek(STDIN_FILENO, 0, SEEK_CUR);

	if (end != in->start)
		(void)lseek(in->inherited, end, SEEK_SET);
	(void)dup2(in->inherited, STDIN_FILENO);
	close(in->inherited);
	in->inherited = 0;
}

static int rewind_standard_input(struct retry_input *in, struct err *e)
{
	if (in->start < 0 || lseek(in->fd, 0, SEEK_CUR) == in->start)
		return 0;
	if (in->fd == STDIN_FILENO && in->inherited == 0)
		reopen_standard_input(in);
	if (lseek(in->fd, in->start, SEEK_SET) < 0)
		return err_sys(e, "rewind standard input");
	return 0;
}

int retry_input_begin(struct retry_input *in, bool is_retry, struct err *e)
{
	for (int fd = STDERR_FILENO + 1; is_retry && fd <= INPUT_FD_LAST; fd++)
		if (in->is_rewound[fd])
			(void)lseek(fd, 0, SEEK_SET);
	for (size_t i = 0; i < in->pipe_count; i++) {
		input_pipe_release(&in->pipes[i], false);
		if (input_pipe_begin(&in->pipes[i], e) < 0)
			return -1;
	}
	/* The first attempt needs this too, because --stdin leaves its copy at the end. */
	return rewind_standard_input(in, e);
}

void retry_input_end(struct retry_input *in)
{
	for (size_t i = 0; i < in->pipe_count; i++)
		input_pipe_end(&in->pipes[i]);
}

void retry_input_close(struct retry_input *in)
{
	if (in->inherited > 0)
		restore_standard_input(in);
	retry_input_end(in);
	while (in->pipe_count > 0)
		input_pipe_close(&in->pipes[--in->pipe_count]);
	free(in->pipes);
	spool_done(&in->copy);
}
