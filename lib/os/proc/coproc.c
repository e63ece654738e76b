#include "os/proc/coproc.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "base/container_of.h"
#include "os/clock.h"
#include "os/file.h"
#include "os/proc/proc_descendants.h"
#include "os/proc/sig.h"
#include "os/rand.h"
#include "os/wait.h"

#define PIPE_BYTES (1 << 20) /* the size that is requested, so that a batch is one write */
#define CHUNK      (64u << 10)

/*
 * Policy for when the unread replies reach their limit: let the child wait, fail, or drop the
 * replies.
 */
enum when_full { FULL_WAIT, FULL_FAIL, FULL_DROP };

struct read_limits {
	size_t max_unread;
	enum when_full full;
	int64_t deadline_ns;
};

/* Callers may move a struct coproc, so the pointer to its relay is set before each use. */
static struct command *command_of(struct coproc *c)
{
	c->command.relay = &c->relay;
	c->command.proc.mark = c->mark[0] != '\0' ? c->mark : NULL;
	return &c->command;
}

/* ---- Start. */

/* Creates a pipe and makes our end of it, ret[mine], non-blocking. */
static int make_half_nonblocking_pipe(int ret[2], int mine, struct err *e)
{
	if (proc_pipe(ret, e) < 0)
		return -1;
	(void)fcntl(ret[0], F_SETPIPE_SZ, PIPE_BYTES);
	return fcntl(ret[mine], F_SETFL, O_NONBLOCK) < 0 ? err_sys(e, "create a pipe") : 0;
}

struct child_pipes {
	int in[2], out[2];
};

static void keep_stderr(struct relay *r, enum relay_index index, struct span data)
{
	struct coproc *c = container_of(r, struct coproc, relay);
	struct buf *tail = &c->err;

	(void)index;
	if (c->on_output != NULL)
		c->on_output(c->arg, data);
	buf_add(tail, data.p, data.len);
	if (tail->len > COPROC_STDERR_MAX)
		buf_consume(tail, tail->len - COPROC_STDERR_MAX);
}

/*
 * Opens the relay for the child's stderr.  The child keeps running even if the reader of our stderr
 * exits.
 */
static int open_relay(struct coproc *c, const struct coproc_spec *spec, struct err *e)
{
	struct relay_stream *err = &c->relay.stream[RELAY_ERR];

	c->relay = (struct relay){.stream = {{.to = STDOUT_FILENO}, {.to = STDERR_FILENO}},
	                          .joins = true,
	                          .reader_grace_ms = -1,
	                          .locks_lines = spec->tees_lines,
	                          .holds_lines = spec->tees_lines,
	                          .on_data = keep_stderr};
	if (spec->tee_stderr)
		err->mode = RELAY_PASS;
	else if (spec->keep_stderr)
		*err = (struct relay_stream){.mode = RELAY_CONSUME, .to = -1};
	if (err->mode != RELAY_OFF && spec->tee_stdout)
		c->relay.stream[RELAY_OUT] = *err;
	return relay_open(&c->relay, e);
}

/* Starts the command with a new mark in its environment. */
static int start_marked_child(struct coproc *c, struct err *e)
{
	const char *outer = getenv(PROC_MARK_VARIABLE);
	unsigned char id[ID_LEN];
	struct buf entry = {0};
	struct buf env = {0};
	int r = -1;

	if (rand_bytes(id, sizeof(id), e) < 0)
		return -1;
	id_put_hex(c->mark, id);
	buf_printf(&entry, PROC_MARK_VARIABLE "=%s%s%s%c", outer != NULL ? outer : "",
	           outer != NULL ? " " : "", c->mark, '\0');
	for (const char *const *v = c->command.spec.env; v != NULL && *v != NULL; v++)
		buf_add(&env, v, sizeof(*v));
	buf_add(&env, (const char *[]){entry.data, NULL}, 2 * sizeof(const char *));
	c->command.spec.env = (void *)env.data;
	c->command.spec.mark = c->mark;
	if (buf_ok(&entry, e) == 0 && buf_ok(&env, e) == 0)
		r = command_start(command_of(c), e);
	buf_done(&entry);
	buf_done(&env);
	return r;
}

