#include "os/proc/input_pipe.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/hash.h"
#include "os/clock.h"
#include "os/file.h"
#include "os/linux.h"
#include "os/proc/proc_fs.h"
#include "os/wait.h"

#define WINDOW_SIZE  (256 << 10)
#define KEPT_MAX     (UINT64_C(1) << 30)
#define PAUSE_MIN_NS (CLOCK_NS_PER_MS / 50)
#define TURN_NS      (50 * CLOCK_NS_PER_MS)

/* The bytes of the source that its readers lock.  Lower bytes belong to os/lock/pipe_lock.h. */
enum source_byte { BYTE_TURN = 2, BYTE_WAITING };

/* Holds data only within one function call. */
static char chunk[WINDOW_SIZE];

/* Reads from the source without blocking.  With `peeks`, the data stays in the source. */
static ssize_t read_source(const struct input_pipe *p, char *to, size_t size, bool peeks)
{
	ssize_t n;

	if (p->is_socket)
		return recv(p->source, to, size, MSG_DONTWAIT | (peeks ? MSG_PEEK : 0));
	n = peeks ? tee(p->source, p->scratch[1], size, SPLICE_F_NONBLOCK)
	          : splice(p->source, NULL, p->scratch[1], NULL, size, SPLICE_F_NONBLOCK);
	return n > 0 ? read(p->scratch[0], to, (size_t)n) : n;
}

/*
 * Removes the data before the offset `end` from the source.  If another program has taken that data
 * meanwhile, the source now begins with data that no attempt has seen, which must stay.
 */
static void consume_source(struct input_pipe *p, uint64_t end)
{
	const size_t size = (size_t)(end - p->consumed);
	const char *data = p->window + (p->consumed - p->window_start);
	const size_t head = MIN(size, PIPE_BUF);

	if (read_source(p, chunk, head, true) == (ssize_t)head && memcmp(chunk, data, head) == 0)
		(void)read_source(p, chunk, size, false);
	p->crc = crc32c(p->crc, data, size);
	p->consumed = end;
	p->moved_ns = clock_mono_ns();
	if (p->consumed > p->kept.size) /* No retry can follow, so free the disk space. */
		spool_done(&p->kept);
}

static int count_unread_bytes(const struct input_pipe *p)
{
	int unread;

	return ioctl(p->feed, FIONREAD, &unread) == 0 ? unread : 0;
}

/* Consumes the data that the attempt has read, and returns the number of bytes left in the feed. */
static int follow_reader(struct input_pipe *p)
{
	const int unread = count_unread_bytes(p);

	if (p->sent > p->consumed + (uint64_t)unread)
		consume_source(p, p->sent - (uint64_t)unread);
	return unread;
}

/* A read-only descriptor allows only shared locks, so exclusion needs is_locked_by_other(). */
static void set_source_lock(const struct input_pipe *p, enum source_byte byte, short type)
{
	(void)fcntl(p->source, F_SETLK,
	            &(struct flock){.l_type = type, .l_start = byte, .l_len = 1});
}

