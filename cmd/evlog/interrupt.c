/*
 * The handlers are installed without SA_RESTART.  A signal, and the alarm that then fires every
 * second, therefore interrupt a wait for the writer lock, whose holder may have been stopped.
 */
#include "interrupt.h"

#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/time.h>
#include <unistd.h>

#include "base/count.h"
#include "os/proc/sig.h"
#include "tool/tool.h"

/* Maximum time from a signal to the exit, even if another writer blocks us. */
#define SHUTDOWN_LIMIT_S 10
/* Warn after this wait; a writer normally needs a few milliseconds. */
#define STALL_WARNING_MS 1000
#define ALARM_INTERVAL_S 1

/*
 * The signal that was received.  The handler also writes to the eventfd stop_fd, because poll()
 * would otherwise miss a signal that arrives just before the call.
 */
static volatile sig_atomic_t stop_signal;
static volatile sig_atomic_t seconds; /* Seconds since the stop signal. */
static int stop_fd = -1;

/*
 * Counts the seconds after a stop signal, and terminates the process after SHUTDOWN_LIMIT_S.  If
 * the input is not on disk by then, another writer is blocking the store or the disk hangs.
 */
static void on_shutdown_alarm(int sig)
{
	(void)sig;
	if (stop_signal == 0)
		return;
	if (++seconds > SHUTDOWN_LIMIT_S)
		raise(stop_signal); /* The signal's default action is restored by now. */
	alarm(ALARM_INTERVAL_S);
}

static void start_alarm_tick(void)
{
	const struct sigaction act = {.sa_handler = on_shutdown_alarm};

	sigaction(SIGALRM, &act, NULL);
	alarm(ALARM_INTERVAL_S);
}

/*
 * Returns true if an alarm is pending.  It may be our own, or a time limit set by the parent
 * process.
 */
static bool has_alarm(void)
{
	struct itimerval t;

	return getitimer(ITIMER_REAL, &t) == 0 && timerisset(&t.it_value);
}

static void on_input_stop_signal(int sig, siginfo_t *info, void *)
{
	int saved = errno;

	sig_set_ctrl_c(sig == SIGINT && info->si_code == SI_KERNEL);
	stop_signal = sig;
	start_alarm_tick();
	(void)!write(stop_fd, &(uint64_t){1}, sizeof(uint64_t));
	errno = saved;
}

void input_catch_signals(void)
{
	static const int signals[] = {SIGTERM, SIGINT, SIGHUP};
	struct sigaction act = {.sa_sigaction = on_input_stop_signal,
	                        .sa_flags = (int)(SA_RESETHAND | SA_SIGINFO)};
	struct sigaction old;

	stop_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	if (stop_fd < 0)
		tool_dief(TOOL_OSERR, "eventfd: %s", strerror(errno));
	for (size_t i = 0; i < COUNT(signals); i++)
		/* Signals that nohup(1) or a script's & had ignored stay ignored. */
		if (sigaction(signals[i], NULL, &old) == 0 && old.sa_handler != SIG_IGN)
			sigaction(signals[i], &act, NULL);
}

int input_signal(void)
{
	return stop_signal;
}

int input_signal_fd(void)
{
	return stop_fd;
}

static bool warned;

void note_reported_wait(void)
{
	warned = true;
}

/*
 * Checks at most once per STALL_WARNING_MS, because finding the other process takes milliseconds.
 */
void warn_of_stopped_writer(struct evlog *s, int64_t waited_ms)
{
	static int64_t checked_ms; /* Value of waited_ms at the last check during this wait. */
	struct err why;

	if (waited_ms < checked_ms)
		checked_ms = 0;
	if (warned || waited_ms - checked_ms < STALL_WARNING_MS)
		return;
	checked_ms = waited_ms;
	if (!evlog_explain_wait(s, &why))
		return;
	warned = true;
	tool_warn("waiting: %s", why.msg);
}

/*
 * Returns true if the wait for the writer lock should be abandoned after a stop signal. If the
 * other writer is merely busy, we keep waiting for up to SHUTDOWN_LIMIT_S, so that the lines
 * already read can still be committed.
 */
static bool should_abandon_lock_wait(void *arg, int64_t waited_ms)
{
	struct evlog *s = arg;
	struct err ignored;

	if (!has_alarm())
		start_alarm_tick();
	if (stop_signal == 0)
		warn_of_stopped_writer(s, waited_ms);
	if (stop_signal == 0 || waited_ms == 0)
		return false;
	return seconds >= SHUTDOWN_LIMIT_S || evlog_explain_wait(s, &ignored);
}

void exit_after_interrupted_wait(const struct err *e)
{
	if (!warned)
		tool_warn("%s", e->msg);
	tool_flush();
	tool_exit(TOOL_SIGNAL + stop_signal);
}

void monitor_lock_waits(struct evlog *s)
{
	evlog_set_stop(s, EVLOG_STOP_SIGNAL, should_abandon_lock_wait, s);
}