static int start_child(struct coproc *c, const struct coproc_spec *spec,
                       const struct child_pipes *p, struct err *e)
{
	struct proc_fd fds[2 + COPROC_FDS_MAX] = {{p->in[0], STDIN_FILENO}};
	size_t count = 1;

	if (p->out[1] >= 0)
		fds[count++] = (struct proc_fd){p->out[1], spec->replies_on_3 ? 3 : STDOUT_FILENO};
	assert(spec->fd_count <= COPROC_FDS_MAX);
	for (size_t i = 0; i < spec->fd_count; i++)
		fds[spec->fds[i].to == STDIN_FILENO ? 0 : count++] = spec->fds[i];
	c->command = (struct command){.spec = {.argv = spec->argv,
	                                       .fds = fds,
	                                       .fd_count = count,
	                                       .env = spec->env,
	                                       .reaps_group = true,
	                                       .spares_daemons = spec->reach == COPROC_SESSION,
	                                       .is_only_child = spec->reach == COPROC_ALL,
	                                       .kill_after_ms = spec->kill_after_ms,
	                                       .watchdog_fds = {spec->watchdog_fd},
	                                       .lease_fd = spec->lease_fd,
	                                       .spare_watchdog = spec->spare_watchdog},
	                              .kind = COMMAND_WORKER,
	                              .sig = spec->sig,
	                              .before = spec->before,
	                              .arg = spec->arg};
	return spec->reach == COPROC_GROUP ? command_start(command_of(c), e)
	                                   : start_marked_child(c, e);
}

int coproc_start(struct coproc *c, const struct coproc_spec *spec, struct err *e)
{
	struct child_pipes p = {{-1, -1}, {-1, -1}};

	*c = (struct coproc){.to = -1,
	                     .from = -1,
	                     .replies_on_3 = spec->replies_on_3,
	                     .on_output = spec->on_output,
	                     .arg = spec->arg};
	if (make_half_nonblocking_pipe(p.in, 1, e) == 0 &&
	    (spec->no_replies || make_half_nonblocking_pipe(p.out, 0, e) == 0) &&
	    open_relay(c, spec, e) == 0 && start_child(c, spec, &p, e) == 0) {
		c->to = p.in[1];
		c->from = p.out[0];
		p.in[1] = p.out[0] = -1;
	} else {
		relay_close(&c->relay);
		buf_done(&c->err);
	}
	for (int i = 0; i < 2; i++) {
		file_close_and_clear(&p.in[i]);
		file_close_and_clear(&p.out[i]);
	}
	return c->to < 0 ? -1 : 0;
}

/* ---- Bytes to the child. */

void coproc_send(struct coproc *c, const void *p, size_t n)
{
	if (c->sent == c->queue.len) {
		buf_clear(&c->queue);
		c->sent = 0;
	} else if (c->sent > CHUNK && c->sent > c->queue.len / 2) {
		/* Drop sent bytes: a queue that never empties would keep them all. */
		buf_consume(&c->queue, c->sent);
		c->sent = 0;
	}
	if (!c->end_input)
		buf_add(&c->queue, p, n);
}

void coproc_end_input(struct coproc *c)
{
	c->end_input = true;
	if (c->sent == c->queue.len)
		file_close_and_clear(&c->to);
}

static bool has_queued_input(const struct coproc *c)
{
	return c->to >= 0 && c->sent < c->queue.len;
}

static ssize_t write_without_sigpipe(int fd, const void *p, size_t n)
{
	sigset_t before;
	ssize_t sent;

	sig_pipe_off(&before);
	sent = write(fd, p, n);
	sig_pipe_on(&before);
	return sent;
}

/* Writes as much as possible without blocking. */
static int write_queue(struct coproc *c, struct err *e)
{
	while (has_queued_input(c)) {
		ssize_t n =
		    write_without_sigpipe(c->to, c->queue.data + c->sent, c->queue.len - c->sent);

		if (n >= 0) {
			c->sent += (size_t)n;
		} else if (errno == EPIPE) {
			file_close_and_clear(&c->to);
		} else if (errno != EINTR) {
			return errno == EAGAIN ? 0 : err_sys(e, "write to a command");
		}
	}
	if (c->end_input)
		file_close_and_clear(&c->to);
	return 0;
}

/* ---- Bytes from the child. */

/*
 * Appends up to `max` available bytes without blocking, and closes the descriptor at end of file.
 * Returns the number of bytes read, or -1 on error.
 */
static ssize_t read_available(int *fd, struct buf *b, size_t max, struct err *e)
{
	char *to = buf_reserve(b, max);
	ssize_t n;

	if (to == NULL)
		return buf_ok(b, e);
	n = wait_read(*fd, to, max);
	if (n > 0)
		b->len += (size_t)n;
	else if (n == 0)
		file_close_and_clear(fd);
	else if (errno != EAGAIN)
		return err_sys(e, "read from a command");
	return n < 0 ? 0 : n;
}

