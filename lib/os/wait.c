#include "os/wait.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

#include "os/clock.h"

#define WRITABLE_WAIT_MIN_MS 250

int64_t wait_deadline_ms(int64_t timeout_ms)
{
	int64_t now = clock_mono_ns();

	if (timeout_ms < 0 || timeout_ms > (WAIT_FOREVER - now) / CLOCK_NS_PER_MS)
		return WAIT_FOREVER;
	return now + timeout_ms * CLOCK_NS_PER_MS;
}

static struct timespec time_left(int64_t deadline_ns)
{
	int64_t left = deadline_ns - clock_mono_ns();

	if (left < 0)
		left = 0;
	return (struct timespec){.tv_sec = left / CLOCK_NS_PER_SEC,
	                         .tv_nsec = left % CLOCK_NS_PER_SEC};
}

int wait_ready(struct pollfd *fds, size_t count, int64_t deadline_ns, struct err *e)
{
	for (;;) {
		struct timespec left = time_left(deadline_ns);
		int n = ppoll(fds, count, deadline_ns == WAIT_FOREVER ? NULL : &left, NULL);

		if (n >= 0)
			return n;
		if (errno != EINTR)
			return err_sys(e, "wait for %zu descriptors", count);
	}
}

void wait_pause(int64_t deadline_ns)
{
	struct err ignored;

	(void)wait_ready(NULL, 0, deadline_ns, &ignored);
}

int wait_readable(int fd, int64_t deadline_ns, struct err *e)
{
	return wait_ready(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, deadline_ns, e);
}

int wait_open_pid(pid_t pid, struct err *e)
{
	int fd = (int)syscall(SYS_pidfd_open, pid, 0); /* A pidfd is always close-on-exec. */

	return fd >= 0 ? fd : err_sys(e, "open process %jd", (intmax_t)pid);
}

bool wait_until_writable(int fd, int64_t deadline_ns)
{
	struct pollfd out = {.fd = fd, .events = POLLOUT};
	struct err ignored;
	int64_t soon_ns;

	if (deadline_ns == WAIT_FOREVER)
		return true;
	soon_ns = wait_deadline_ms(WRITABLE_WAIT_MIN_MS);
	return wait_ready(&out, 1, deadline_ns > soon_ns ? deadline_ns : soon_ns, &ignored) != 0;
}

ssize_t wait_read(int fd, void *p, size_t n)
{
	ssize_t got;

	do
		got = read(fd, p, n);
	while (got < 0 && errno == EINTR);
	return got;
}

int wait_write(int fd, const void *p, size_t n)
{
	const char *from = p;

	while (n > 0) {
		ssize_t done = write(fd, from, n);

		if (done >= 0) {
			from += done;
			n -= (size_t)done;
		} else if (errno == EAGAIN) {
			(void)poll(&(struct pollfd){.fd = fd, .events = POLLOUT}, 1, -1);
		} else if (errno != EINTR) {
			return -1;
		}
	}
	return 0;
}

void wait_enlarge_pipe(int fd, int bytes)
{
	int size = fcntl(fd, F_GETPIPE_SZ);

	if (size >= 0 && size < bytes)
		(void)fcntl(fd, F_SETPIPE_SZ, bytes);
}

int wait_open_timer(struct err *e)
{
	int fd = timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC | TFD_NONBLOCK);

	return fd >= 0 ? fd : err_sys(e, "open a timer");
}

int wait_set_timer(int timer, int64_t boot_ns, struct err *e)
{
	/* A time of zero would disarm the timer. */
	int64_t at = boot_ns > 0 ? boot_ns : 1;
	struct itimerspec t = {
	    .it_value = {.tv_sec = at / CLOCK_NS_PER_SEC, .tv_nsec = at % CLOCK_NS_PER_SEC}};

	if (boot_ns == INT64_MAX)
		t = (struct itimerspec){0};
	if (timerfd_settime(timer, TFD_TIMER_ABSTIME, &t, NULL) < 0)
		return err_sys(e, "set a timer");
	return 0;
}
