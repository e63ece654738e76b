#include "os/proc/proc_watchdog.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <sys/param.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "os/clock.h"
#include "os/fd_message.h"
#include "os/file.h"
#include "os/linux.h"
#include "os/proc/proc_child.h"
#include "os/proc/proc_descendants.h"
#include "os/proc/proc_fs.h"
#include "os/proc/proc_standby.h"
#include "os/wait.h"

/* How often to check whether the command has ended. */
#define POLL_MS 10

/*
 * Types of the messages on the socket pair, one per packet.  End of file without GOODBYE means that
 * the wrapper has died.  A spare watchdog gets RELEASE in place of GOODBYE, and then waits for a
 * struct watchdog_reuse.
 */
enum { READY, COMMAND, ATTACHED, TIME_LIMIT, GOODBYE, RELEASE, SPARE_DAEMONS, CLOSE_FD };

struct watchdog_message {
	int type;
	pid_t pid;       /* The command's pid.  With ATTACHED, it is not the wrapper's child. */
	int fd;          /* With CLOSE_FD, the descriptor to close. */
	int64_t stop_ns; /* When to send the stop signal, or 0 to keep the current time limit. */
	int64_t kill_ns;
	struct leftovers leftovers; /* With SPARE_DAEMONS, the rule for the descendants. */
};

static void send_message(int fd, struct watchdog_message w)
{
	/* Errors are ignored, because the other end may be dead. */
	while (fd >= 0 && send(fd, &w, sizeof(w), MSG_NOSIGNAL) < 0 && errno == EINTR)
		;
}

static bool receive_message(int fd, struct watchdog_message *ret)
{
	return wait_read(fd, ret, sizeof(*ret)) == (ssize_t)sizeof(*ret);
}

/* Returns the events of a keeper's socket without waiting. */
static int poll_lease(int lease_fd)
{
	struct pollfd fd = {.fd = lease_fd, .events = POLLRDHUP};
	struct err ignored;

	return lease_fd != 0 && wait_ready(&fd, 1, 0, &ignored) > 0 ? fd.revents : 0;
}

bool proc_is_lease_lost(int lease_fd)
{
	return poll_lease(lease_fd) != 0;
}

/* ---- The watchdog process. */

/*
 * Reopens the command's output pipes with new flags.  While the wrapper lives, the watchdog holds
 * them with O_PATH, which does not count as a reader, so the wrapper can still cause SIGPIPE by
 * closing its end.  The first use of /proc is slow, so the watchdog delays this by POLL_MS, by
 * which time a short command has exited.
 */
static void reopen_pipes(const int *pipes, int flags)
{
	for (; pipes != NULL && *pipes != 0; pipes++) {
		const int fd = proc_reopen(*pipes, flags);

		if (fd < 0 || dup2(fd, *pipes) < 0)
			(void)dup2(0, *pipes); /* This keeps the number in use. */
		file_close(&io_os, fd);
	}
}

static void sleep_and_drain_pipes(const int *pipes)
{
	char dropped[65536];

	nanosleep(&(struct timespec){.tv_nsec = POLL_MS * CLOCK_NS_PER_MS}, NULL);
	for (; pipes != NULL && *pipes != 0; pipes++)
		(void)!read(*pipes, dropped, sizeof(dropped));
}

static bool is_dismissed(void)
{
	struct watchdog_message w;

	return recv(0, &w, sizeof(w), MSG_DONTWAIT) == (ssize_t)sizeof(w) && w.type == GOODBYE;
}

/*
 * Sends the stop signal to the command, and KILL from kill_ns on or when the keeper of the lease
 * has exited.  KILL is repeated, because new processes may start between a check and a signal.
 * Exits only when all descendants are gone, because exiting closes the descriptors that we hold.
 * The exception is a wrapper that gives up on processes of another user: it waits for our exit, so
 * we give up, too.
 */
