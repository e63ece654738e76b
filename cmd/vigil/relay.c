#include "relay.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "os/clock.h"
#include "os/file.h"
#include "os/proc/detached.h"
#include "os/proc/proc_group.h"
#include "os/proc/sig.h"
#include "os/wait.h"
#include "vigil/run_record.h"

#define GROUP_POLL_MS 10
#define STREAMS       2
#define LATE_WAIT_MS  250 /* for the output of processes that the command has left */

/* ---- Before the command. */

static bool is_same_file(const struct stat *a, const struct stat *b)
{
	return a->st_dev == b->st_dev && a->st_ino == b->st_ino && a->st_rdev == b->st_rdev;
}

static int open_stream(struct relay_stream *s, const struct stat *st, struct err *e)
{
	int pair[2];

	if (S_ISREG(st->st_mode)) {
		int flags = fcntl(s->to, F_GETFL);

		s->is_file = true;
		s->start =
		    flags >= 0 && (flags & O_APPEND) != 0 ? st->st_size : lseek(s->to, 0, SEEK_CUR);
		return 0;
	}
	if (isatty(s->to))
		return 0;
	if (proc_pipe(pair, e) < 0)
		return -1;
	s->from = pair[0];
	s->write_fd = pair[1];
	return fcntl(s->from, F_SETFL, O_NONBLOCK) < 0 ? err_sys(e, "prepare a pipe") : 0;
}

/* A closed one is open for reading by now (tool_init()), so that a write to it fails as before. */
static bool can_write(int fd)
{
	int flags = fcntl(fd, F_GETFL);

	return flags >= 0 && (flags & O_ACCMODE) != O_RDONLY;
}

int relay_open(struct output_relay *r, bool keep, struct err *e)
{
	struct stat st[STREAMS] = {0};

	*r = (struct output_relay){0};
	for (int i = 0; i < STREAMS; i++)
		r->stream[i] = (struct relay_stream){.to = i + 1, .from = -1, .write_fd = -1};
	for (int i = 0; keep && i < STREAMS; i++) {
		if (!can_write(i + 1) || fstat(i + 1, &st[i]) < 0)
			continue;
		if (i == 1 && is_same_file(&st[0], &st[1]))
			break;
		if (open_stream(&r->stream[i], &st[i], e) < 0) {
			relay_close(r);
			return -1;
		}
	}
	return 0;
}

/* Both went to the same place, when only the first one has a pipe and the places are equal. */
static bool is_joined(void)
{
	struct stat out, err;

	return fstat(1, &out) == 0 && fstat(2, &err) == 0 && is_same_file(&out, &err);
}

size_t relay_fds(const struct output_relay *r, struct proc_fd fds[2])
{
	size_t count = 0;

	for (int i = 0; i < STREAMS; i++)
		if (r->stream[i].write_fd >= 0)
			fds[count++] = (struct proc_fd){r->stream[i].write_fd, r->stream[i].to};
	if (count == 1 && r->stream[0].write_fd >= 0 && is_joined())
		fds[count++] = (struct proc_fd){r->stream[0].write_fd, 2};
	return count;
}

void relay_started(struct output_relay *r)
{
	for (int i = 0; i < STREAMS; i++) {
		file_close(&io_os, r->stream[i].write_fd);
		r->stream[i].write_fd = -1;
	}
}

/* ---- While it runs. */

static void keep_tail(struct buf *tail, const char *p, size_t n)
{
	if (tail->len + n > (size_t)2 * RECORD_OUTPUT_MAX)
		buf_consume(tail, tail->len - RECORD_OUTPUT_MAX);
	buf_add(tail, p, n);
}

static void end_stream(struct relay_stream *s)
{
	file_close(&io_os, s->from);
	s->from = -1;
	s->at = s->len = 0;
}

/* True: there is something to write now. */
static bool read_piece(struct output_relay *r, struct relay_stream *s)
{
	ssize_t got = read(s->from, s->piece, sizeof(s->piece));

	if (got < 0 && (errno == EAGAIN || errno == EINTR))
		return false;
	if (got <= 0) {
		end_stream(s);
		return false;
	}
	s->at = 0;
	s->len = (size_t)got;
	keep_tail(&r->tail, s->piece, s->len);
	return true;
}

