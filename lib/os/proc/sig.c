#include "os/proc/sig.h"

#include <errno.h>
#include <string.h>
#include <sys/signalfd.h>
#include <time.h>
#include <unistd.h>

#include "base/count.h"
#include "os/file.h"
#include "os/wait.h"

const int sig_forwarded[] = {SIGHUP,  SIGINT,   SIGQUIT, SIGTERM, SIGUSR1,
                             SIGUSR2, SIGWINCH, SIGCONT, SIGCHLD, 0};

/* Like the signal mask, this is a property of the whole process. */
static volatile sig_atomic_t got_ctrl_c;

bool sig_has_ctrl_c(void)
{
	return got_ctrl_c != 0;
}

void sig_set_ctrl_c(bool has_ctrl_c)
{
	got_ctrl_c = has_ctrl_c;
}

static bool is_ignored(int signal)
{
	struct sigaction now;

	return sigaction(signal, NULL, &now) == 0 && now.sa_handler == SIG_IGN;
}

int sig_open(struct sig *s, const int *signals, struct err *e)
{
	sigset_t set;

	sigemptyset(&set);
	for (; *signals != 0; signals++)
		if (!is_ignored(*signals))
			sigaddset(&set, *signals);
	s->fd = signalfd(-1, &set, SFD_NONBLOCK | SFD_CLOEXEC);
	if (s->fd < 0)
		return err_sys(e, "open a descriptor for signals");
	if (sigprocmask(SIG_BLOCK, &set, &s->before) < 0) {
		err_sys(e, "block signals");
		close(s->fd);
		return -1;
	}
	return 0;
}

int sig_next(const struct sig *s, struct sig_received *ret)
{
	struct signalfd_siginfo info;

	if (wait_read(s->fd, &info, sizeof(info)) != (ssize_t)sizeof(info))
		return 0;
	ret->signal = (int)info.ssi_signo;
	ret->from_kernel = info.ssi_code == SI_KERNEL;
	ret->sender = (pid_t)info.ssi_pid;
	if (ret->signal == SIGINT && ret->from_kernel)
		sig_set_ctrl_c(true);
	return 1;
}

bool sig_is_termination(int signal)
{
	return signal == SIGHUP || signal == SIGINT || signal == SIGQUIT || signal == SIGTERM;
}

int sig_next_termination(const struct sig *s)
{
	struct sig_received got;
	int first = 0;

	while (sig_next(s, &got) == 1)
		if (first == 0 && sig_is_termination(got.signal))
			first = got.signal;
	return first;
}

void sig_close(struct sig *s)
{
	file_close_and_clear(&s->fd);
	sigprocmask(SIG_SETMASK, &s->before, NULL);
}

/* Discards a pending signal, which would otherwise be delivered as soon as it is unblocked. */
static void discard_pending_signal(const sigset_t *one)
{
	const struct timespec now = {0};

	while (sigtimedwait(one, NULL, &now) < 0 && errno == EINTR)
		;
}

static sigset_t single_signal_set(int signal)
{
	sigset_t set;

	sigemptyset(&set);
	sigaddset(&set, signal);
	return set;
}

void sig_read_pending_int(void)
{
	const sigset_t set = single_signal_set(SIGINT);
	siginfo_t info;

	if (sigtimedwait(&set, &info, &(struct timespec){0}) > 0 && info.si_code == SI_KERNEL)
		sig_set_ctrl_c(true);
}

bool sig_hold_stop(void)
{
	const sigset_t stop = single_signal_set(SIGTSTP);
	sigset_t now;

	return !is_ignored(SIGTSTP) && pthread_sigmask(SIG_BLOCK, NULL, &now) == 0 &&
	       sigismember(&now, SIGCHLD) == 1 && sigismember(&now, SIGTSTP) == 0 &&
	       pthread_sigmask(SIG_BLOCK, &stop, NULL) == 0;
}

void sig_stop_now(int signal)
{
	const sigset_t stop = single_signal_set(SIGTSTP);

	raise(signal);
	pthread_sigmask(SIG_UNBLOCK, &stop, NULL);
	pthread_sigmask(SIG_BLOCK, &stop, NULL);
}

void sig_release_stop(void)
{
	const sigset_t stop = single_signal_set(SIGTSTP);

	discard_pending_signal(&stop);
	pthread_sigmask(SIG_UNBLOCK, &stop, NULL);
}

void sig_pipe_off(sigset_t *before)
{
	const sigset_t set = single_signal_set(SIGPIPE);
	int code = errno;

	pthread_sigmask(SIG_BLOCK, &set, before);
	errno = code;
}

/* A pending SIGPIPE is discarded, because it would otherwise take effect now. */
void sig_pipe_on(const sigset_t *before)
{
	const sigset_t set = single_signal_set(SIGPIPE);
	int code = errno;

	if (sigismember(before, SIGPIPE) == 0)
		discard_pending_signal(&set);
	pthread_sigmask(SIG_SETMASK, before, NULL);
	errno = code;
}

static void do_nothing(int signal)
{
	(void)signal;
}

void sig_survive_file_limit(void)
{
	if (!is_ignored(SIGXFSZ))
		sigaction(SIGXFSZ, &(struct sigaction){.sa_handler = do_nothing}, NULL);
}

static const char *const names[] = {
    [SIGHUP] = "HUP",   [SIGINT] = "INT",       [SIGQUIT] = "QUIT", [SIGILL] = "ILL",
    [SIGTRAP] = "TRAP", [SIGABRT] = "ABRT",     [SIGBUS] = "BUS",   [SIGFPE] = "FPE",
    [SIGKILL] = "KILL", [SIGUSR1] = "USR1",     [SIGSEGV] = "SEGV", [SIGUSR2] = "USR2",
    [SIGPIPE] = "PIPE", [SIGALRM] = "ALRM",     [SIGTERM] = "TERM", [SIGSTKFLT] = "STKFLT",
    [SIGCHLD] = "CHLD", [SIGCONT] = "CONT",     [SIGSTOP] = "STOP", [SIGTSTP] = "TSTP",
    [SIGTTIN] = "TTIN", [SIGTTOU] = "TTOU",     [SIGURG] = "URG",   [SIGXCPU] = "XCPU",
    [SIGXFSZ] = "XFSZ", [SIGVTALRM] = "VTALRM", [SIGPROF] = "PROF", [SIGWINCH] = "WINCH",
    [SIGPOLL] = "POLL", [SIGPWR] = "PWR",       [SIGSYS] = "SYS",
};

#define NAMES ((int)(COUNT(names)))

const char *sig_name(int signal)
{
	const char *name = signal > 0 && signal < NAMES ? names[signal] : NULL;

	return name != NULL ? name : "unknown";
}

int sig_by_name(const char *name)
{
	for (int i = 1; i < NAMES; i++)
		if (names[i] != NULL && strcasecmp(names[i], name) == 0)
			return i;
	return 0;
}