[[noreturn]] static void stop_command_and_exit(struct proc_descendants *r, struct cgroup *cgroup,
                                               const struct proc_spec *spec, int64_t kill_ns,
                                               const int *pipes)
{
	const int signal = spec->stop_signal != 0 ? spec->stop_signal : SIGTERM;

	/* The control group was created after our fork, and is not needed before this point. */
	cgroup_reopen(cgroup);
	r->cgroup = cgroup->dir >= 0 ? cgroup : NULL;
	if (clock_boot_ns() < kill_ns) {
		proc_descendants_signal(r, signal);
		proc_descendants_signal(r, SIGCONT);
	}
	while (proc_descendants_alive(r) && !(spec->leaves_survivors && is_dismissed())) {
		if (clock_boot_ns() >= kill_ns || (poll_lease(spec->lease_fd) & POLLHUP) != 0)
			proc_descendants_signal(r, SIGKILL);
		sleep_and_drain_pipes(pipes);
	}
	if (r->cgroup != NULL) /* The wrapper, which normally removes the group, may be dead. */
		cgroup_remove(r->cgroup);
	_exit(0);
}

/*
 * Records the command that has just started.  The wrapper may have made us a process group leader,
 * and setsid() fails for a leader, so we first move to the command's group.
 */
static void record_watched_command(struct proc_descendants *r, const struct watchdog_message *w)
{
	struct err ignored;

	if (setpgid(0, w->pid) == 0)
		setsid();
	r->pid = w->pid;
	r->pidfd = w->type == ATTACHED ? wait_open_pid(r->pid, &ignored) : 0;
	if (r->pidfd < 0) /* the command has ended already */
		r->pid = r->pidfd = 0;
}

static int arm_watchdog_timer(int *timer, int64_t at_ns, struct err *e)
{
	if (*timer < 0 && at_ns == INT64_MAX)
		return 0;
	if (*timer < 0)
		*timer = wait_open_timer(e);
	return *timer < 0 ? -1 : wait_set_timer(*timer, at_ns, e);
}

/* Returns only after the message RELEASE.  `command` is 0 unless its pid was received earlier. */
static void watch_command(const struct proc_spec *spec, struct cgroup *cgroup, pid_t session,
                          pid_t command)
{
	struct proc_descendants r = {.pid = command,
	                             .own_group = spec->own_group,
	                             .mark = spec->mark,
	                             .subshells = spec->subshells,
	                             .is_one_session = spec->spares_daemons,
	                             .session = session};
	const int64_t grace_ns = spec->kill_after_ms * CLOCK_NS_PER_MS;
	struct pollfd fds[] = {{.fd = 0, .events = POLLIN},
	                       {.fd = -1, .events = POLLIN},
	                       {.fd = -1, .events = POLLRDHUP}};
	int64_t reopen_ns = spec->output_pipes != NULL ? wait_deadline_ms(POLL_MS) : WAIT_FOREVER;
	int64_t kill_ns = INT64_MAX;
	struct leftovers leftovers = {0};
	struct watchdog_message w;
	struct err e;

	for (;;) {
		int ready;

		if (r.pid != 0 && spec->lease_fd != 0)
			fds[2].fd = spec->lease_fd;
		ready = wait_ready(fds, 3, reopen_ns, &e);
		if (ready < 0)
			_exit(1);
		if (reopen_ns != WAIT_FOREVER &&
		    (ready == 0 || (fds[1].revents | fds[2].revents) != 0)) {
			reopen_pipes(spec->output_pipes, O_PATH);
			reopen_ns = WAIT_FOREVER;
			continue;
		}
		if (fds[0].revents == 0)
			stop_command_and_exit(&r, cgroup, spec, kill_ns, NULL);
		if (!receive_message(0, &w)) {
			if (r.pid == 0)
				_exit(0); /* no command was ever started */
			reopen_pipes(spec->output_pipes, O_RDONLY | O_NONBLOCK);
			stop_command_and_exit(&r, cgroup, spec,
			                      MIN(clock_boot_ns() + grace_ns, kill_ns),
			                      spec->output_pipes);
		}
		if (w.type == GOODBYE)
			_exit(0);
		if (w.type == SPARE_DAEMONS)
			leftovers = w.leftovers;
		r.leftovers = leftovers.first != 0 ? &leftovers : NULL;
		if (w.type == RELEASE)
			return;
		if (w.type == CLOSE_FD)
			close(w.fd);
		if (w.type == COMMAND || w.type == ATTACHED)
			record_watched_command(&r, &w);
		if (w.stop_ns == 0)
			continue;
		kill_ns = w.kill_ns;
		if (arm_watchdog_timer(&fds[1].fd, w.stop_ns, &e) < 0)
			_exit(1);
	}
}

