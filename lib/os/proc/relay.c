#include "os/proc/relay.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "os/clock.h"
#include "os/file.h"
#include "os/proc/proc.h"
#include "os/proc/relay_impl.h"
#include "os/wait.h"

/*
 * This is the capacity of a pipe, so that a read never ends inside an atomic write.  Such buffers
 * are static: on the stack, the stack clash protection would touch each of their pages.
 */
#define CHUNK 65536

#define HELD_LINE_MAX (1u << 20)

enum { FD_FROM, FD_TO, STREAM_FDS };

/* ---- Opening. */

enum relay_target relay_target_of(int fd)
{
	const int flags = fcntl(fd, F_GETFL);
	struct stat st;

	if (flags < 0 || (flags & O_ACCMODE) == O_RDONLY || fstat(fd, &st) < 0)
		return RELAY_TO_CLOSED;
	if (S_ISREG(st.st_mode))
		return RELAY_TO_FILE;
	if (S_ISFIFO(st.st_mode))
		return RELAY_TO_PIPE;
	/* A placeholder for a closed standard stream is marked close-on-exec. */
	if (fd <= STDERR_FILENO && fcntl(fd, F_GETFD) == FD_CLOEXEC)
		return RELAY_TO_CLOSED;
	return isatty(fd) == 1 ? RELAY_TO_TERMINAL : RELAY_TO_OTHER;
}

static bool is_socket(int fd)
{
	struct stat st;

	return fstat(fd, &st) == 0 && S_ISSOCK(st.st_mode);
}

bool relay_is_same_target(int a, int b)
{
	struct stat x, y;

	return fstat(a, &x) == 0 && fstat(b, &y) == 0 && x.st_dev == y.st_dev &&
	       x.st_ino == y.st_ino;
}

static int open_stream(struct relay_stream *s, struct err *e)
{
	int ends[2];

	if (s->mode == RELAY_OFF)
		return 0;
	s->target = s->to >= 0 ? relay_target_of(s->to) : RELAY_TO_CLOSED;
	if (proc_pipe(ends, e) < 0)
		return -1;
	s->from = ends[0];
	s->writer = ends[1];
	return fcntl(s->from, F_SETFL, O_NONBLOCK) < 0 ? err_sys(e, "set up a pipe") : 0;
}

int relay_open(struct relay *r, struct err *e)
{
	struct relay_stream *out = &r->stream[RELAY_OUT], *err = &r->stream[RELAY_ERR];
	int result;

	out->from = out->writer = err->from = err->writer = -1;
	out->close_ns = err->close_ns = WAIT_FOREVER;
	r->has_one_target = out->mode != RELAY_OFF && err->mode != RELAY_OFF &&
	                    (out->to == err->to || relay_is_same_target(out->to, err->to));
	result = open_stream(out, e);
	if (r->joins && r->has_one_target) {
		err->mode = RELAY_OFF;
		err->to = out->writer;
	}
	if (result < 0 || open_stream(err, e) < 0) {
		for (struct relay_stream *s = out; s <= err; s++) {
			file_close_and_clear(&s->from);
			file_close_and_clear(&s->writer);
		}
		return -1;
	}
	r->is_open = true;
	return 0;
}

int relay_command_fd(const struct relay *r, enum relay_index index)
{
	if (r == NULL || !r->is_open)
		return STDOUT_FILENO + (int)index;
	return r->stream[index].mode == RELAY_OFF ? r->stream[index].to : r->stream[index].writer;
}

void relay_adopt(struct relay *r, enum relay_index index, int from, int to)
{
	assert(r->is_open && r->stream[index].mode == RELAY_OFF);
	r->stream[index] = (struct relay_stream){.mode = RELAY_PASS,
	                                         .to = to,
	                                         .from = from,
	                                         .writer = -1,
	                                         .target = relay_target_of(to),
	                                         .close_ns = WAIT_FOREVER};
}

/* ---- The state of a stream. */