static size_t unread_bytes(const struct coproc *c)
{
	return c->replies.len - c->taken;
}

static ssize_t buffer_child_replies(struct coproc *c, size_t max, const struct read_limits *limits,
                                    struct err *e)
{
	ssize_t n;

	if (c->taken > 0 && (c->taken == c->replies.len || c->taken > CHUNK)) {
		buf_consume(&c->replies, c->taken);
		c->scanned -= c->taken;
		c->taken = 0;
	}
	if (unread_bytes(c) >= limits->max_unread && limits->full == FULL_FAIL)
		return err_set(e, EMSGSIZE, "the command wrote more output than was requested");
	if (unread_bytes(c) >= limits->max_unread && limits->full == FULL_DROP)
		c->replies.len = c->taken = c->scanned = 0;
	n = read_available(&c->from, &c->replies, max, e);
	if (n > 0 && c->on_output != NULL)
		c->on_output(c->arg,
		             (struct span){c->replies.data + c->replies.len - n, (size_t)n});
	return n;
}

/*
 * Reads the remaining replies after the child has exited.  They may still be passing through
 * another process, such as the tee of `exec > >(tee log)`.  A daemon could write forever, so both
 * time and size are limited.
 */
static int read_last_replies(struct coproc *c, const struct read_limits *limits, struct err *e)
{
	const int64_t deadline_ns = wait_deadline_ms(c->replies_on_3 ? 0 : RELAY_RESULT_LINGER_MS);
	/* Bytes that are already in the pipe come from the child itself, and are always read. */
	int left = 0;

	if (c->from >= 0 && ioctl(c->from, FIONREAD, &left) < 0)
		left = 0;
	while (c->from >= 0 && wait_readable(c->from, deadline_ns, e) == 1) {
		const ssize_t got = buffer_child_replies(c, CHUNK, limits, e);

		if (got < 0)
			return -1;
		left -= (int)got;
		if (left < 0 &&
		    (unread_bytes(c) >= limits->max_unread || clock_mono_ns() >= deadline_ns))
			break;
	}
	return 0;
}

/*
 * Closes the pipes.  Later output from processes that the child left running is not a reply, so it
 * goes to our stderr.
 */
static void close_pipes(struct coproc *c, int64_t deadline_ns)
{
	file_close_and_clear(&c->to);
	(void)relay_collect(&c->relay, NULL, 0);
	(void)relay_flush(&c->relay, NULL, deadline_ns);
	c->on_output = NULL; /* The process that forwards later output must not call it. */
	if (c->from >= 0 && !c->replies_on_3 && c->relay.is_open) {
		c->relay.on_data = NULL;
		relay_adopt(&c->relay, RELAY_OUT, c->from, STDERR_FILENO);
		c->from = -1;
	}
	file_close_and_clear(&c->from);
	relay_close(&c->relay);
}

/* ---- Waiting. */

/* Waits once and serves the pipes.  Returns COPROC_READY if anything has changed. */
static enum coproc_result poll_pipes(struct coproc *c, const struct read_limits *limits,
                                     struct err *e)
{
	bool listens = unread_bytes(c) < limits->max_unread || limits->full != FULL_WAIT;
	struct pollfd fds[] = {
	    {.fd = has_queued_input(c) ? c->to : -1, .events = POLLOUT},
	    {.fd = listens ? c->from : -1, .events = POLLIN},
	};
	const enum command_event event =
	    command_wait(command_of(c), fds, 2, limits->deadline_ns, e);

	if (event == COMMAND_FAILED)
		return COPROC_FAILED;
	if (event == COMMAND_TIMEOUT)
		return COPROC_TIMEOUT;
	if (event == COMMAND_SIGNAL)
		return COPROC_SIGNAL;
	if (fds[0].revents != 0 && write_queue(c, e) < 0)
		return COPROC_FAILED;
	if (fds[1].revents != 0 && buffer_child_replies(c, CHUNK, limits, e) < 0)
		return COPROC_FAILED;
	if (event != COMMAND_ENDED)
		return COPROC_READY;
	if (read_last_replies(c, limits, e) < 0)
		return COPROC_FAILED;
	close_pipes(c, WAIT_FOREVER);
	return COPROC_READY;
}

enum coproc_result coproc_flush(struct coproc *c, int64_t deadline_ns, struct err *e)
{
	struct read_limits limits = {COPROC_AHEAD_MAX, FULL_FAIL, deadline_ns};

