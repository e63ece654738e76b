#include "os/lock/file_wait.h"

#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "os/clock.h"
#include "os/file.h"
#include "os/linux.h"
#include "os/wait.h"

#define WAKE_SIGNAL (SIGRTMIN + 3)
/* The timer repeats, because its first signal may arrive before the wait has begun. */
#define REPEAT_NS   20000000

static void on_wake_signal(int signal)
{
	(void)signal;
}

/*
 * Starts a timer that interrupts the wait.  alarm(2) is not used, because we may have inherited an
 * alarm from our parent.
 */
static int start_timer(timer_t *timer, int64_t timeout_ms, struct err *e)
{
	struct sigevent event = {.sigev_notify = SIGEV_SIGNAL, .sigev_signo = WAKE_SIGNAL};
	const struct itimerspec times = {
	    .it_interval = {.tv_nsec = REPEAT_NS},
	    .it_value = {.tv_sec = timeout_ms / 1000, .tv_nsec = timeout_ms % 1000 * 1000000}};

	if (timer_create(CLOCK_MONOTONIC, &event, timer) < 0)
		return err_sys(e, "create a timer");
	if (timer_settime(*timer, 0, &times, NULL) == 0)
		return 0;
	(void)timer_delete(*timer);
	return err_sys(e, "set a timer");
}

static int lock_within(int fd, off_t byte, enum file_lock kind, int64_t timeout_ms, struct err *e)
{
	const struct sigaction waking = {.sa_handler = on_wake_signal};
	struct sigaction old;
	sigset_t set;
	sigset_t mask;
	timer_t timer;
	int r;

	sigaction(WAKE_SIGNAL, &waking, &old);
	sigemptyset(&set);
	sigaddset(&set, WAKE_SIGNAL);
	sigprocmask(SIG_UNBLOCK, &set, &mask);
	r = start_timer(&timer, timeout_ms, e);
	if (r == 0) {
		r = file_lock_or_signal(fd, byte, kind, e);
		r = r == 0 ? 1 : e->code == EINTR ? 0 : -1;
		(void)timer_delete(timer);
	}
	sigprocmask(SIG_SETMASK, &mask, NULL);
	sigaction(WAKE_SIGNAL, &old, NULL);
	return r;
}

int file_lock_until(int fd, off_t byte, enum file_lock kind, int64_t deadline_ns, struct err *e)
{
	int r = 0;

	if (deadline_ns == WAIT_FOREVER)
		return file_lock(fd, byte, kind, -1, e) < 0 ? -1 : 1;
	for (int64_t now_ns; r == 0 && (now_ns = clock_mono_ns()) < deadline_ns;)
		r = lock_within(fd, byte, kind, (deadline_ns - now_ns) / CLOCK_NS_PER_MS + 1, e);
	return r;
}

/*
 * Runs the helper process, which blocks all signals, closes everything but the file, and waits for
 * the lock.
 */
[[noreturn]] static void wait_for_lock(pid_t parent, int fd, off_t byte, enum file_lock kind)
{
	struct err ignored;
	sigset_t all;

	sigfillset(&all);
	sigprocmask(SIG_SETMASK, &all, NULL);
	prctl(PR_SET_PDEATHSIG, SIGKILL);
	prctl(PR_SET_NAME, "shoal-wait");
	if (getppid() != parent || dup2(fd, 0) < 0)
		_exit(1);
	linux_close_from(1);
	_exit(file_lock(0, byte, kind, -1, &ignored) < 0);
}

/*
 * Reaps the helper and returns its exit status, or 0 if a signal killed it or the status is
 * unknown.
 */
static int reap_helper(struct file_wait *w)
{
	int status = 0;

	while (waitpid(w->pid, &status, 0) < 0 && errno == EINTR)
		;
	file_close(&io_os, w->pidfd);
	*w = (struct file_wait){0};
	return WIFEXITED(status) ? WEXITSTATUS(status) : 0;
}

int file_wait_start(struct file_wait *w, int fd, off_t byte, enum file_lock kind, struct err *e)
{
	pid_t parent = getpid();

	w->pid = fork();
	if (w->pid == 0)
		wait_for_lock(parent, fd, byte, kind);
	if (w->pid < 0) {
		w->pid = 0;
		return err_sys(e, "start a process that waits for a lock");
	}
	w->pidfd = wait_open_pid(w->pid, e);
	if (w->pidfd >= 0)
		return 0;
	kill(w->pid, SIGKILL);
	(void)reap_helper(w);
	return -1;
}

int file_wait_end(struct file_wait *w, struct err *e)
{
	if (w->pid == 0)
		return 0;
	kill(w->pid, SIGKILL); /* Harmless if the helper has already exited. */
	if (reap_helper(w) != 0)
		return err_set(e, ENOLCK, "wait for a lock: %s", strerror(ENOLCK));
	return 0;
}