static bool wants_copy(const struct relay_stream *s)
{
	return s->mode == RELAY_KEEP || s->mode == RELAY_HOLD;
}

static bool is_kept(const struct relay *r, const struct relay_stream *s)
{
	return wants_copy(s) && r->overflow.code == 0;
}

uint64_t relay_pending(const struct relay_stream *s)
{
	return s->to < 0 ? 0 : s->kept.size - s->kept_sent + s->queue.len - s->queue_sent;
}

static bool may_read(const struct relay *r, const struct relay_stream *s)
{
	const struct relay_stream *err = &r->stream[RELAY_ERR];

	/* Output of either stream can make on_data() queue more with relay_send(). */
	if (err->mode == RELAY_CONSUME && relay_pending(err) > 0)
		return false;
	return is_kept(r, s) || relay_pending(s) == 0;
}

static bool has_due_output(const struct relay *r, const struct relay_stream *s)
{
	return relay_pending(s) > 0 && (s->mode != RELAY_HOLD || !is_kept(r, s) || r->is_released);
}

void relay_release(struct relay *r)
{
	for (; r != NULL; r = r->outer)
		r->is_released = true;
}

/*
 * Returns true if the stream has output to write now.  If both streams share a destination, stderr
 * waits for stdout, so that it does not split a line.
 */
static bool may_write(const struct relay *r, const struct relay_stream *s)
{
	const struct relay_stream *out = &r->stream[RELAY_OUT];

	return has_due_output(r, s) && (s == out || !r->has_one_target || !has_due_output(r, out));
}

/* ---- Writing. */

/*
 * Closes our end of the pipe, so that the command gets SIGPIPE at its next write, as it would
 * without the wrapper.
 */
static void close_command_pipe(struct relay *r, struct relay_stream *s)
{
	if (s->from >= 0 && r->overflow.code == 0)
		err_set(&r->overflow, EPIPE, "the reader of its output has exited");
	file_close_and_clear(&s->from);
}

/*
 * Drops the pending output after a write error and warns once, but keeps the stream open.  A daemon
 * may write for months, so a disk that is full for a moment must not silence it.
 */
static void skip_pending(struct relay *r, struct relay_stream *s, int code)
{
	struct err e;

	s->kept_sent = s->kept.size;
	buf_clear(&s->queue);
	s->queue_sent = 0;
	if (s->is_failing)
		return;
	s->is_failing = true;
	err_set(&e, code, "later output of the command is lost: write to standard %s: %s",
	        s->to == STDERR_FILENO ? "error" : "output", strerror(code));
	relay_warn(r, &e);
}

/*
 * Handles a failed write to the destination.  After an error such as a full disk the command keeps
 * running, as it would without the wrapper.
 */
static void handle_write_error(struct relay *r, struct relay_stream *s, int code)
{
	const bool has_reader = code != EPIPE && code != ECONNRESET;

	pipe_lock_release(&s->lock, s->to);
	if (has_reader && r->is_forwarder) {
		skip_pending(r, s, code);
		return;
	}
	s->error = has_reader ? code : EPIPE;
	s->to = -1;
	if (has_reader || s->mode == RELAY_CONSUME)
		return;
	s->close_ns = wait_deadline_ms(r->reader_grace_ms);
	if (r->reader_grace_ms == 0)
		close_command_pipe(r, s);
}

/*
 * A descriptor that is not open for writing, such as the read end of a pipe, never polls as
 * writable, so we cannot wait for a write to fail.
 */
void relay_fail_closed(struct relay *r)
{
	for (struct relay_stream *s = r->stream; s < r->stream + RELAY_STREAMS; s++)
		if (s->target == RELAY_TO_CLOSED && has_due_output(r, s))
			handle_write_error(r, s, EBADF);
}

/*
 * Returns how many bytes to write in one call.  A writable pipe accepts PIPE_BUF bytes atomically
 * and without blocking.  Pieces end at a line end, so that the lines of commands that share the
 * pipe do not mix.
 */
