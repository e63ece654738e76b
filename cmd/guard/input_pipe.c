/*
 * input_pipe: replays a pipe for a retry, or finds out whether an attempt has consumed its data.
 *
 * The first attempt always reads the original pipe, because the data that it leaves unread may
 * belong to an enclosing loop.  tee(2) lets us look at the data without consuming it.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "os/file.h"
#include "os/proc/proc_group.h"
#include "os/proc/proc_shell.h"
#include "os/proc/proc_stat.h"
#include "streams.h"

#define PIPE_SIZE_DEFAULT (64 << 10)
#define PIPE_SIZE_MAX     (1 << 20) /* The default limit of Linux for ordinary users. */
#define WRITER_WAIT_MS    100

static int count_unread_bytes(int fd)
{
	int size;

	return ioctl(fd, FIONREAD, &size) == 0 ? size : 0;
}

static bool await_writer_close(int fd, int timeout_ms)
{
	return poll(&(struct pollfd){.fd = fd, .events = POLLRDHUP}, 1, timeout_ms) == 1;
}

/* Returns a new pipe that has no writer and holds the first `size` bytes of the pipe fd, or -1. */
static int copy_pipe(int fd, int size)
{
	struct err ignored;
	int copy[2];

	if (size == 0 || proc_pipe(copy, &ignored) < 0)
		return -1;
	if (size > PIPE_HEAD_LEN)
		(void)fcntl(copy[1], F_SETPIPE_SZ, fcntl(fd, F_GETPIPE_SZ));
	if (tee(fd, copy[1], (size_t)size, SPLICE_F_NONBLOCK) != size)
		file_close_and_clear(&copy[0]);
	close(copy[1]);
	return copy[0];
}

/* The order matters: the size is final only if the writer had closed the pipe before. */
static void inspect_pipe(struct input_pipe *p)
{
	p->is_complete = await_writer_close(p->fd, 0);
	p->size = count_unread_bytes(p->fd);
}

static void peek_pipe_head(const struct input_pipe *p, char ret[PIPE_HEAD_LEN])
{
	const int copy = copy_pipe(p->fd, p->size < PIPE_HEAD_LEN ? p->size : PIPE_HEAD_LEN);

	if (copy >= 0)
		(void)!read(copy, ret, PIPE_HEAD_LEN);
	file_close(&io_os, copy);
}

/* Returns 1 if the process has the pipe on this descriptor, 0 if not, or -1 if we may not look. */
static int process_has_pipe(pid_t pid, int fd, const struct stat *pipe, bool needs_writer)
{
	char path[64];
	struct stat st;

	snprintf(path, sizeof(path), "/proc/%d/fd/%d", (int)pid, fd);
	if (stat(path, &st) < 0)
		return errno == EACCES ? -1 : 0;
	return st.st_ino == pipe->st_ino && st.st_dev == pipe->st_dev &&
	       (!needs_writer || (lstat(path, &st) == 0 && (st.st_mode & S_IWUSR) != 0));
}

/*
 * dash writes a here-document of more than 4 KiB from a process that it starts just before us.
 * Unlike a command of a pipeline, that process does not have the pipe as its standard output.
 */
static bool has_here_document_writer(pid_t parent, const struct stat *pipe)
{
	char text[PIPE_BUF];
	pid_t sibling = 0, pid;
	int children;
	ssize_t n;

	snprintf(text, sizeof(text), "/proc/%d/task/%d/children", (int)parent, (int)parent);
	children = open(text, O_RDONLY | O_CLOEXEC);
	n = read(children, text, sizeof(text) - 1);
	file_close(&io_os, children);
	text[n > 0 ? n : 0] = '\0';
	for (char *at = text; (pid = (pid_t)strtol(at, &at, 10)) > 0 && pid != getpid();)
		sibling = pid;
	for (int fd = STDERR_FILENO + 1; sibling > 0 && fd <= INPUT_FD_LAST; fd++)
		if (process_has_pipe(sibling, fd, pipe, true) > 0)
			return true;
	return false;
}

/*
 * Makes room for the rest of a here-document, and waits briefly for it.  If a wrapper such as sudo
 * hides the writer, a full pipe is the only sign.
 */
