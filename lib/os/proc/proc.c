#include "os/proc/proc.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "os/file.h"
#include "os/proc/proc_child.h"
#include "os/proc/proc_env.h"
#include "os/proc/proc_stat.h"
#include "os/proc/proc_watchdog.h"
#include "os/wait.h"

/*
 * How often to check whether a group has ended.  Its number could be reused only if all pids were
 * used up between two checks.
 */
#define POLL_MS 10

#define SURVIVORS_NS INT64_C(1000000000) /* how long a killed process may take to end */

static void assert_valid_spec(const struct proc_spec *spec)
{
	const bool has_time_limit = spec->kill_ns != 0 && spec->kill_ns != INT64_MAX;

	assert(spec->fd_count <= PROC_FDS_MAX && spec->argv[0] != NULL);
	assert(spec->user == NULL || spec->own_group);
	assert(spec->mark != NULL ||
	       (!spec->own_cgroup && !spec->is_only_child && !spec->tracks_leftovers));
	assert(spec->own_cgroup || !spec->may_share_cgroup);
	/* A watchdog that outlives its child could signal a reused pid at the time limit. */
	assert(!has_time_limit || (!spec->leaves_watchdog && spec->spare_watchdog == NULL));
	assert(spec->watchdog || (spec->watchdog_fds[0] == 0 && spec->lease_fd == 0));
}

static struct proc new_proc(const struct proc_spec *spec)
{
	return (struct proc){.pidfd = -1,
	                     .watchdog_socket = -1,
	                     .own_group = spec->own_group,
	                     .stop_signal = spec->stop_signal != 0 ? spec->stop_signal : SIGTERM,
	                     .mark = spec->mark,
	                     .subshells = spec->subshells,
	                     .reaps_group =
	                         spec->own_group && (spec->reaps_group || spec->mark == NULL),
	                     .is_only_child = spec->is_only_child,
	                     .signals_all = spec->signals_all,
	                     .spares_daemons = spec->spares_daemons,
	                     .leaves_survivors = spec->leaves_survivors,
	                     .leaves_watchdog = spec->leaves_watchdog,
	                     .spare_watchdog = spec->spare_watchdog,
	                     .lease_fd = spec->lease_fd,
	                     .cgroup = CGROUP_NONE,
	                     .kill_after_ms = spec->kill_after_ms};
}

/* This also undoes a start that failed before the command ran. */
void proc_detach(struct proc *p)
{
	proc_watchdog_stop(p);
	file_close(&io_os, p->pidfd);
	cgroup_close(&p->cgroup);
	*p = (struct proc){.pidfd = -1, .watchdog_socket = -1};
}

int proc_check_kernel(struct err *e)
{
	const int fd = wait_open_pid(getpid(), e);

	file_close(&io_os, fd);
	if (fd >= 0 || (e->code != ENOSYS && e->code != EPERM))
		return 0;
	return err_set(e, ENOSYS,
	               "cannot supervise a command without the system call pidfd_open; use Linux "
	               "5.3 or later, and allow that call in the container");
}

/* The watchdog is forked early, so that it starts up while the rest is prepared. */
int proc_prepare(struct proc *p, const struct proc_spec *spec, struct err *e)
{
	struct err ignored;

	assert_valid_spec(spec);
	*p = new_proc(spec);
	if (proc_check_kernel(e) < 0)
		return -1;
	/* Some parents leave SIGCHLD ignored, and then we could not get the child's exit status. */
	signal(SIGCHLD, SIG_DFL);
	if (spec->tracks_leftovers && proc_adopt(e) < 0)
		return -1;
	if (spec->watchdog && !spec->own_group)
		terminal_save_modes(&p->modes);
	if (spec->own_cgroup && cgroup_find(&p->cgroup, spec->mark, &ignored) == 0 &&
	    spec->may_share_cgroup)
		cgroup_share_service(&p->cgroup);
	if (spec->watchdog && proc_watchdog_start(p, spec, e) < 0) {
		proc_detach(p);
		return -1;
	}
	if (spec->own_cgroup)
		(void)cgroup_make(&p->cgroup, &ignored);
	p->prepared = true;
	return 0;
}