static bool is_locked_by_other(const struct input_pipe *p, enum source_byte byte)
{
	struct flock lock = {.l_type = F_WRLCK, .l_start = byte, .l_len = 1};

	return fcntl(p->source, F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
}

/* Each reader locks before it checks, so at least one of two competitors sees the other. */
static bool try_take_turn(struct input_pipe *p)
{
	set_source_lock(p, BYTE_TURN, F_RDLCK);
	p->has_turn = !is_locked_by_other(p, BYTE_TURN);
	set_source_lock(p, BYTE_WAITING, F_RDLCK);
	set_source_lock(p, p->has_turn ? BYTE_WAITING : BYTE_TURN, F_UNLCK);
	return p->has_turn;
}

/* Empties the feed, and forgets the data that no attempt has read.  It is still in the source. */
static void end_turn(struct input_pipe *p)
{
	const int reader = proc_reopen(p->feed, O_RDONLY | O_NONBLOCK);

	if (reader >= 0) {
		const ssize_t unread = read(reader, chunk, sizeof(chunk));

		close(reader);
		p->sent -= (uint64_t)MAX(unread, 0);
		(void)follow_reader(p);
		p->window_end = p->consumed;
		spool_truncate(&p->kept, p->consumed);
	}
	set_source_lock(p, BYTE_TURN, F_UNLCK);
	set_source_lock(p, BYTE_WAITING, F_UNLCK);
	p->has_turn = false;
}

/* Moves the window to the next data of the source.  Returns the result of read_source(). */
static ssize_t advance_window(struct input_pipe *p)
{
	ssize_t n;

	/* This passes on pages without copying them, and lets the attempt read while we copy. */
	if (p->is_large && !p->is_socket &&
	    (n = tee(p->source, p->scratch[1], WINDOW_SIZE, SPLICE_F_NONBLOCK)) > 0) {
		const ssize_t sent = tee(p->scratch[0], p->feed, (size_t)n, SPLICE_F_NONBLOCK);

		p->sent += (uint64_t)MAX(sent, 0);
		n = read(p->scratch[0], p->window, (size_t)n);
	} else {
		n = read_source(p, p->window, p->is_large ? WINDOW_SIZE : PIPE_BUF, true);
	}
	if (n <= 0)
		return n;
	p->moved_ns = clock_mono_ns();
	p->window_start = p->window_end;
	p->window_end += (uint64_t)n;
	if (p->loss.code == 0 && p->window_start >= KEPT_MAX)
		err_set(&p->loss, EFBIG, "it is larger than 1 GiB; use a file or --stdin");
	if (p->loss.code == 0)
		(void)spool_add(&p->kept, (struct span){p->window, (size_t)n}, &p->loss);
	return n;
}

/*
 * A feed of one page is writable only when it is empty, so it needs no timer, but it is slow.  The
 * pipes grow only for a large input, because Linux limits the total size of a user's pipes.
 */
static void enlarge_pipes(struct input_pipe *p)
{
	(void)fcntl(p->feed, F_SETPIPE_SZ, WINDOW_SIZE);
	(void)fcntl(p->scratch[1], F_SETPIPE_SZ, WINDOW_SIZE);
	if (fcntl(p->source, F_GETPIPE_SZ) < 2 * WINDOW_SIZE)
		(void)fcntl(p->source, F_SETPIPE_SZ, 2 * WINDOW_SIZE);
	p->is_large = true;
}

/* Writes as much to the feed as fits: first the data of earlier attempts, and then the window. */
static int fill_feed(struct input_pipe *p, struct err *e)
{
	const bool is_replay = p->sent < p->window_start;
	const size_t size = p->is_large ? WINDOW_SIZE : PIPE_BUF;
	ssize_t n = is_replay ? spool_read(&p->kept, p->sent, chunk, size, e)
	                      : (ssize_t)(p->window_end - p->sent);

	if (n < 0)
		return err_wrap(e, "read the copy of '%s'", p->name);
	n = write(p->feed, is_replay ? chunk : p->window + (p->sent - p->window_start), (size_t)n);
	if (n > 0) {
		p->sent += (uint64_t)n;
		p->moved_ns = clock_mono_ns();
	}
	return 0;
}

/* Returns true if we may copy new data from the source, and otherwise lowers *wake_ns. */
static bool await_turn(struct input_pipe *p, int64_t *wake_ns)
{
	const int64_t now_ns = clock_mono_ns();

	if (p->has_turn || (now_ns >= p->next_turn_ns && try_take_turn(p)))
		return true;
	/* The varying pause separates two readers that have blocked each other. */
	*wake_ns = MIN(*wake_ns, now_ns + TURN_NS / 8 + now_ns % (TURN_NS / 8));
	return false;
}

/* Schedules the next check of whether the attempt has read the data in the feed. */
static void watch_reader(const struct input_pipe *p, struct pollfd *feed, int64_t *wake_ns)
{
	const int64_t now_ns = clock_mono_ns();
	int64_t pause_ns = TURN_NS;

	/* The kernel has no event for a pipe that becomes empty without having been full. */
	if (p->sent == p->window_end && poll(feed, 1, 0) > 0 && count_unread_bytes(p) > 0) {
		feed->events = 0;
		pause_ns = MIN(pause_ns, PAUSE_MIN_NS + (now_ns - p->moved_ns) / 8);
	}
	*wake_ns = MIN(*wake_ns, now_ns + pause_ns);
}

int input_pipe_serve(struct input_pipe *p, struct pollfd *ret, int64_t *wake_ns, struct err *e)
{
	bool is_drained;

	*ret = (struct pollfd){.fd = p->feed, .events = POLLOUT};
	if (p->feed < 0)
		return 0;
	if (!p->is_large && p->sent >= WINDOW_SIZE)
		enlarge_pipes(p);
	is_drained = follow_reader(p) == 0 && p->sent == p->window_end;
	if (is_drained && !await_turn(p, wake_ns)) {
		ret->fd = -1;
		return 0;
	}
	if (is_drained) {
		const ssize_t n = advance_window(p);

		if (n < 0 && errno == EAGAIN) {
			*ret = (struct pollfd){.fd = p->source, .events = POLLIN};
			return 0;
		}
		/* A connection that is reset before its first byte was not used for input. */
		if (n < 0 && (errno != ECONNRESET || p->sent > 0))
			return err_sys(e, "read '%s'", p->name);
		if (n <= 0) {
			file_close_and_clear(&p->feed);
			end_turn(p);
			ret->fd = -1;
			return 0;
		}
	} else if (p->has_turn && clock_mono_ns() - p->moved_ns >= TURN_NS &&
	           is_locked_by_other(p, BYTE_WAITING)) {
		end_turn(p);
		p->next_turn_ns = clock_mono_ns() + TURN_NS;
	}
	if (p->sent < p->window_end && fill_feed(p, e) < 0)
		return -1;
	watch_reader(p, ret, wake_ns);
	return 0;
}

int input_pipe_begin(struct input_pipe *p, struct err *e)
{
	int feed[2];

	if (p->window == NULL) {
		p->window = malloc(WINDOW_SIZE);
		if (p->window == NULL)
			return err_set(e, ENOMEM, "out of memory");
		if (proc_pipe(p->scratch, e) < 0)
			return -1;
	}
	if (proc_pipe(feed, e) < 0)
		return -1;
	p->feed = feed[1];
	p->sent = 0;
	p->is_large = false;
	(void)fcntl(p->feed, F_SETFL, O_NONBLOCK);
	(void)fcntl(p->feed, F_SETPIPE_SZ, PIPE_BUF);
	for (size_t i = 0; i < p->fd_count; i++)
		(void)dup2(feed[0], p->fds[i].to);
	close(feed[0]);
	return 0;
}

/* Returns false if no process can read the feed any more, or if it has reached its end. */
static bool has_feed_reader(const struct input_pipe *p)
{
	return p->feed >= 0 && poll(&(struct pollfd){.fd = p->feed}, 1, 0) == 0;
}

void input_pipe_end(struct input_pipe *p)
{
	for (size_t i = 0; i < p->fd_count; i++)
		(void)dup2(p->fds[i].from, p->fds[i].to);
	if (p->feed >= 0)
		(void)follow_reader(p);
	end_turn(p);
}

static bool is_feeder_fd(int fd, const void *arg)
{
	const struct input_pipe *p = arg;

	return fd == p->source || fd == p->feed || fd == p->scratch[0] || fd == p->scratch[1] ||
	       (p->kept.has_file && fd == p->kept.fd);
}

/* Holds the feed open until its readers have exited, and with `feeds` also serves it. */
[[noreturn]] static void run_background_feeder(struct input_pipe *p, bool feeds)
{
	const int top = MAX(MAX(p->source, p->feed), MAX(p->scratch[1], p->kept.fd));
	struct err e;

	setsid();
	linux_close_others(0, top, is_feeder_fd, p);
	err_set(&p->loss, ECANCELED, "no retry follows");
	while (has_feed_reader(p)) {
		struct pollfd fds[2] = {{.fd = p->feed}, {.fd = -1}};
		int64_t wake_ns = WAIT_FOREVER;

		feeds = feeds && input_pipe_serve(p, &fds[1], &wake_ns, &e) == 0;
		if (p->feed >= 0)
			(void)wait_ready(fds, feeds ? 2 : 1, wake_ns, &e);
	}
	if (feeds && p->feed >= 0)
		(void)follow_reader(p);
	_exit(0);
}

void input_pipe_release(struct input_pipe *p, bool feeds)
{
	if (has_feed_reader(p) && fork() == 0)
		run_background_feeder(p, feeds);
	file_close_and_clear(&p->feed);
}

void input_pipe_close(struct input_pipe *p)
{
	input_pipe_release(p, true);
	for (size_t i = 0; i < p->fd_count; i++)
		close(p->fds[i].from);
	file_close(&io_os, p->scratch[0]);
	file_close(&io_os, p->scratch[1]);
	spool_done(&p->kept);
	free(p->window);
}