/* A failed write is the command's to know: it gets SIGPIPE at its next one. */
static void write_piece(struct relay_stream *s)
{
	ssize_t wrote = write(s->to, s->piece + s->at, s->len - s->at);

	if (wrote < 0 && errno != EAGAIN && errno != EINTR)
		end_stream(s);
	else if (wrote > 0)
		s->at += (size_t)wrote;
}

static struct pollfd poll_of(const struct relay_stream *s)
{
	if (s->from < 0)
		return (struct pollfd){.fd = -1};
	return s->at < s->len ? (struct pollfd){.fd = s->to, .events = POLLOUT}
	                      : (struct pollfd){.fd = s->from, .events = POLLIN};
}

void relay_watch(const struct output_relay *r, struct supervision *s)
{
	for (int i = 0; i < STREAMS; i++)
		s->fds[i] = poll_of(&r->stream[i]);
	s->fd_count = STREAMS;
}

static void carry_ready(struct output_relay *r, const struct pollfd fds[STREAMS])
{
	for (int i = 0; i < STREAMS; i++) {
		struct relay_stream *stream = &r->stream[i];

		if (fds[i].revents == 0 || stream->from < 0)
			continue;
		if (stream->at < stream->len)
			write_piece(stream);
		else
			(void)read_piece(r, stream);
	}
}

void relay_carry(struct output_relay *r, const struct supervision *s)
{
	carry_ready(r, s->fds);
}

/* ---- After it. */

/* Runs in a detached process, until all writers have closed the pipe or its reader has gone. */
static int forward_late_output(void *arg)
{
	struct relay_stream *s = arg;
	int flags = fcntl(DETACHED_FD, F_GETFL);
	ssize_t got;

	for (int fd = 0; fd < DETACHED_FD; fd++)
		if (fd != s->to)
			close(fd);
	if (chdir("/") < 0 || flags < 0 || fcntl(DETACHED_FD, F_SETFL, flags & ~O_NONBLOCK) < 0 ||
	    wait_write(s->to, s->piece + s->at, s->len - s->at) < 0)
		return 1;
	while ((got = read(DETACHED_FD, s->piece, sizeof(s->piece))) > 0)
		if (wait_write(s->to, s->piece, (size_t)got) < 0)
			return 1;
	return 0;
}

/* Returns a pending signal that ends us, or 0. */
static int take_signal(const struct sig *sig)
{
	struct sig_got got;

	while (sig_next(sig, &got) == 1)
		if (got.signal == SIGTERM || got.signal == SIGINT || got.signal == SIGHUP)
			return got.signal;
	return 0;
}

/* Write what is left of a piece, wherever it takes time; returns a signal that ends us, or 0. */
static int write_rest(struct relay_stream *s, const struct sig *sig)
{
	while (s->from >= 0 && s->at < s->len) {
		struct pollfd fds[] = {{.fd = s->to, .events = POLLOUT},
		                       {.fd = sig->fd, .events = POLLIN}};
		struct err ignored;
		int signal;

		if (wait_ready(fds, 2, WAIT_FOREVER, &ignored) < 0)
			return 0;
		if (fds[1].revents != 0 && (signal = take_signal(sig)) != 0)
			return signal;
		if (fds[0].revents != 0)
			write_piece(s);
	}
	return 0;
}

/*
 * All that the command has written is in the pipe when it has ended.  What comes behind that is
 * from a process that it has left, which may write forever.
 */
static int finish_stream(struct output_relay *r, struct relay_stream *s, const struct sig *sig)
{
	int left = 0;
	int signal;

	if (ioctl(s->from, FIONREAD, &left) < 0)
		left = 0;
	signal = write_rest(s, sig);
	while (signal == 0 && s->from >= 0 && left > 0 && read_piece(r, s)) {
		left -= (int)s->len;
		signal = write_rest(s, sig);
	}
	return signal;
}