/* Returns the spec for a command of a spare watchdog.  It borrows from both arguments. */
static struct proc_spec make_reused_spec(const struct watchdog_reuse *next, struct fd_message *m)
{
	const int lease_fd = next->has_lease ? m->fds[m->fd_count - 1] : 0;
	const int other_fd = (size_t)next->pipe_count < m->fd_count ? m->fds[next->pipe_count] : 0;

	m->fds[next->pipe_count] = 0;
	return (struct proc_spec){.own_group = true,
	                          .kill_after_ms = next->kill_after_ms,
	                          .spares_daemons = next->spares_daemons,
	                          .mark = next->mark[0] != '\0' ? next->mark : NULL,
	                          .watchdog_fds = {other_fd},
	                          .lease_fd = lease_fd,
	                          .output_pipes = m->fds};
}

/* Releases the descriptors of each command that has ended, and then watches the next command. */
[[noreturn]] static void watch_further_commands(struct cgroup *cgroup, pid_t session)
{
	struct watchdog_reuse next = {0};
	struct fd_message m = {.data = &next, .len = sizeof(next)};

	for (;;) {
		struct proc_spec spec;

		linux_close_from(1);
		if (!fd_message_receive(0, &m))
			_exit(0);
		spec = make_reused_spec(&next, &m);
		watch_command(&spec, cgroup, session, 0);
	}
}

static bool fd_list_contains(const int *list, int fd)
{
	for (; list != NULL && *list != 0; list++)
		if (*list == fd)
			return true;
	return false;
}

static int fd_list_max(const int *list, int top)
{
	for (; list != NULL && *list != 0; list++)
		if (*list > top)
			top = *list;
	return top;
}

static bool is_held(int fd, const void *arg)
{
	const struct proc_spec *spec = arg;

	for (size_t i = 0; i < PROC_FDS_MAX; i++)
		if (fd == spec->watchdog_fds[i])
			return true;
	return fd == spec->lease_fd || fd_list_contains(spec->output_pipes, fd);
}

/*
 * Closes all descriptors except 0, which is our end of the socket pair, and those that we have to
 * hold open.
 */
static void close_others(const struct proc_spec *spec)
{
	int top = fd_list_max(spec->output_pipes, spec->lease_fd);

	for (size_t i = 0; i < PROC_FDS_MAX; i++)
		top = spec->watchdog_fds[i] > top ? spec->watchdog_fds[i] : top;
	linux_close_others(1, top, is_held, spec);
}

/*
 * Closes all descriptors that a watchdog does not need, so that no reader of a pipe waits for it,
 * and leaves the wrapper's process group and session, so that it is not signalled together with the
 * wrapper.
 */
static void become_watchdog(int fd, const struct proc_spec *spec)
{
	sigset_t all;

	sigfillset(&all);
	sigprocmask(SIG_SETMASK, &all, NULL);
	setsid();
	prctl(PR_SET_NAME, LEFTOVER_HELPER_NAME);
	if (dup2(fd, 0) < 0 || chdir("/") < 0)
		_exit(1);
	close_others(spec);
}

[[noreturn]] static void run_watchdog(int fd, struct proc *p, const struct proc_spec *spec)
{
	const pid_t session = getsid(0);

	become_watchdog(fd, spec);
	if (!p->own_group)
		send_message(0, (struct watchdog_message){.type = READY});
	watch_command(spec, &p->cgroup, session, 0);
	watch_further_commands(&p->cgroup, session);
}

/* ---- A parent that stands in for the watchdog. */

int proc_standby_open(struct proc_standby *s, struct proc_spare_watchdog *ret, struct err *e)
{
	int pair[2];

	*s = (struct proc_standby){.socket = -1};
	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) < 0)
		return err_sys(e, "create a socket pair");
	s->socket = pair[0];
	*ret = (struct proc_spare_watchdog){getpid(), pair[1]};
	return 0;
}

