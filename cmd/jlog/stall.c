/*
 * stall: writes the lines of `jlog run` to a target whose reader may stop reading.
 *
 * Signals are not forwarded to the command during a write, so every wait ends soon after a signal
 * becomes pending.
 *
 * A blocked --file or --journal then gets at most one more second, and later lines are dropped.
 */
#include <errno.h>
#include <signal.h>
#include <unistd.h>

#include "base/count.h"
#include "jlog.h"
#include "os/clock.h"
#include "os/lock/pipe_lock.h"
#include "os/wait.h"

#define STALL_MS        5000 /* A write is abandoned after this long without any progress. */
/*
 * How long a write may delay a pending signal, so that a reader that is merely busy can catch up.
 */
#define SIGNAL_DELAY_MS 1000
#define SIGNAL_CHECK_MS 50

static bool is_signal_pending(void)
{
	static const int forwarded[] = {SIGHUP,  SIGINT,  SIGQUIT, SIGTERM,
	                                SIGUSR1, SIGUSR2, SIGALRM};
	sigset_t pending;

	if (sigpending(&pending) < 0)
		return false;
	for (size_t i = 0; i < COUNT(forwarded); i++)
		if (sigismember(&pending, forwarded[i]) == 1)
			return true;
	return false;
}

static bool is_signal_overdue(struct jlog *l)
{
	if (!is_signal_pending())
		l->signal_deadline_ns = 0;
	else if (l->signal_deadline_ns == 0)
		l->signal_deadline_ns = wait_deadline_ms(SIGNAL_DELAY_MS);
	return l->signal_deadline_ns != 0 && clock_mono_ns() >= l->signal_deadline_ns;
}

static int64_t stall_deadline(const struct jlog *l)
{
	return l->limits_stalls ? wait_deadline_ms(STALL_MS) : WAIT_FOREVER;
}

/*
 * Waits briefly for the target to become writable.  Returns false, with errno set to EAGAIN, if the
 * line must be dropped instead.
 */
static bool wait_for_log_reader(struct jlog *l, int64_t deadline_ns)
{
	struct pollfd writable = {.fd = l->fd, .events = POLLOUT};

	if (l->is_stalled || is_signal_overdue(l) || clock_mono_ns() >= deadline_ns) {
		l->is_stalled = true;
		errno = EAGAIN;
		return false;
	}
	(void)poll(&writable, 1, SIGNAL_CHECK_MS);
	return true;
}

static int send_to_journal(struct jlog *l, struct span entry)
{
	const int64_t deadline_ns = stall_deadline(l);

	while (journald_send(l->fd, l->path.failed ? l->journal : l->path.data, entry) < 0)
		if (errno != EAGAIN || !wait_for_log_reader(l, deadline_ns))
			return -1;
	l->is_stalled = false;
	return 0;
}

static int write_with_stall_limit(struct jlog *l, struct span rest)
{
	int64_t deadline_ns = stall_deadline(l);

	while (rest.len > 0) {
		const ssize_t n = write(l->fd, rest.p, rest.len);

		if (n > 0) {
			rest = (struct span){rest.p + n, rest.len - (size_t)n};
			l->ends_in_fragment = rest.len > 0;
			deadline_ns = stall_deadline(l);
		} else if ((n < 0 && errno != EAGAIN && errno != EINTR) ||
		           !wait_for_log_reader(l, deadline_ns)) {
			return -1;
		}
	}
	return 0;
}

static int write_line_to_stream(struct jlog *l, struct span line)
{
	/*
	 * Allow more time for the pipe lock, because pipe_lock_try() itself needs several seconds
	 * to skip a holder that has been stopped.
	 */
	const int64_t deadline_ns =
	    l->limits_stalls ? wait_deadline_ms(3 * (int64_t)STALL_MS) : WAIT_FOREVER;
	struct pipe_lock lock = {0};
	int result = 0, code;

	while (result == 0 && S_ISFIFO(l->opened.st_mode) && !pipe_lock_try(&lock, l->fd))
		result = wait_for_log_reader(l, deadline_ns) ? 0 : -1;
	if (result == 0 && l->ends_in_fragment)
		result = write_with_stall_limit(l, span_str("\n"));
	if (result == 0)
		result = write_with_stall_limit(l, line);
	if (result == 0)
		l->is_stalled = false;
	code = errno;
	pipe_lock_cancel(&lock, l->fd);
	errno = code;
	return result;
}

int jlog_write_limited(struct jlog *l, struct span line)
{
	/*
	 * Clear the deadline once the signal has been forwarded, so that it does not apply to the
	 * next signal.
	 */
	if (l->signal_deadline_ns != 0 && !is_signal_pending())
		l->signal_deadline_ns = 0;
	return l->is_journal ? send_to_journal(l, line) : write_line_to_stream(l, line);
}
