/*
 * month_preload: the clocks of a simulated host, and a load average of zero.
 *
 * usage: in /etc/ld.so.preload of the host, so that jobs have exactly cron's environment
 *
 * It does far less at start-up than libfaketime, which matters for the million processes of a
 * simulated month.  The times of files stay real, and so do timeouts, except the pauses of backoff.
 */
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

#include "month_clock.h"

static int (*real_gettime)(clockid_t, struct timespec *);
static const struct month_offsets *_Atomic mapped;

/* The file is mapped at the first use, because most shells never read a clock. */
static const struct month_offsets *get_offsets(void)
{
	void *p;
	int fd;

	if (mapped != NULL)
		return mapped;
	*(void **)&real_gettime = dlsym(RTLD_NEXT, "clock_gettime");
	fd = open(MONTH_CLOCK_PATH, O_RDONLY | O_CLOEXEC);
	p = mmap(NULL, sizeof(*mapped), PROT_READ, MAP_SHARED, fd, 0);
	if (p == MAP_FAILED)
		abort();
	close(fd);
	mapped = p;
	return p;
}

static struct timespec add_offset(struct timespec t, int64_t offset_ns)
{
	int64_t ns = t.tv_sec * MONTH_NS_PER_SEC + t.tv_nsec + offset_ns;

	if (ns < 1)
		ns = 1; /* zero would disarm a timer */
	return (struct timespec){ns / MONTH_NS_PER_SEC, ns % MONTH_NS_PER_SEC};
}

int clock_gettime(clockid_t clock, struct timespec *ret)
{
	const struct month_offsets *offsets = get_offsets();
	int64_t offset_ns;

	switch (clock) {
	case CLOCK_REALTIME:
	case CLOCK_REALTIME_COARSE:
		offset_ns = offsets->wall_ns;
		break;
	case CLOCK_MONOTONIC:
	case CLOCK_MONOTONIC_COARSE:
		offset_ns = offsets->boot_ns - offsets->asleep_ns;
		break;
	case CLOCK_BOOTTIME:
		offset_ns = offsets->boot_ns;
		break;
	default:
		return real_gettime(clock, ret);
	}
	*ret = (struct timespec){0};
	if (!offsets->is_stopped && real_gettime(CLOCK_MONOTONIC, ret) < 0)
		return -1;
	*ret = add_offset(*ret, offset_ns);
	return 0;
}

time_t time(time_t *ret)
{
	struct timespec now = {0};

	clock_gettime(CLOCK_REALTIME, &now);
	if (ret != NULL)
		*ret = now.tv_sec;
	return now.tv_sec;
}

int gettimeofday(struct timeval *restrict ret, void *restrict zone)
{
	struct timespec now = {0};

	(void)zone;
	clock_gettime(CLOCK_REALTIME, &now);
	*ret = (struct timeval){now.tv_sec, now.tv_nsec / 1000};
	return 0;
}

/* The tools set absolute timers on the boot clock only (lib/os/wait.h). */
int timerfd_settime(int fd, int flags, const struct itimerspec *value, struct itimerspec *old)
{
	struct itimerspec real = *value;
	struct timespec now = {0};

	if ((flags & TFD_TIMER_ABSTIME) != 0 && (real.it_value.tv_sec | real.it_value.tv_nsec)) {
		clock_gettime(CLOCK_BOOTTIME, &now);
		real.it_value =
		    add_offset(real.it_value, -(now.tv_sec * MONTH_NS_PER_SEC + now.tv_nsec));
		flags &= ~TFD_TIMER_ABSTIME;
	}
	return (int)syscall(SYS_timerfd_settime, fd, flags, &real, old);
}

static bool is_signalfd(int fd)
{
	char path[32], target[32] = "";

	snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
	return readlink(path, target, sizeof(target) - 1) > 0 &&
	       strstr(target, "[signalfd]") != NULL;
}

/*
 * backoff pauses by waiting for signals only.  That wait ends at once, so all attempts of a job
 * happen in the minute in which cron started it.  The function has another name in C, because
 * glibc declares the array of ppoll() as write-only.
 */
int month_ppoll(struct pollfd *fds, nfds_t count, const struct timespec *timeout,
                const sigset_t *mask) __asm__("ppoll");
int month_ppoll(struct pollfd *fds, nfds_t count, const struct timespec *timeout,
                const sigset_t *mask)
{
	struct timespec left = timeout != NULL ? *timeout : (struct timespec){0};

	if (count == 1 && strcmp(program_invocation_short_name, "backoff") == 0 &&
	    is_signalfd(fds[0].fd))
		left = (struct timespec){0};
	return (int)syscall(SYS_ppoll, fds, count, timeout != NULL ? &left : NULL, mask, NSIG / 8);
}

int getloadavg(double loads[], int count)
{
	for (int i = 0; i < count; i++)
		loads[i] = 0;
	return count;
}