	/* Usually the pipe has room, and no wait is needed. */
	if (buf_ok(&c->queue, e) < 0 || write_queue(c, e) < 0)
		return COPROC_FAILED;
	while (has_queued_input(c)) {
		enum coproc_result r = poll_pipes(c, &limits, e);

		if (r != COPROC_READY)
			return r;
	}
	return c->sent < c->queue.len ? COPROC_END : COPROC_READY;
}

/* Returns the next n bytes of the replies in *ret, and skips `skip` bytes after them. */
static enum coproc_result consume_replies(struct coproc *c, size_t n, size_t skip, struct span *ret)
{
	*ret = n > 0 ? (struct span){c->replies.data + c->taken, n} : (struct span){"", 0};
	c->taken += n + skip;
	c->scanned = c->taken;
	return COPROC_READY;
}

enum coproc_result coproc_read_line(struct coproc *c, size_t max, struct span *ret,
                                    int64_t deadline_ns, struct err *e)
{
	struct read_limits limits = {max > COPROC_AHEAD_MAX ? max + 1 : COPROC_AHEAD_MAX, FULL_WAIT,
	                             deadline_ns};

	if (buf_ok(&c->queue, e) < 0)
		return COPROC_FAILED;
	for (;;) {
		size_t n = c->replies.len - c->scanned;
		const char *lf = n > 0 ? memchr(c->replies.data + c->scanned, '\n', n) : NULL;
		size_t len =
		    lf != NULL ? (size_t)(lf - c->replies.data) - c->taken : unread_bytes(c);
		enum coproc_result r;

		if (len > max) {
			err_set(e, EMSGSIZE, "an output line has more than %zu bytes", max);
			return COPROC_FAILED;
		}
		if (lf != NULL)
			return consume_replies(c, len, 1, ret);
		c->scanned = c->replies.len;
		if (c->from < 0)
			return len > 0 ? consume_replies(c, len, 0, ret) : COPROC_END;
		r = poll_pipes(c, &limits, e);
		if (r != COPROC_READY)
			return r;
	}
}

enum coproc_result coproc_read_rest(struct coproc *c, size_t max, struct span *ret,
                                    int64_t deadline_ns, struct err *e)
{
	struct read_limits limits = {max + 1, FULL_WAIT, deadline_ns};

	if (buf_ok(&c->queue, e) < 0)
		return COPROC_FAILED;
	while (c->from >= 0 && unread_bytes(c) <= max) {
		enum coproc_result r = poll_pipes(c, &limits, e);

		if (r != COPROC_READY)
			return r;
	}
	if (unread_bytes(c) > max) {
		err_set(e, EMSGSIZE, "the output has more than %zu bytes", max);
		return COPROC_FAILED;
	}
	return consume_replies(c, unread_bytes(c), 0, ret);
}

enum coproc_result coproc_wait(struct coproc *c, int64_t deadline_ns, struct err *e)
{
	struct read_limits limits = {COPROC_AHEAD_MAX, FULL_DROP, deadline_ns};

	if (buf_ok(&c->queue, e) < 0)
		return COPROC_FAILED;
	while (!c->command.proc.ended) {
		enum coproc_result r = poll_pipes(c, &limits, e);

		if (r != COPROC_READY)
			return r;
	}
	return COPROC_READY;
}

struct span coproc_unread(const struct coproc *c)
{
	if (unread_bytes(c) == 0)
		return span_str("");
	return (struct span){c->replies.data + c->taken, unread_bytes(c)};
}

int coproc_stop(struct coproc *c, struct err *e)
{
	struct proc *p = &command_of(c)->proc;

	if (p->ended && p->is_only_child) {
		proc_begin_stop(p);
		if (proc_finish_stop(p, wait_deadline_ms(p->kill_after_ms), NULL, e) < 0)
			return -1;
	}
	/*
	 * Stop the child before closing its pipes, because end of file could let a script go on to
	 * its next command.
	 */
	if (command_stop(command_of(c), e) < 0)
		return -1;
	file_close_and_clear(&c->from);
	close_pipes(c, wait_deadline_ms(RELAY_LINGER_MS));
	return 0;
}

void coproc_done(struct coproc *c)
{
	/*
	 * If the child was never started, the descriptors may all be zero and must not be closed.
	 */
	if (c->command.proc.pid > 0) {
		command_done(&c->command);
		file_close_and_clear(&c->from);
		close_pipes(c, wait_deadline_ms(RELAY_LINGER_MS));
	}
	buf_done(&c->queue);
	buf_done(&c->replies);
	buf_done(&c->err);
	*c = (struct coproc){.to = -1, .from = -1};
}