static size_t piece_length(const struct relay_stream *s, struct span data)
{
	const char *line_end;

	if (s->target == RELAY_TO_FILE || data.len <= PIPE_BUF)
		return data.len;
	line_end = memrchr(data.p, '\n', PIPE_BUF);
	return line_end != NULL ? (size_t)(line_end - data.p) + 1 : PIPE_BUF;
}

static bool needs_pipe_lock(const struct relay *r, const struct relay_stream *s)
{
	return r->locks_lines &&
	       (s->target == RELAY_TO_PIPE || (s->target == RELAY_TO_OTHER && is_socket(s->to)));
}

/* Writes what the destination accepts without blocking, and adds the number of bytes to *sent. */
static void write_pieces(struct relay *r, struct relay_stream *s, struct span data, uint64_t *sent)
{
	struct pollfd ready = {.fd = s->to, .events = POLLOUT};
	const bool needs_lock = needs_pipe_lock(r, s);
	sigset_t mask;

	sig_pipe_off(&mask);
	while (data.len > 0 && poll(&ready, 1, 0) == 1 &&
	       (!needs_lock || pipe_lock_try(&s->lock, s->to))) {
		const ssize_t n = write(s->to, data.p, piece_length(s, data));

		if (n < 0 && errno != EAGAIN && errno != EINTR)
			handle_write_error(r, s, errno);
		if (n <= 0)
			break;
		s->is_failing = false;
		s->ends_in_line = data.p[n - 1] != '\n';
		data = (struct span){data.p + n, data.len - (size_t)n};
		*sent += (size_t)n;
	}
	if (!s->ends_in_line)
		pipe_lock_release(&s->lock, s->to);
	sig_pipe_on(&mask);
}

static void write_kept(struct relay *r, struct relay_stream *s)
{
	static char chunk[CHUNK];
	struct err e;
	const ssize_t n = spool_read(&s->kept, s->kept_sent, chunk, sizeof(chunk), &e);
	const char *line_end = n == CHUNK ? memrchr(chunk, '\n', CHUNK) : NULL;
	const size_t len = line_end != NULL ? (size_t)(line_end - chunk) + 1 : (size_t)n;

	if (n < 0)
		handle_write_error(r, s, EIO);
	else
		write_pieces(r, s, (struct span){chunk, len}, &s->kept_sent);
}

static void write_stream(struct relay *r, struct relay_stream *s)
{
	if (s->kept_sent < s->kept.size)
		write_kept(r, s);
	else
		write_pieces(r, s,
		             (struct span){s->queue.data + s->queue_sent,
		                           s->queue.len - (size_t)s->queue_sent},
		             &s->queue_sent);
	if (relay_pending(s) > 0)
		return;
	buf_clear(&s->queue);
	s->queue_sent = 0;
	/* Free the spool file early: it may be the reason why the disk is full. */
	if (!is_kept(r, s)) {
		spool_done(&s->kept);
		s->kept_sent = 0;
	}
}

/* ---- Reading. */

static void queue_bytes(struct relay *r, struct relay_stream *s, struct span data)
{
	if (s->to < 0)
		return;
	buf_add(&s->queue, data.p, data.len);
	if (s->queue.failed)
		handle_write_error(r, s, ENOMEM);
}

/* On a terminal, a progress bar that redraws its line has to stay visible. */
static bool is_line_end(const struct relay_stream *s, char c)
{
	return c == '\n' || c == '\0' || (c == '\r' && s->target == RELAY_TO_TERMINAL);
}

static void queue_lines(struct relay *r, struct relay_stream *s, struct span data)
{
	size_t len = data.len;

	while (len > 0 && !is_line_end(s, data.p[len - 1]))
		len--;
	if (len == 0 && s->line.len + data.len > HELD_LINE_MAX)
		len = data.len;
	if (data.len == 0 && s->line.len > 0)
		buf_add_char(&s->line, '\n');
	if (len > 0 || data.len == 0) {
		queue_bytes(r, s, buf_span(&s->line));
		queue_bytes(r, s, span_take(&data, len));
		buf_clear(&s->line);
	}
	buf_add(&s->line, data.p, data.len);
}