static void track_child(struct proc *p, const struct proc_spec *spec)
{
	int error_fd = STDERR_FILENO;

	for (size_t i = 0; i < spec->fd_count; i++)
		if (spec->fds[i].to == STDERR_FILENO)
			error_fd = spec->fds[i].from;
	p->leftovers =
	    (struct leftovers){.first = p->pid,
	                       .first_tick = proc_stat_read_number(p->pid, PROC_STAT_START),
	                       .parent = getpid(),
	                       .group = p->own_group ? p->pid : getpgrp(),
	                       .session = getsid(0)};
	leftover_set_stderr(&p->leftovers, error_fd);
}

/* Only the processes that an attached process starts after us belong to its work. */
static void track_attached(struct proc *p)
{
	p->leftovers =
	    (struct leftovers){.first = getpid(),
	                       .first_tick = proc_stat_read_number(getpid(), PROC_STAT_START),
	                       .parent = p->pid,
	                       .group = getpgid(p->pid),
	                       .session = getsid(p->pid)};
	leftover_set_stderr(&p->leftovers, STDERR_FILENO);
}

int proc_launch(struct proc *p, const struct proc_spec *spec, struct err *e)
{
	const char **env = spec->env != NULL ? proc_env_make(spec->env, e) : NULL;
	int r = -1;

	if (spec->env == NULL || env != NULL)
		r = proc_child_start(p, spec, env, e);
	free(env);
	if (r < 0) {
		proc_detach(p);
		return -1;
	}
	p->prepared = false;
	if (spec->tracks_leftovers)
		track_child(p, spec);
	if (p->modes.known)
		p->defers_stop = sig_hold_stop();
	p->pidfd = wait_open_pid(p->pid, e);
	if (p->pidfd >= 0)
		return 0;
	proc_done(p);
	return -1;
}

int proc_start(struct proc *p, const struct proc_spec *spec, struct err *e)
{
	return proc_prepare(p, spec, e) < 0 ? -1 : proc_launch(p, spec, e);
}

int proc_attach(struct proc *p, const struct proc_spec *spec, pid_t pid, struct err *e)
{
	*p = new_proc(spec);
	p->own_group = false;
	p->attached = true;
	p->pidfd = proc_check_kernel(e) < 0 ? -1 : wait_open_pid(pid, e);
	if (p->pidfd < 0 || (spec->watchdog && (proc_watchdog_start(p, spec, e) < 0 ||
	                                        proc_watchdog_await_ready(p, e) < 0))) {
		proc_detach(p);
		return -1;
	}
	p->pid = pid;
	if (spec->tracks_leftovers)
		track_attached(p);
	proc_watchdog_watch(p, spec, p->pid);
	return 0;
}

int proc_restart_watchdog(struct proc *p, const struct proc_spec *spec, struct err *e)
{
	proc_watchdog_stop(p);
	if (p->spare_watchdog != NULL)
		proc_spare_watchdog_close(p->spare_watchdog);
	if (proc_watchdog_start(p, spec, e) < 0)
		return -1;
	if (proc_watchdog_await_ready(p, e) < 0) {
		proc_watchdog_stop(p);
		return -1;
	}
	proc_watchdog_watch(p, spec, p->pid);
	return 0;
}

int proc_start_error_status(const struct err *e)
{
	if (e->code == PROC_NOT_FOUND)
		return 127;
	return e->code == PROC_NOT_EXECUTABLE ? 126 : 71;
}

bool proc_start_was_busy(const struct err *e)
{
	return e->code == PROC_NOT_EXECUTABLE && strstr(e->msg, strerror(ETXTBSY)) != NULL;
}

bool proc_has_terminal(void)
{
	int fd = open("/dev/tty", O_RDWR | O_NOCTTY | O_CLOEXEC);

	file_close(&io_os, fd);
	return fd >= 0;
}

struct proc_descendants proc_get_descendants(const struct proc *p)
{
	const bool is_tracked = p->leftovers.first != 0;

