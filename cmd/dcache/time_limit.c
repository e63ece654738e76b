/* time_limit: enforces DEADLINE while dcache waits for its input, its reader or its store. */
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/time.h>
#include <unistd.h>

#include "base/deadline.h"
#include "dcache.h"
#include "os/clock.h"
#include "tool/wrap/due_env.h"

/*
 * Time allowed after the deadline for work that needs no waiting, such as printing a cached result.
 */
#define GRACE_NS CLOCK_NS_PER_SEC

static struct {
	bool is_running;
	int status_fd;
	char message[128];
	size_t message_len;
	struct sigaction action_before;
	struct itimerval timer_before;
	sigset_t mask_before;
} limit;

int64_t time_limit_due_ns(void)
{
	static int64_t due_ns;
	static bool is_known;

	if (!is_known)
		due_ns = tool_start_deadline_ns();
	is_known = true;
	return due_ns;
}

int64_t time_limit_end_ns(void)
{
	const int64_t left_ns = deadline_left_ns(time_limit_due_ns(), clock_wall_ns());
	const int64_t least_ns = left_ns > 0 ? BUDGET_NS : GRACE_NS;

	return deadline_after(clock_mono_ns(), left_ns > least_ns ? left_ns : least_ns);
}

/*
 * Writes only if that would not block, because the reader of this descriptor may have stalled too.
 */
static void write_if_ready(int fd, const char *text, size_t len)
{
	struct pollfd ready = {.fd = fd, .events = POLLOUT};

	if (poll(&ready, 1, 0) == 1 && ready.revents == POLLOUT && write(fd, text, len) < 0)
		return;
}

static void exit_at_time_limit(int)
{
	static const char ended[] = "{\"event\":\"ended\",\"outcome\":\"failed\",\"status\":124}\n";

	write_if_ready(STDERR_FILENO, limit.message, limit.message_len);
	write_if_ready(limit.status_fd, ended, sizeof(ended) - 1);
	_exit(TOOL_TIMEOUT);
}

void time_limit_start(const char *what, int status_fd)
{
	const struct sigaction action = {.sa_handler = exit_at_time_limit};
	struct itimerval timer = {0};
	int64_t left_ns;
	sigset_t alarm;

	if (time_limit_due_ns() == DEADLINE_NEVER)
		return;
	time_limit_stop();
	left_ns = time_limit_end_ns() - clock_mono_ns();
	left_ns = left_ns > CLOCK_NS_PER_MS ? left_ns : CLOCK_NS_PER_MS;
	timer.it_value.tv_sec = left_ns / CLOCK_NS_PER_SEC;
	timer.it_value.tv_usec = left_ns % CLOCK_NS_PER_SEC / CLOCK_NS_PER_US;
	snprintf(limit.message, sizeof(limit.message),
	         "dcache: the time in DEADLINE has passed while %s\n", what);
	limit.message_len = strlen(limit.message);
	limit.status_fd = status_fd;
	limit.is_running = true;
	sigemptyset(&alarm);
	sigaddset(&alarm, SIGALRM);
	sigaction(SIGALRM, &action, &limit.action_before);
	sigprocmask(SIG_UNBLOCK, &alarm, &limit.mask_before);
	setitimer(ITIMER_REAL, &timer, &limit.timer_before);
}

/*
 * Restores the earlier signal settings, because a command must inherit those that dcache was
 * started with.
 */
void time_limit_stop(void)
{
	if (!limit.is_running)
		return;
	limit.is_running = false;
	setitimer(ITIMER_REAL, &limit.timer_before, NULL);
	sigprocmask(SIG_SETMASK, &limit.mask_before, NULL);
	sigaction(SIGALRM, &limit.action_before, NULL);
}

void time_limit_whole_verb(void)
{
	time_limit_start("waiting for the store, for input or for the reader of the output", -1);
}