void relay_send(struct relay *r, struct span data)
{
	queue_bytes(r, &r->stream[RELAY_ERR], data);
}

static int keep_bytes(struct relay *r, struct relay_stream *s, struct span data)
{
	const uint64_t size = r->stream[RELAY_OUT].kept.size + r->stream[RELAY_ERR].kept.size;

	if (r->keep_max > 0 && size + data.len > r->keep_max)
		return err_set(&r->overflow, EMSGSIZE, "the command has written more than %ju MiB",
		               (uintmax_t)(r->keep_max >> 20));
	return spool_add(&s->kept, data, &r->overflow);
}

size_t relay_read(struct relay *r, struct relay_stream *s)
{
	static char chunk[CHUNK];
	const ssize_t n = read(s->from, chunk, sizeof(chunk));
	const struct span data = {chunk, n > 0 ? (size_t)n : 0};

	if (n < 0 && (errno == EAGAIN || errno == EINTR))
		return 0;
	if (r->on_data != NULL)
		r->on_data(r, (enum relay_index)(s - r->stream), data);
	if (r->holds_lines)
		queue_lines(r, s, data);
	if (data.len == 0) {
		file_close_and_clear(&s->from);
		return 0;
	}
	if (s->mode != RELAY_CONSUME && !r->holds_lines &&
	    (!is_kept(r, s) || keep_bytes(r, s, data) < 0))
		queue_bytes(r, s, data);
	if (s->to < 0 && (clock_mono_ns() >= s->close_ns || (wants_copy(s) && !is_kept(r, s))))
		close_command_pipe(r, s);
	return data.len;
}

/* ---- Polling. */

/* A descriptor that is polled for no event still reports that its other end was closed. */
static void poll_stream(const struct relay *r, const struct relay_stream *s, struct pollfd *fds)
{
	const bool follows_reader = s->mode == RELAY_PASS && s->target == RELAY_TO_PIPE &&
	                            r->reader_grace_ms == 0 && s->from >= 0;

	fds[FD_FROM] = (struct pollfd){.fd = r->is_flushing ? -1 : s->from,
	                               .events = may_read(r, s) ? POLLIN : 0};
	fds[FD_TO] = may_write(r, s) ? (struct pollfd){.fd = s->to, .events = POLLOUT}
	                             : (struct pollfd){.fd = follows_reader ? s->to : -1};
}

size_t relay_poll_fds(const struct relay *r, struct pollfd fds[RELAY_FDS_MAX])
{
	size_t count = 0;

	for (; r != NULL && r->is_open; r = r->outer)
		for (size_t i = 0; i < RELAY_STREAMS; i++, count += STREAM_FDS) {
			assert(count < (size_t)RELAY_FDS_MAX);
			poll_stream(r, &r->stream[i], fds + count);
		}
	return count;
}

static void serve_stream(struct relay *r, struct relay_stream *s, const struct pollfd *fds)
{
	const bool has_input = fds[FD_FROM].revents != 0 && s->from >= 0;

	if (has_input)
		(void)relay_read(r, s);
	if (may_write(r, s) && (has_input || fds[FD_TO].revents != 0))
		write_stream(r, s);
	else if (fds[FD_TO].events == 0 && fds[FD_TO].revents != 0)
		handle_write_error(r, s, EPIPE);
}

void relay_serve(struct relay *r, const struct pollfd *fds)
{
	for (; r != NULL && r->is_open; r = r->outer) {
		for (size_t i = 0; i < RELAY_STREAMS; i++, fds += STREAM_FDS)
			serve_stream(r, &r->stream[i], fds);
		relay_fail_closed(r);
	}
}
