/* input: gives each attempt the same input, or reports that it cannot. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/deadline.h"
#include "base/text.h"
#include "os/clock.h"
#include "os/file.h"
#include "os/wait.h"
#include "streams.h"

#define CHUNK 65536

/* ---- Pipes, which can be read only once */

static void track_input_pipe(struct retry_input *in, int fd, const char *name)
{
	for (size_t i = 0; i < in->pipe_count; i++)
		if (in->pipes[i].fd == fd)
			return;
	if (in->pipe_count < INPUT_PIPES_MAX &&
	    input_pipe_open(&in->pipes[in->pipe_count], fd, name))
		in->pipe_count++;
}

/*
 * Records the pipes that appear in the command's arguments.  Shells pass <(...)  as /dev/fd/N or
 * /proc/self/fd/N, possibly after an option's '=' or '@'.
 */
static void track_argument_pipes(struct retry_input *in, char *const *command)
{
	for (; *command != NULL; command++) {
		const char *path = strstr(*command, "/fd/");
		struct err ignored;
		uint64_t fd;

		if (path != NULL && text_u64(path + 4, 3, INT_MAX, &fd, &ignored) == 0 &&
		    fcntl((int)fd, F_GETFD) == 0)
			track_input_pipe(in, (int)fd, *command);
	}
}

const struct input_pipe *retry_input_find_exhausted(const struct retry_input *in)
{
	for (size_t i = 0; i < in->pipe_count; i++)
		if (input_pipe_loss(&in->pipes[i]) == PIPE_EXHAUSTED)
			return &in->pipes[i];
	return NULL;
}

int retry_input_prepare_retry(struct retry_input *in, struct err *e)
{
	for (int fd = STDERR_FILENO + 1; fd <= INPUT_FD_LAST; fd++)
		if (in->is_rewound[fd])
			(void)lseek(fd, 0, SEEK_SET);
	for (size_t i = 0; i < in->pipe_count; i++) {
		struct input_pipe *p = &in->pipes[i];
		const enum pipe_loss loss = input_pipe_loss(p);
		char path[32];

		if (input_pipe_replay(p, e) < 0)
			return -1;
		if (p->has_warned || loss == PIPE_INTACT ||
		    (loss == PIPE_MAYBE_READ && !p->warns_in_doubt))
			continue;
		snprintf(path, sizeof(path), "/dev/fd/%d", p->fd);
		if (p->fd == STDIN_FILENO)
			tool_warn("the retry may get incomplete input: standard input is a pipe, "
			          "which can be read only once; use --stdin, or </dev/null");
		else
			tool_warn(
			    "the retry may get incomplete input: '%s' is a pipe, which can be "
			    "read only once; use a file",
			    p->name != NULL ? p->name : path);
		p->has_warned = true;
	}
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
 * the background, and rewinding it would make the loop repeat lines.  Also records the pipes.
 */
static void track_other_input_fds(struct retry_input *in)
{
	for (int fd = STDERR_FILENO + 1; fd <= INPUT_FD_LAST; fd++) {
		if (fcntl(fd, F_GETFD) != 0 || (fcntl(fd, F_GETFL) & O_ACCMODE) != O_RDONLY)
			continue;
		in->is_rewound[fd] = lseek(fd, 0, SEEK_CUR) == 0;
		track_input_pipe(in, fd, NULL);
	}
}

bool retry_input_open(struct retry_input *in, const struct chain *c, bool keep,
                      struct guard_result *end)
{
	struct stat st;
	struct err e;
	int n;

	*in = (struct retry_input){.fd = c->in, .start = -1};
	if (fstat(c->in, &st) == 0 && S_ISREG(st.st_mode))
		in->start = lseek(c->in, 0, SEEK_CUR);
	else if (!keep)
		track_input_pipe(in, c->in, NULL);
	track_argument_pipes(in, c->command);
	track_other_input_fds(in);
	if (!keep)
		return true;
	in->start = 0;
	n = copy_input(in, c, end, &e);
	if (n > 0 && (in->fd = spool_descriptor(&in->copy, &e)) < 0)
		n = -1;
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

int retry_input_rewind(struct retry_input *in, struct err *e)
{
	if (in->start < 0 || lseek(in->fd, 0, SEEK_CUR) == in->start)
		return 0;
	if (in->fd == STDIN_FILENO && in->inherited == 0)
		reopen_standard_input(in);
	if (lseek(in->fd, in->start, SEEK_SET) < 0)
		return err_sys(e, "rewind standard input");
	return 0;
}

void retry_input_close(struct retry_input *in)
{
	if (in->inherited > 0)
		restore_standard_input(in);
	while (in->pipe_count > 0)
		input_pipe_close(&in->pipes[--in->pipe_count]);
	spool_done(&in->copy);
}