	/* Leftovers can run for long, and the pid of a reaped child may be reused meanwhile. */
	return (struct proc_descendants){.pid = is_tracked && p->ended ? 0 : p->pid,
	                                 .leftovers = is_tracked ? &p->leftovers : NULL,
	                                 .pidfd = p->attached ? p->pidfd : 0,
	                                 .own_group = p->own_group && !(is_tracked && p->ended),
	                                 .mark = p->mark,
	                                 .subshells = p->subshells,
	                                 .adopter = p->is_only_child && !p->ended ? getpid() : 0,
	                                 .watchdog = p->watchdog_pid,
	                                 .is_one_session = p->spares_daemons,
	                                 .session = p->spares_daemons ? getsid(0) : 0,
	                                 .cgroup = p->cgroup.dir >= 0 ? &p->cgroup : NULL};
}

bool proc_has_descendants(const struct proc *p)
{
	const struct proc_descendants r = proc_get_descendants(p);

	return proc_descendants_alive(&r);
}

void proc_signal(const struct proc *p, int signal)
{
	struct proc_descendants r = proc_get_descendants(p);

	if (p->own_group && !(p->signals_all && sig_is_termination(signal))) {
		r.mark = NULL;
		r.cgroup = NULL;
		r.leftovers = NULL;
	}
	if (p->pid > 0 && (!p->ended || p->signals_all))
		proc_descendants_signal(&r, signal);
}

void proc_peek_status(struct proc *p)
{
	siginfo_t info = {0};

	if (waitid(P_PID, (id_t)p->pid, &info, WEXITED | WNOHANG | WNOWAIT) < 0)
		return;
	p->signal = info.si_code == CLD_EXITED ? 0 : info.si_status;
	p->code = p->signal != 0 ? 128 + p->signal : info.si_status;
}

/*
 * Stops this process if the child has stopped.  On Ctrl-Z, a full-screen program first restores the
 * terminal and then stops itself.  We must not stop earlier, because the shell takes over the
 * terminal as soon as we do.
 */
static void stop_with_child(const struct proc *p)
{
	siginfo_t info = {0};

	if (!p->ended && waitid(P_PID, (id_t)p->pid, &info, WSTOPPED | WNOHANG) == 0 &&
	    (info.si_status == SIGTSTP || info.si_status == SIGTTIN || info.si_status == SIGTTOU))
		sig_stop_now(info.si_status);
}

int proc_forward(struct proc *p, const struct sig *s)
{
	bool may_have_stopped = false;
	struct sig_received got;
	int last = 0;

	while (sig_next(s, &got) == 1) {
		/* A CONT after SIGCHLD resumes the child, so an earlier stop no longer counts. */
		may_have_stopped =
		    got.signal == SIGCHLD || (may_have_stopped && got.signal != SIGCONT);
		if (got.signal == SIGCHLD)
			continue;
		if (got.signal == SIGTERM && p->term_sender == 0)
			p->term_sender = got.sender;
		if (p->own_group || !got.from_kernel)
			proc_signal(p, got.signal);
		if (!sig_is_termination(last))
			last = got.signal;
	}
	if (may_have_stopped && p->defers_stop)
		stop_with_child(p);
	return last;
}

/*
 * Reaps the child and records its status.  The watchdog is dismissed first, because the child's pid
 * may be reused once it is reaped.
 */
static void reap_child(struct proc *p, bool awaits_watchdog)
{
	int status;

	proc_watchdog_dismiss(p);
	cgroup_remove_empty(&p->cgroup); /* This overlaps with the exit of the watchdog. */
	if (awaits_watchdog)
		proc_watchdog_stop(p);
	status = proc_child_reap(p->pid);
	file_close_and_clear(&p->pidfd);
	p->ended = true;
	p->signal = WIFSIGNALED(status) ? WTERMSIG(status) : 0;
	p->code = p->signal != 0 ? 128 + p->signal : WEXITSTATUS(status);
	if (p->signal != 0)
		terminal_restore_modes(&p->modes);
	if (p->defers_stop)
		sig_release_stop();
	p->defers_stop = false;
}