static void await_here_document(const struct input_pipe *p, const struct stat *pipe)
{
	const pid_t parent = getppid();

	if (fcntl(p->fd, F_GETPIPE_SZ) != PIPE_SIZE_DEFAULT ||
	    (p->size < PIPE_SIZE_DEFAULT && !has_here_document_writer(parent, pipe)) ||
	    fcntl(p->fd, F_SETPIPE_SZ, PIPE_SIZE_MAX) < 0)
		return;
	for (int ms = 0; ms < WRITER_WAIT_MS && count_unread_bytes(p->fd) < PIPE_SIZE_MAX; ms++)
		if (await_writer_close(p->fd, 1))
			return;
}

/* Returns the number of bytes that a process itself has read, or 0 if it is gone. */
static uint64_t count_read_bytes(pid_t pid)
{
	char path[64], text[32] = "";
	int fd;

	snprintf(path, sizeof(path), "/proc/%d/task/%d/io", (int)pid, (int)pid);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	(void)!read(fd, text, sizeof(text) - 1);
	file_close(&io_os, fd);
	return strtoull(text + strlen("rchar:"), NULL, 10);
}

/* A loop of these shells could read the pipe, as in `while read x; do backoff ... & done`. */
static void find_enclosing_shells(struct input_pipe *p, const struct stat *pipe)
{
	pid_t child = getpid(), pid = getppid();

	while (p->shell_count < PIPE_SHELLS_MAX && process_has_pipe(pid, p->fd, pipe, false) > 0) {
		if (proc_is_shell(pid))
			p->shells[p->shell_count++] =
			    (struct pipe_shell){pid, child, count_read_bytes(pid)};
		child = pid;
		pid = proc_parent(pid);
	}
}

/* A shell that is waiting for us reads nothing, except perhaps our output. */
static bool may_shell_have_read(const struct input_pipe *p)
{
	for (const struct pipe_shell *s = p->shells; s < p->shells + p->shell_count; s++)
		if ((count_read_bytes(s->pid) != s->read_bytes || !proc_is_alive(s->pid)) &&
		    !proc_reads_output_of(s->pid, s->child))
			return true;
	return false;
}

static void record_pipe_write(int signal, siginfo_t *info, void *context)
{
	const int saved = errno;

	(void)signal;
	(void)context;
	if (info->si_code == POLL_IN)
		(void)fcntl(info->si_fd, F_SETFL, 0);
	errno = saved;
}

/*
 * The command can read data before poll(2) reports it to us, but the signal of O_ASYNC always
 * comes.  Its handler clears that flag, which records the write and prevents further signals.  The
 * pipe is opened again because the command shares our flags.  SIGURG is ignored by default.
 */
static void watch_for_writes(struct input_pipe *p)
{
	const struct sigaction action = {.sa_sigaction = record_pipe_write,
	                                 .sa_flags = SA_SIGINFO | SA_RESTART};
	char path[32];

	snprintf(path, sizeof(path), "/proc/self/fd/%d", p->fd);
	p->async = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
	if (sigaction(SIGURG, &action, NULL) < 0 || fcntl(p->async, F_SETSIG, SIGURG) < 0 ||
	    fcntl(p->async, F_SETOWN, getpid()) < 0 || fcntl(p->async, F_SETFL, O_ASYNC) < 0)
		file_close_and_clear(&p->async);
}

/* The result is also true after the last writer has closed the pipe. */
static bool was_written(const struct input_pipe *p)
{
	return p->async >= 0 && (fcntl(p->async, F_GETFL) & O_ASYNC) == 0;
}

/*
 * An empty pipe looks the same after the command has read all its data as if no data had come.
 * epoll(7) keeps the difference, because it reports its entries in the order of their first wakeup:
 * write(2) wakes only the entry for input, and close(2) wakes the entry that was added last first.
 * Unlike inotify, this works for a pipe of another user, and does not delay our exit.
 */
static void watch_for_data(struct input_pipe *p)
{
	p->watch = epoll_create1(EPOLL_CLOEXEC);
	p->original = fcntl(p->fd, F_DUPFD_CLOEXEC, 0);
	(void)epoll_ctl(p->watch, EPOLL_CTL_ADD, p->fd,
	                &(struct epoll_event){EPOLLIN, {.u32 = EPOLLIN}});
	(void)epoll_ctl(p->watch, EPOLL_CTL_ADD, p->original,
	                &(struct epoll_event){.events = EPOLLRDHUP});
}