/*
 * A process that the command has left often ends right after it, as the tee of `exec > >(tee log)`
 * does, and its last lines belong in the record.  Without such a process the pipes are at their end
 * already, and nothing waits.
 */
static int await_late_output(struct output_relay *r, const struct sig *sig)
{
	const int64_t deadline_ns = wait_deadline_ms(LATE_WAIT_MS);
	struct detached forwarder;
	struct err ignored;
	int signal = 0;

	while (signal == 0 && (r->stream[0].from >= 0 || r->stream[1].from >= 0) &&
	       clock_mono_ns() < deadline_ns) {
		struct pollfd fds[] = {poll_of(&r->stream[0]),
		                       poll_of(&r->stream[1]),
		                       {.fd = sig->fd, .events = POLLIN}};

		if (wait_ready(fds, STREAMS + 1, deadline_ns, &ignored) <= 0)
			break;
		carry_ready(r, fds);
		if (fds[STREAMS].revents != 0)
			signal = take_signal(sig);
	}
	for (struct relay_stream *s = r->stream; s < r->stream + STREAMS; s++)
		if (s->from >= 0)
			(void)detached_fork(&forwarder, s->from, forward_late_output, s, &ignored);
	return signal;
}

/* A file that the command has written itself. */
static void read_file(struct output_relay *r, const struct relay_stream *s)
{
	char path[32];
	struct stat st;
	off_t from;
	int fd;

	snprintf(path, sizeof(path), "/proc/self/fd/%d", s->to);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	/* The file that cron gives to a user's job belongs to root, but is open for reading too. */
	if (fd < 0)
		fd = fcntl(s->to, F_DUPFD_CLOEXEC, 0);
	if (fd < 0)
		return;
	if (fstat(fd, &st) == 0 && st.st_size > s->start) {
		struct err ignored;
		ssize_t got;
		char *to = buf_reserve(&r->tail, RECORD_OUTPUT_MAX);

		from = st.st_size - s->start > RECORD_OUTPUT_MAX ? st.st_size - RECORD_OUTPUT_MAX
		                                                 : s->start;
		got = to == NULL ? -1
		                 : file_read_at(&io_os, fd, to, RECORD_OUTPUT_MAX, from, &ignored);
		if (got > 0)
			r->tail.len += (size_t)got;
	}
	file_close(&io_os, fd);
}

/* cron gives a job a file as its output, and a file does not show whether a writer is left. */
static int await_group(pid_t group, const struct sig *sig)
{
	const int64_t deadline_ns = wait_deadline_ms(LATE_WAIT_MS);
	struct err ignored;
	int signal = 0;

	while (signal == 0 && proc_group_runs(group) && clock_mono_ns() < deadline_ns)
		if (wait_readable(sig->fd, wait_deadline_ms(GROUP_POLL_MS), &ignored) > 0)
			signal = take_signal(sig);
	return signal;
}

int relay_finish(struct output_relay *r, pid_t group, const struct sig *sig)
{
	int signal = 0;

	for (int i = 0; i < STREAMS && signal == 0; i++)
		if (r->stream[i].from >= 0)
			signal = finish_stream(r, &r->stream[i], sig);
	if (signal == 0)
		signal = await_late_output(r, sig);
	if (signal == 0 && group > 0 && (r->stream[0].is_file || r->stream[1].is_file))
		signal = await_group(group, sig);
	for (int i = 0; i < STREAMS; i++)
		if (r->stream[i].is_file)
			read_file(r, &r->stream[i]);
	return signal;
}

struct span relay_tail(struct output_relay *r, size_t max)
{
	struct span tail = {r->tail.data, r->tail.len};

	if (tail.len <= max)
		return tail;
	tail = (struct span){tail.p + tail.len - max, max};
	while (tail.len > 0 && ((unsigned char)*tail.p & 0xc0) == 0x80)
		tail = (struct span){tail.p + 1, tail.len - 1};
	return tail;
}

void relay_close(struct output_relay *r)
{
	for (int i = 0; i < STREAMS; i++)
		end_stream(&r->stream[i]);
	relay_started(r);
	buf_done(&r->tail);
}