static void forget_standby_command(struct proc_standby *s)
{
	while (s->held.fd_count > 0)
		close(s->held.fds[--s->held.fd_count]);
	s->is_prepared = false;
	s->command = 0;
}

void proc_standby_close(struct proc_standby *s)
{
	forget_standby_command(s);
	file_close_and_clear(&s->socket);
}

void proc_standby_read(struct proc_standby *s)
{
	struct watchdog_message w;
	struct err ignored;

	s->held.data = &s->next;
	s->held.len = sizeof(s->next);
	while (s->socket >= 0) {
		if (!s->is_prepared && (wait_readable(s->socket, 0, &ignored) <= 0 ||
		                        !fd_message_receive(s->socket, &s->held)))
			return;
		s->is_prepared = true;
		if (recv(s->socket, &w, sizeof(w), MSG_DONTWAIT) != (ssize_t)sizeof(w))
			return;
		if (w.type == COMMAND)
			s->command = w.pid;
		if (w.type == RELEASE || w.type == GOODBYE)
			forget_standby_command(s);
	}
}

[[noreturn]] static void run_woken_watchdog(struct proc_standby *s)
{
	const struct proc_spec spec = make_reused_spec(&s->next, &s->held);
	struct cgroup cgroup = CGROUP_NONE;

	become_watchdog(s->socket, s->is_prepared ? &spec : &(struct proc_spec){0});
	if (s->is_prepared)
		watch_command(&spec, &cgroup, 0, s->command);
	watch_further_commands(&cgroup, 0);
}

/* A second fork passes the watchdog to init, because it may outlive our interest in it. */
void proc_standby_wake(struct proc_standby *s)
{
	pid_t pid;

	proc_standby_read(s);
	if (s->socket < 0)
		return;
	if (!s->is_prepared)
		s->next = (struct watchdog_reuse){0};
	pid = fork();
	if (pid == 0) {
		pid = fork();
		if (pid == 0)
			run_woken_watchdog(s);
		_exit(pid < 0);
	}
	/* A command must not go on unwatched because the processes have run out. */
	if ((pid < 0 || proc_child_reap(pid) != 0) && s->command > 0)
		kill(-s->command, SIGKILL);
	proc_standby_close(s);
}

/* ---- The wrapper's side. */

/* Returns false if there is no spare watchdog, or if it has died. */
static bool take_spare_watchdog(struct proc *p, const struct proc_spec *spec)
{
	struct proc_spare_watchdog *spare = p->spare_watchdog;
	struct watchdog_reuse next = {0};
	struct fd_message m = {.data = &next, .len = sizeof(next)};

	if (spare == NULL || spare->pid == 0)
		return false;
	/* The message to a spare watchdog has no room for other settings. */
	assert(spec->own_group && spec->watchdog_fds[1] == 0);
	assert(p->stop_signal == SIGTERM);
	for (const int *fd = spec->output_pipes; fd != NULL && *fd != 0; fd++) {
		assert(m.fd_count + 2 < FD_MESSAGE_FDS_MAX);
		m.fds[m.fd_count++] = *fd;
	}
	snprintf(next.mark, sizeof(next.mark), "%s", spec->mark != NULL ? spec->mark : "");
	next.kill_after_ms = spec->kill_after_ms;
	next.spares_daemons = spec->spares_daemons;
	next.pipe_count = (int)m.fd_count;
	next.has_lease = spec->lease_fd != 0;
	if (spec->watchdog_fds[0] != 0)
		m.fds[m.fd_count++] = spec->watchdog_fds[0];
	if (next.has_lease)
		m.fds[m.fd_count++] = spec->lease_fd;
	if (fd_message_send(spare->socket, &m) < 0) {
		proc_spare_watchdog_close(spare);
		return false;
	}
	p->watchdog_pid = spare->pid;
	p->watchdog_socket = spare->socket;
	spare->pid = 0;
	return true;
}