/* Call only after the writer has closed the pipe, because epoll forgets the order otherwise. */
static bool has_carried_data(const struct input_pipe *p)
{
	struct epoll_event events[2];

	return p->size > 0 || (p->arrival.revents & POLLIN) != 0 ||
	       (!p->is_complete && epoll_wait(p->watch, events, 2, 0) == 2 &&
	        events[0].data.u32 == EPOLLIN);
}

bool input_pipe_open(struct input_pipe *p, int fd, const char *name)
{
	struct stat st;

	if (fstat(fd, &st) < 0 ||
	    !(S_ISFIFO(st.st_mode) || (fd == STDIN_FILENO && S_ISSOCK(st.st_mode))) ||
	    (fcntl(fd, F_GETFL) & O_ACCMODE) == O_WRONLY)
		return false;
	*p = (struct input_pipe){.fd = fd,
	                         .name = name,
	                         .copy = -1,
	                         .original = -1,
	                         .watch = -1,
	                         .async = -1,
	                         .arrival.fd = -1};
	p->warns_in_doubt = S_ISFIFO(st.st_mode) && (fd == STDIN_FILENO || name != NULL);
	inspect_pipe(p);
	if (!p->is_complete) {
		find_enclosing_shells(p, &st);
		/* The parent of a command in a pipeline does not have the pipe. */
		if (process_has_pipe(getppid(), fd, &st, false) != 0)
			await_here_document(p, &st);
		watch_for_data(p);
		watch_for_writes(p);
		inspect_pipe(p);
	}
	if (p->is_complete)
		p->copy = copy_pipe(fd, p->size);
	else if (p->size == 0 && S_ISFIFO(st.st_mode))
		p->arrival = (struct pollfd){.fd = fd, .events = POLLIN};
	if (p->copy < 0)
		peek_pipe_head(p, p->head);
	return true;
}

enum pipe_loss input_pipe_loss(const struct input_pipe *p)
{
	const bool has_new_data = was_written(p);
	struct input_pipe now = {.fd = p->fd};

	if (p->copy >= 0)
		return PIPE_INTACT;
	inspect_pipe(&now);
	if (now.is_complete && now.size == 0 && has_carried_data(p))
		return may_shell_have_read(p) ? PIPE_MAYBE_READ : PIPE_EXHAUSTED;
	if (now.size < p->size || (now.size == p->size && has_new_data && !now.is_complete))
		return may_shell_have_read(p) ? PIPE_MAYBE_READ : PIPE_PARTLY_READ;
	/* A pipe of another user cannot be watched for writes. */
	if (p->size == 0)
		return !p->is_complete && (now.size > 0 || now.is_complete || p->async < 0)
		           ? PIPE_MAYBE_READ
		           : PIPE_INTACT;
	peek_pipe_head(p, now.head);
	return memcmp(now.head, p->head, PIPE_HEAD_LEN) != 0 ? PIPE_MAYBE_READ : PIPE_INTACT;
}

int input_pipe_replay(struct input_pipe *p, struct err *e)
{
	int replay, r = 0;

	if (p->copy < 0 || count_unread_bytes(p->fd) == p->size)
		return 0;
	if (p->original < 0)
		p->original = fcntl(p->fd, F_DUPFD_CLOEXEC, 0);
	replay = copy_pipe(p->copy, p->size);
	if (p->original < 0 || replay < 0 || dup2(replay, p->fd) < 0)
		r = err_sys(e, "copy the input for a retry");
	else
		p->is_replaced = true;
	file_close(&io_os, replay);
	return r;
}

/* Consumes from the original pipe the data that the last attempt has read only from its replay. */
static void restore_original_pipe(const struct input_pipe *p)
{
	ssize_t left = count_unread_bytes(p->original) - count_unread_bytes(p->fd);
	char chunk[PIPE_BUF];

	for (ssize_t n = 1; left > 0 && n > 0; left -= n)
		n = read(p->original, chunk, left < PIPE_BUF ? (size_t)left : PIPE_BUF);
	(void)dup2(p->original, p->fd);
}

void input_pipe_close(struct input_pipe *p)
{
	if (p->is_replaced)
		restore_original_pipe(p);
	file_close_and_clear(&p->async);
	file_close_and_clear(&p->watch);
	file_close_and_clear(&p->original);
	file_close_and_clear(&p->copy);
}