int proc_wait(struct proc *p, const struct sig *s, int64_t deadline_ns, struct err *e)
{
	struct pollfd fds[] = {
	    {.fd = p->pidfd, .events = POLLIN},
	    {.fd = s != NULL ? s->fd : -1, .events = POLLIN},
	};

	while (!p->ended) {
		int n = wait_ready(fds, 2, deadline_ns, e);

		if (n <= 0)
			return n;
		if (fds[0].revents != 0)
			reap_child(p, !p->leaves_watchdog);
		else
			proc_forward(p, s);
	}
	return 1;
}

/*
 * Reaps the processes of the group that have become our children, because the init process of a
 * container often reaps nothing.
 */
static void reap_group(const struct proc *p)
{
	while (p->reaps_group && waitpid(-p->pid, NULL, WNOHANG) > 0)
		;
}

static int pause_until(const struct proc_pause *pause, int64_t deadline_ns, struct err *e)
{
	return pause != NULL ? pause->wait(pause->arg, deadline_ns, e)
	                     : wait_ready(NULL, 0, deadline_ns, e);
}

/* Stops the child without its group. */
static int stop_child_only(struct proc *p, int64_t deadline_ns, struct err *e)
{
	int n = proc_wait(p, NULL, deadline_ns, e);

	if (n == 0) {
		proc_signal(p, SIGKILL);
		n = proc_wait(p, NULL, WAIT_FOREVER, e);
	}
	return n < 0 ? -1 : 0;
}

/* Stops the child and then all descendants that can be found, with one deadline for all of them. */
int proc_finish_stop(struct proc *p, int64_t deadline_ns, const struct proc_pause *pause,
                     struct err *e)
{
	struct proc_descendants r = proc_get_descendants(p);
	/* Process 1 is immune to signals, so its commands are killed for as long as it lives. */
	const bool is_immune = p->attached && p->pid == 1;

	if (!is_immune && stop_child_only(p, deadline_ns, e) < 0)
		return -1;
	if (!p->own_group && !is_immune)
		r.pid = r.pidfd = 0; /* The child has been reaped, so its pid may be reused. */
	for (reap_group(p); proc_descendants_alive(&r); reap_group(p)) {
		int64_t next = wait_deadline_ms(POLL_MS);

		if (p->leaves_survivors && next - SURVIVORS_NS > deadline_ns)
			break;
		if (next > deadline_ns)
			proc_descendants_signal(&r, SIGKILL);
		if (pause_until(pause, next, e) < 0)
			return -1;
	}
	reap_group(p);
	if (p->reaps_group)
		proc_stop_adopting();
	return 0;
}

void proc_begin_stop(const struct proc *p)
{
	const struct proc_descendants r = proc_get_descendants(p);

	/* Adopt orphans, so that they stay below us and can be reaped. */
	if (p->own_group && p->reaps_group)
		prctl(PR_SET_CHILD_SUBREAPER, 1);
	proc_descendants_signal(&r, p->stop_signal);
	proc_descendants_signal(&r, SIGCONT);
}

int proc_stop(struct proc *p, struct err *e)
{
	const int64_t deadline_ns = wait_deadline_ms(p->kill_after_ms);

	if (p->ended)
		return 0;
	proc_begin_stop(p);
	return proc_finish_stop(p, deadline_ns, NULL, e);
}

void proc_done(struct proc *p)
{
	if (p->prepared) {
		proc_detach(p);
		return;
	}
	if (p->pid > 0 && !p->ended) {
		proc_signal(p, SIGKILL);
		reap_child(p, true);
	}
	if (p->pid > 0)
		cgroup_close(&p->cgroup);
	*p = (struct proc){.pidfd = -1, .watchdog_socket = -1};
}

int proc_pipe(int ret_fd[2], struct err *e)
{
	return pipe2(ret_fd, O_CLOEXEC) < 0 ? err_sys(e, "create a pipe") : 0;
}