int proc_watchdog_start(struct proc *p, const struct proc_spec *spec, struct err *e)
{
	int pair[2];

	if (take_spare_watchdog(p, spec))
		return 0;
	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) < 0)
		return err_sys(e, "create a socket pair");
	p->watchdog_pid = fork();
	p->cgroup.watchdog = p->watchdog_pid != 0 ? p->watchdog_pid : getpid();
	if (p->watchdog_pid == 0) {
		close(pair[0]);
		run_watchdog(pair[1], p, spec);
	}
	if (p->watchdog_pid < 0)
		err_sys(e, "start a watchdog process");
	close(pair[1]);
	if (p->watchdog_pid < 0) {
		close(pair[0]);
		return -1;
	}
	p->watchdog_socket = pair[0];
	if (p->own_group)
		setpgid(p->watchdog_pid, p->watchdog_pid);
	return 0;
}

int proc_watchdog_await_ready(const struct proc *p, struct err *e)
{
	struct watchdog_message w;

	if (p->watchdog_socket >= 0 && !p->own_group && !receive_message(p->watchdog_socket, &w))
		return err_set(e, ECHILD, "the watchdog process has exited");
	return 0;
}

void proc_watchdog_watch(const struct proc *p, const struct proc_spec *spec, pid_t pid)
{
	send_message(p->watchdog_socket,
	             (struct watchdog_message){.type = p->attached ? ATTACHED : COMMAND,
	                                       .pid = pid,
	                                       .stop_ns = spec->stop_ns,
	                                       .kill_ns = spec->kill_ns});
}

void proc_set_time_limit(const struct proc *p, int64_t stop_ns, int64_t kill_ns)
{
	send_message(
	    p->watchdog_socket,
	    (struct watchdog_message){.type = TIME_LIMIT, .stop_ns = stop_ns, .kill_ns = kill_ns});
}

void proc_watchdog_close_fd(const struct proc *p, int fd)
{
	send_message(p->watchdog_socket, (struct watchdog_message){.type = CLOSE_FD, .fd = fd});
}

void proc_watchdog_dismiss(struct proc *p)
{
	struct proc_spare_watchdog *spare = p->spare_watchdog;

	if (p->watchdog_socket < 0)
		return;
	send_message(p->watchdog_socket,
	             (struct watchdog_message){.type = spare != NULL ? RELEASE : GOODBYE});
	kill(p->watchdog_pid, SIGCONT); /* The watchdog may have been stopped together with us. */
	/* After a lost lease the watchdog may be stopping the command, and then it exits. */
	if (spare != NULL && !proc_is_lease_lost(p->lease_fd)) {
		*spare = (struct proc_spare_watchdog){p->watchdog_pid, p->watchdog_socket};
		p->watchdog_pid = 0;
		p->watchdog_socket = -1;
	}
	file_close_and_clear(&p->watchdog_socket);
}

void proc_watchdog_spare_daemons(const struct proc *p)
{
	struct watchdog_message w = {.type = SPARE_DAEMONS, .leftovers = p->leftovers};

	w.leftovers.parent = 0;
	send_message(p->watchdog_socket, w);
}

void proc_spare_watchdog_close(struct proc_spare_watchdog *spare)
{
	if (spare->pid == 0)
		return;
	close(spare->socket);
	kill(spare->pid, SIGCONT);
	proc_reap_watchdog(spare->pid);
	spare->pid = 0;
}

/* The watchdog prepares for another command, and exits when the socket closes before its start. */
void proc_spare_watchdog_close_last(struct proc_spare_watchdog *spare, int fd)
{
	struct watchdog_reuse next = {0};
	const struct fd_message m = {
	    .data = &next, .len = sizeof(next), .fds = {fd}, .fd_count = 1};

	if (spare->pid != 0)
		(void)fd_message_send(spare->socket, &m);
	close(fd);
	if (spare->pid != 0)
		close(spare->socket);
	spare->pid = 0;
}

void proc_reap_watchdog(pid_t pid)
{
	if (pid > 0)
		(void)proc_child_reap(pid);
}

void proc_watchdog_stop(struct proc *p)
{
	proc_watchdog_dismiss(p);
	proc_reap_watchdog(p->watchdog_pid);
	p->watchdog_pid = 0;
}
